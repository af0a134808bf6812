import KVBasics
import KVRESP
import Testing

/// Replies that pass as bytes.
struct ReplyCutterTests {
  private static let replies: [RESPReply] = [
    .ok, .error("ERR a"), .integer(-5), .bulk("a\r\nb"), .bulk(""), .null, .nullArray, .array([]),
    .array([.bulk("x"), .array([.null, .integer(1)]), .set([.ok])]),
    .map([.init(.bulk("k"), .map([.init(.ok, .double(1.5))]))]), .boolean(true),
    .bigNumber(Array("123".utf8)), .verbatim(format: Array("txt".utf8), Array("a".utf8)),
    .push([.bulk("message"), .bulk("c")]),
  ]

  @Test(arguments: [RESPVersion.two, .three], [1, 2, 3, 7, 1_000])
  func findsTheEndsOfReplies(version: RESPVersion, pieceBytes: Int) throws {
    var writer = ReplyWriter(version: version)
    var expected: [[UInt8]] = []
    for reply in Self.replies {
      writer.bytes = []
      writer.write(reply)
      expected.append(writer.bytes)
    }
    let stream = expected.flatMap(\.self)
    var cutter = ReplyCutter(bytesMax: 1_000)
    var found: [[UInt8]] = []
    for start in stride(from: 0, to: stream.count, by: pieceBytes) {
      cutter.append(Array(stream[start..<min(start + pieceBytes, stream.count)]))
      while let cut = try cutter.next() {
        #expect(!cut.isTooLong)
        found.append(Array(cutter.bytes[cut.range]))
      }
    }
    #expect(found == expected)
  }

  @Test func anAttributeBelongsToItsReply() throws {
    var cutter = ReplyCutter(bytesMax: 1_000)
    let bytes = Array("|1\r\n+a\r\n*1\r\n:1\r\n:5\r\n".utf8)
    cutter.append(bytes + Array("+OK\r\n".utf8))
    let ranges = [try cutter.next()?.range, try cutter.next()?.range]
    #expect(ranges == [0..<bytes.count, bytes.count..<bytes.count + 5])
  }

  @Test(arguments: [1, 10, 64, 10_000])
  func dropsRepliesThatAreTooLong(pieceBytes: Int) throws {
    var writer = ReplyWriter()
    writer.bulk([UInt8](repeating: 7, count: 2_000))
    writer.simple("OK".utf8.map { $0 })
    var cutter = ReplyCutter(bytesMax: 100)
    var found: [ReplyCutter.Cut] = []
    var most = 0
    for start in stride(from: 0, to: writer.bytes.count, by: pieceBytes) {
      cutter.append(Array(writer.bytes[start..<min(start + pieceBytes, writer.bytes.count)]))
      while let cut = try cutter.next() { found.append(cut) }
      most = max(most, cutter.bytes.count)
    }
    #expect(found.count == 2)
    #expect(found.last.map { $0.range.count } == 5)
    #expect(found.last?.isTooLong == false)
    if pieceBytes < 100 {
      #expect(found.first?.isTooLong == true)
      #expect(most < 400)
    }
  }

  @Test(arguments: ["x\r\n", "$x\r\n", "$-2\r\n", "$1\r\naXX", "*9999999999999\r\n", "$\r\n"])
  func refusesWhatIsNoReply(_ text: String) {
    #expect(throws: ReplyError.self) {
      var cutter = ReplyCutter(bytesMax: 100)
      cutter.append(Array(text.utf8))
      _ = try cutter.next()
    }
  }

  /// Whatever comes, what the parser reads as replies is cut at the same places.
  @Test(arguments: 1...4)
  func cutsRandomRepliesAsTheParserDoes(seed: Int) {
    var random = SeededGenerator(seed: UInt64(seed))
    var count = 0
    for _ in 0..<5_000 {
      var parser = ReplyParser()
      var cutter = ReplyCutter(bytesMax: 1_000)
      var expected: [RESPReply] = []
      var found: [RESPReply?] = []
      for piece in random.pieces(random.partsOfMessages()) {
        parser.append(piece)
        cutter.append(piece)
        while let reply = try? parser.next() { expected.append(reply) }
        while let cut = try? cutter.next() {
          var alone = ReplyParser()
          alone.append(Array(cutter.bytes[cut.range]))
          found.append(try? alone.next())
        }
      }
      #expect(Array(found.prefix(expected.count)) == expected)
      count += expected.count
    }
    #expect(count > 1_000)
  }
}
