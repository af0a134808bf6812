import KVBasics
import KVFuzzing
import KVRESP

/// The bytes of one input, and their meaning if it is known.
struct FuzzInput {
  var bytes: [UInt8]
  var meaning: Meaning

  enum Meaning {
    /// Requests for a server; `nil`: the bytes were changed, so their meaning is unknown.
    case requests([[[UInt8]]]?)
    /// Replies for a client; `nil`: the bytes were changed, so their meaning is unknown.
    case replies([RESPReply]?)
  }

  /// Makes the input with this number. It is the same in every process.
  init(seed: UInt64, number: Int) {
    var random = Fuzzer.generator(seed: seed, number: number)
    self.init(&random)
  }

  init(_ random: inout SeededGenerator) {
    let isForServer = random.chance(0.6)
    var bytes: [UInt8] = []
    var requests: [[[UInt8]]]? = []
    var replies: [RESPReply]? = []
    if random.chance(0.1) {
      bytes = Self.noise(&random)
      (requests, replies) = (nil, nil)
    } else if isForServer {
      requests = RandomRequest.stream(into: &bytes, &random)
    } else {
      replies = RandomReply.stream(into: &bytes, &random)
    }
    if random.chance(0.8) {
      Mutation.apply(to: &bytes, &random)
      (requests, replies) = (nil, nil)
    }
    self.bytes = bytes
    meaning = isForServer ? .requests(requests) : .replies(replies)
  }

  /// Random bytes: of all values, or mostly those with a meaning in the protocol.
  private static func noise(_ random: inout SeededGenerator) -> [UInt8] {
    let alphabet = Array("*$\r\n\r\n0123456789-+:%~>|,#_=!(\"'\\x \t\0a".utf8)
    let isStructured = random.chance(0.7)
    return (0..<random.next(in: 1...80)).map { _ in
      isStructured ? random.element(of: alphabet) : UInt8(random.next(in: 0...255))
    }
  }
}
