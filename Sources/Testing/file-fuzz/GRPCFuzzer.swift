import KVBasics
import KVFuzzing
import KVGRPC
import KVHTTP2
import KVLinks
import KVPorts

/// Gives damaged connections of gRPC, in pieces, to a port that echoes messages. It must send only
/// whole frames, and keep nothing of a client that has left.
struct GRPCFuzzer {
  private let seed: UInt64
  private var (echoed, closed): (Int, Int) = (0, 0)

  init(seed: UInt64) { self.seed = seed }

  var ends: [(name: String, count: Int)] {
    [("gRPC messages echoed", echoed), ("gRPC clients closed", closed)]
  }

  func text(of number: Int) -> String {
    var random: SeededGenerator = generator(number)
    return Self.input(&random).map { String($0, radix: 16) }.joined(separator: " ")
  }

  private func generator(_ number: Int) -> SeededGenerator {
    SeededGenerator(seed: seed &+ UInt64(number) << 20)
  }

  mutating func play(_ number: Int) throws(Finding) {
    var random: SeededGenerator = generator(number)
    var rest: ArraySlice<UInt8> = Self.input(&random)[...]
    var limits: GRPCLimits = GRPCLimits()
    (limits.congestionBytes.stream, limits.connection.streamsMax) = (10, 4)
    var port: GRPCPort = GRPCPort(limits, clients: ClientLimits())
    let connection: ConnectionID = ConnectionID(.http, 1)
    var (open, links, log, now): (Set<GRPCCallID>, [LinkEffect], [LogEvent], UInt64) = (
      [], [], [], 0
    )
    port.adopt(ClientState(connection, from: "127.0.0.1:1", openedAt: 0), [], now: now)
    while port.clientCount > 0 || port.hasWork {
      now += UInt64(random.next(in: 1...100)) * nanosecondsPerMillisecond
      let piece: ArraySlice<UInt8> = rest.prefix(random.next(in: 1...400))
      rest = rest.dropFirst(piece.count)
      if random.chance(0.1) { port.handle(.congested(connection, random.chance(0.5)), now: now) }
      port.handle(
        piece.isEmpty ? .closed(connection, reason: "") : .received(connection, Array(piece)),
        now: now)
      while let event = port.next(now: now) { take(event, &port, &open, &random) }
      port.write(now: now)
      port.flush(into: &links, &log, now: now)
    }
    guard open.isEmpty, port.callCount == 0, port.heldBytes == 0 else {
      throw Finding(description: "\(open.count) calls and \(port.heldBytes) bytes are left")
    }
    closed += log.count
    for case .send(_, let bytes) in links {
      var frames: ArraySlice<UInt8> = bytes[...]
      while !frames.isEmpty {
        guard frames.count >= 9, case let count = frames.bigEndian(at: 0, count: 3),
          count <= min(16_384, frames.count - 9)
        else { throw Finding(description: "a frame of the answer is cut off or too long") }
        frames = frames.dropFirst(9 + count)
      }
    }
  }

  private mutating func take(
    _ event: GRPCPort.Event, _ port: inout GRPCPort, _ open: inout Set<GRPCCallID>,
    _ random: inout SeededGenerator
  ) {
    switch event {
    case .began(let call, _, _):
      open.insert(call)
      port.admit(call, isStreaming: random.chance(0.7))
    case .message(let call, let message):
      echoed += 1
      _ = port.send(message + Array(repeating: 0, count: random.chance(0.2) ? 40_000 : 0), to: call)
    case .requestsEnded(let call):
      open.remove(call)
      port.finish(call, random.chance(0.5) ? .ok : GRPCStatus(code: 5, "100 % missing"))
    case .canceled(let call): open.remove(call)
    case .plain(let call, let request, _, _, let isEnd):
      open.insert(call)
      port.respond(HeaderBlock([HeaderField(":status", "200")]), to: call)
      _ = port.send(more: request.asHTTP1(isChunked: !isEnd) ?? [], to: call)
    case .content(let call, _, let isEnd):
      port.hold(call, random.chance(0.5))
      guard isEnd else { break }
      open.remove(call)
      if random.chance(0.5) {
        port.finish(call, .ok)
      } else {
        port.abort(call, HTTP2Error(.internalError, ""), now: 0)
      }
    case .drained: break
    }
  }

  private static let head: [UInt8] = HeaderBlock([
    HeaderField(":method", "POST"), HeaderField(":scheme", "http"), HeaderField(":path", "/a/b"),
    HeaderField("content-type", "application/grpc"), HeaderField("grpc-timeout", "900m"),
  ]).bytes
  /// A field in Huffman code that enters the table, and a reference to it.
  private static let coded: [UInt8] = [
    0x40, 0x88, 0x25, 0xA8, 0x49, 0xE9, 0x5B, 0xA9, 0x7D, 0x7F, 0x86, 0xA8, 0xEB, 0x10, 0x64, 0x9C,
    0xBF, 0xBE,
  ]

  private static func input(_ random: inout SeededGenerator) -> [UInt8] {
    var (bytes, last): ([UInt8], Int) = ([], -1)
    func frame(_ kind: UInt8, _ flags: UInt8, _ stream: Int, _ content: [UInt8]) {
      var payload: [UInt8] = content
      if random.chance(0.03) { Damage.change(&payload, with: head, &random) }
      bytes.append(bigEndian: payload.count << 16 | Int(kind) << 8 | Int(flags), count: 5)
      bytes.append(bigEndian: stream, count: 4)
      bytes += payload
    }
    func number(_ value: Int) -> [UInt8] {
      withUnsafeBytes(of: UInt32(value).bigEndian) { Array($0) }
    }
    frame(4, 0, 0, [])
    for _ in 0..<random.next(in: 1...40) {
      let stream: Int = max(1, last - 2 * random.next(in: 0...2))
      let size: Int = random.element(of: [1, 30, 70_000, 1 << 30])
      switch last < 0 ? 0 : random.next(in: 0..<12) {
      case 0, 1:
        last += 2
        frame(1, 4, last, head + coded)
      case 2:
        last += 2
        frame(1, 0x28, last, [1, 0, 0, 0, 0, 9] + head.prefix(7) + [0])
        frame(9, 4, last, Array(head.dropFirst(7)))
      case 3...6:
        let message: [UInt8] = [0] + number(20) + Array(repeating: 7, count: 20)
        let cut: Int = random.next(in: 0...message.count)
        frame(0, 0, stream, Array(message[..<cut]))
        frame(0, random.chance(0.3) ? 1 : 0, stream, Array(message[cut...]))
      case 7: frame(3, 0, stream, number(8))
      case 8: frame(4, 0, 0, [0, random.element(of: [1, 4, 4, 9])] + number(size))
      case 9: frame(8, 0, random.chance(0.5) ? 0 : stream, number(size))
      case 10: frame(6, 0, 0, number(1) + number(2))
      default: frame(random.element(of: [2, 200]), 0, stream, number(0) + [1])
      }
    }
    if random.chance(0.3) { Damage.change(&bytes, with: coded, &random) }
    return HTTP2Connection.preface + bytes
  }
}
