import KVBasics
import Testing

@testable import KVRESP

/// Requests whose arguments stay in the bytes that arrived.
struct RESPRequestTests {
  @Test func requestsThatArriveTogetherShareTheirBytes() throws {
    let set: RESPRequest = [Array("SET".utf8), [0x0D, 0x0A], []]
    let get: RESPRequest = [Array("GET".utf8), Array("key".utf8)]
    var parser = RequestParser(limits: .known)
    parser.append(get.bytes + set.bytes + set.bytes.dropLast(2))
    let first = try #require(try parser.next())
    let second = try #require(try parser.next())
    #expect(first == get && Array(first.bytes[first.whole]) == get.bytes)
    #expect(second == set && Array(second.bytes[second.whole]) == set.bytes)
    #expect(first.bytes == second.bytes)
    #expect(try parser.next() == nil)
    parser.append([0x0D, 0x0A])
    #expect(try parser.next() == set)
    // The first ones are as they were.
    #expect(first == get && second == set)
  }

  @Test(
    arguments: [
      "PING\r\n", "*01\r\n$4\r\nPING\r\n", "*1\r\n$04\r\nPING\r\n", "*1\r\n$4\r\nPING\n\n",
      "*1\r\n$4\r\nPINGxx", "*0\r\n", "*-1\r\n", "*1\r\n+4\r\nPING\r\n", "\r\n*1\r\n$4\r\nPING\r\n",
      "*2\r\n$4\r\nPING\r\n", "*1\r\n$99999999999999999999\r\n", "*1\r\n$-1\r\n", "*", "",
      "*1\r\n$5000\r\n" + String(repeating: "k", count: 5_000) + "\r\n",
    ])
  func theScanLeavesOtherRequestsToTheParser(_ text: String) {
    var scan = RequestScan()
    let isFound = scan.find(in: Array(text.utf8), from: 0, .stranger)
    #expect(!isFound)
  }

  /// Redis ignores the byte after a `\r`, and so does the parser, but not the scan.
  @Test func theScanReadsWhatTheParserReads() {
    var random = SeededGenerator(seed: 3)
    let words = ["", "a", "GET", "{tag}\r\n\0rest", "*1\r\n", String(repeating: "k", count: 1_030)]
    func text(_ requests: [[String]], _ end: String) -> [UInt8] {
      let parts = requests.map { request in
        "*\(request.count)\r\(end)"
          + request.map { "$\($0.utf8.count)\r\(end)\($0)\r\(end)" }.joined()
      }
      return Array(parts.joined().utf8)
    }
    for _ in 0..<1_000 {
      let requests = (0..<random.next(in: 1...100)).map { _ in
        (0..<random.next(in: 1...5)).map { _ in words[random.next(in: 0..<words.count)] }
      }
      let expected = requests.map { RESPRequest($0.map { Array($0.utf8) }) }
      #expect(Parsed([text(requests, "!")], limits: .known).requests == expected)
      #expect(Parsed([text(requests, "\n")], limits: .known).requests == expected)
      #expect(
        Parsed(random.pieces(text(requests, "\n"), max: 2_000), limits: .known).requests == expected
      )
    }
  }

  /// Whatever arrives, a server that gets ``RESPRequest/whole`` reads the same request.
  @Test(arguments: 1...4)
  func aRequestIsReadTheSameWhereItIsSentOn(seed: Int) {
    var random = SeededGenerator(seed: UInt64(seed))
    var count = 0
    for _ in 0..<5_000 {
      let parsed = Parsed(random.pieces(random.partsOfMessages()), limits: .known)
      for request in parsed.requests {
        #expect(Parsed([Array(request.bytes[request.whole])], limits: .known).requests == [request])
      }
      count += parsed.requests.count
    }
    #expect(count > 1_000)
  }

  @Test func aRequestThatIsKeptLeavesTheOthers() throws {
    var parser = RequestParser(limits: .known)
    let long: RESPRequest = [[UInt8](repeating: 1, count: 1_000)]
    parser.append(RESPRequest([[1]]).bytes + long.bytes)
    let (short, next) = (try #require(try parser.next()), try #require(try parser.next()))
    #expect(short.alone == short && short.alone.bytes.count < 20)
    #expect(next.alone.bytes == next.bytes)
  }

  @Test func wordsAreComparedWithoutCase() {
    let request: RESPRequest = [Array("gEt".utf8), Array("a-1".utf8), []]
    #expect(
      request.isWord("GET", at: 0) && request.isWord("A-1", at: 1) && request.isWord("", at: 2))
    #expect(!request.isWord("GETS", at: 0) && !request.isWord("GE", at: 0))
    #expect(!request.isWord("A\rQ", at: 1) && !request.isWord("GET", at: 3))
  }
}

extension SeededGenerator {
  /// Bytes that are often parts of messages.
  mutating func partsOfMessages() -> [UInt8] {
    let words = [
      "*1\r\n", "*2\r\n", "$1\r\n", "$3\r\n", "a\r\n", "GET\r\n", "*0\r\n", "$0\r\n\r\n", "*-1\r\n",
      "$-1\r\n", ":1\r\n", "+OK\r\n", "%1\r\n", "|1\r\n", "~1\r\n", ">1\r\n", "_\r\n", "-E\r\n",
      "*", "*1\r\n$4\r\nPING\r\n", "*2\r\n$3\r\nGET\r\n$1\r\na\r\n", "$", "\r", "\n", "1", "9",
      "PING\r\n", "#t\r\n", "!1\r\n", "=5\r\ntxt:a\r\n", "*03\r\n",
    ]
    return (0..<next(in: 1...12)).flatMap { _ in Array(words[next(in: 0..<words.count)].utf8) }
  }

  /// The bytes in pieces of at most `max` bytes.
  mutating func pieces(_ bytes: [UInt8], max: Int = 20) -> [[UInt8]] {
    var pieces: [[UInt8]] = []
    var start = 0
    while start < bytes.count {
      let end = min(bytes.count, start + next(in: 1...max))
      pieces.append(Array(bytes[start..<end]))
      start = end
    }
    return pieces
  }
}
