import Basics
import LiveCopy
import RESP
import Testing

/// The parts of a live copy that need no server. `file-fuzz` damages their input.
struct LiveCopyTests {
  private static func stream(_ lines: String...) -> [UInt8] {
    lines.flatMap { RESPRequest($0.split(separator: " ").map { Array($0.utf8) }).bytes }
  }

  private static func lines(_ step: ChangeBatcher.Step?) -> [String]? {
    step?.writes.map {
      $0.command.map { String(decoding: $0, as: UTF8.self) }.joined(separator: " ")
    }
  }

  @Test(arguments: [
    ("redis://host", "host:6379", false), (" REDISS://[::1]:7000/0\n", "[::1]:7000", true),
    ("valkey://u:p@h:1/", "h:1", false), ("redis+sentinel://a,b:1/m", "a:26379,b:1/m", false),
  ])
  func sourcesAreTakenAsTheyAreTyped(text: String, name: String, usesTLS: Bool) throws {
    let url = try SourceURL(text)
    #expect(url.name == name && url.usesTLS == usesTLS)
  }

  @Test func aPasswordMayHaveAnyCharacterAndIsInNoMessage() throws {
    #expect(try SourceURL("redis://:a@b/c%3A%@h").password == Array("a@b/c:%".utf8))
    for text in ["redis://:secret@h/2", "redis://:secret@h?x", "redis://:secret@", "x://secret"] {
      let failure = #expect(throws: Failure.self) { try SourceURL(text) }
      #expect(failure?.code == .usage && failure?.message.contains("secret") == false)
    }
  }

  @Test(arguments: [1, 7, 41, 1_000]) func aFileMayEndWithAMark(size: Int) throws {
    let mark = String(repeating: "0f", count: 20)
    let content = "REDIS" + mark.dropLast() + "!"
    let bytes = Array("+FULLRESYNC \(mark) 9\r\n\n$EOF:\(mark)\r\n\(content)\(mark)".utf8)
    var (decoder, parts) = (SyncDecoder(), [SyncDecoder.Part]())
    for start in stride(from: 0, to: bytes.count, by: size) {
      parts += try decoder.take(Array(bytes[start..<min(bytes.count, start + size)]))
    }
    #expect(parts.first == .beginsAgain(history: mark, offset: 9) && parts.last == .endOfFile)
    let file = parts.flatMap { part -> [UInt8] in
      if case .file(let piece) = part { piece } else { [] }
    }
    #expect(file == Array(content.utf8))
    #expect(try decoder.take([0x2A]) == [.changes([0x2A])])
  }

  @Test func aTransactionOfTheSourceWaitsForItsEnd() throws {
    var batcher = ChangeBatcher(from: StreamPosition(offset: 100), isOnlyMaster: true)
    let (first, second) = (Self.stream("INCR a", "MULTI", "INCR b"), Self.stream("INCR c", "EXEC"))
    batcher.append(first)
    let step = try batcher.next()
    #expect(Self.lines(step) == ["INCR a"])
    #expect(step?.end.offset == UInt64(100 + Self.stream("INCR a").count))
    #expect(try batcher.next() == nil)
    batcher.append(second)
    let next = try batcher.next()
    #expect(Self.lines(next) == ["INCR b", "INCR c"])
    #expect(next?.end.offset == UInt64(100 + first.count + second.count))
  }

  @Test func anUnknownCommandIsNamedAfterTheWritesBeforeIt() throws {
    var batcher = ChangeBatcher(from: StreamPosition(offset: 0), isOnlyMaster: true)
    batcher.append(Self.stream("INCR a", "SELECT 2", "JSON.SET doc $ 1", "INCR b"))
    #expect(Self.lines(try batcher.next()) == ["INCR a"])
    let failure = #expect(throws: Failure.self) { try batcher.next() }
    #expect(
      failure?.message.hasPrefix("cannot copy JSON.SET of the key \"doc\" in database 2") == true)
  }
}
