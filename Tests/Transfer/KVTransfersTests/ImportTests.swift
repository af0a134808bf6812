import KVBasics
import KVRedisCommands
import KVRedisPort
import KVShardMap
import Testing

@testable import KVKeyFiles

struct ImportTests {
  /// When all files are read, milliseconds since 1970.
  static let now: Int64 = 1_763_697_600_000

  /// Reads a file that comes in pieces of up to `piece` bytes.
  func items(
    _ bytes: [UInt8], format: DumpFormat? = nil, piece: Int = 7
  ) throws(ImportError) -> [ImportItem] {
    var parser = ImportParser(format: format, now: Self.now)
    return try items(bytes, &parser, piece: piece)
  }

  func items(
    _ bytes: [UInt8], _ parser: inout ImportParser, piece: Int = 7
  ) throws(ImportError) -> [ImportItem] {
    var items: [ImportItem] = []
    for start in stride(from: 0, through: bytes.count, by: piece) {
      let end = min(start + piece, bytes.count)
      parser.append(Array(bytes[start..<end]), isLast: false)
      while let item = try parser.next() { items.append(item) }
    }
    parser.append([], isLast: true)
    while let item = try parser.next() { items.append(item) }
    return items
  }

  func mistake(_ text: String, format: DumpFormat? = nil) -> String {
    do {
      return "\(try items(Array(text.utf8), format: format).count) keys"
    } catch {
      return "\(error.place): \(error.reason)"
    }
  }

  @Test(arguments: DumpFormat.allCases, [1, 5, 1_000_000])
  func whatWasExportedIsImportedAsItWas(format: DumpFormat, piece: Int) throws {
    let layout = try #require(ShardLayout(mapping: .slots, shardCount: 8))
    var random = SeededGenerator(seed: 3)
    var store = MemoryStore(layout)
    let entries = (0..<300).map { _ in
      StoredKey(
        key: randomBytes(&random, max: 9), value: randomBytes(&random, max: 30),
        expiresAt: random.next(in: 0..<2) == 0 ? store.now + 1 : nil)
    }
    var queue = ImportQueue(layout)
    for item in try items(format.bytes(entries), piece: piece) { queue.add(item) }
    while queue.count > 0 {
      for (shard, request) in queue.takeBatches() {
        #expect(queue.take(try store.answer(request), of: shard) == nil)
      }
    }
    #expect(queue.doneCount == 300 && queue.bytes == 0 && queue.refusal == nil)
    // Of a key that is there twice the last line holds.
    let wanted = Dictionary(
      entries.map { ($0.key, StoredString($0.value ?? [], deadline: $0.expiresAt)) }
    ) { $1 }
    #expect(store.keys == wanted)
  }

  /// Each as some editor or shell saves it.
  @Test func filesAreReadAsPeopleSaveThem() throws {
    let lines = [#"{"key":"a","value":"ü€😀"}"#, "", #"{"value":"2","key":"b","version":"7"}"#]
    let plain = lines.joined(separator: "\r\n")
    func units(_ text: String, _ isLittleEndian: Bool) -> [UInt8] {
      text.utf16.flatMap { unit in
        let pair = [UInt8(unit & 0xFF), UInt8(unit >> 8)]
        return isLittleEndian ? pair : pair.reversed()
      }
    }
    let files: [[UInt8]] = [
      Array(plain.utf8), Array(lines.joined(separator: "\n").utf8) + [10],
      [0xEF, 0xBB, 0xBF] + Array(plain.utf8), [0xFF, 0xFE] + units(plain, true),
      [0xFE, 0xFF] + units(plain, false), units(plain, true), units(plain, false),
    ]
    for file in files {
      for piece in [1, 3, 1_000] {
        let items = try items(file, piece: piece)
        #expect(items.map(\.place) == [1, 3])
        #expect(Array(items[0].command.arguments) == ["SET", "a", "ü€😀"].map { Array($0.utf8) })
      }
    }
    #expect(try items([]).isEmpty && items([0xFF, 0xFE]).isEmpty)
  }

  @Test func mistakesAreToldWithPlaceAndCause() {
    let good = #"{"key":"a","value":"1"}"# + "\n"
    #expect(mistake(good + "{\"key\":\"b\"}") == #"line 2: the field "value" is missing"#)
    #expect(mistake(good + "\nhello") == "line 3: no object begins, at byte 1 of the line")
    #expect(mistake(good + #"{"key":"b","value":5}"#).hasPrefix(#"line 2: the field "value" is"#))
    #expect(mistake(good + #"{"key":"b","value":"c"#).hasPrefix("line 2: "))
    #expect(
      mistake(#"{"key":"a","value":"1","type":"hash"}"#)
        == #"line 1: the field "value" is not a list"#)
    #expect(
      mistake(#"{"key":"a","value":"1","ttlMs":"soon"}"#)
        == #"line 1: the field "ttlMs" is not a valid number"#)
    let long = String(repeating: "x", count: 70_000)
    #expect(
      mistake(#"{"key":"\#(long)","value":""}"#)
        == "line 1: the key has 70000 bytes; the limit is 65536")
  }

  /// What SET is told of a key's end by a line with these fields; `nil`: the key is left out.
  private func end(_ fields: String) throws(ImportError) -> [String]? {
    let line = #"{"x":{"ttl":[1,"}"]},"value":"\"ttl\":5,",\#(fields),"key":"k"}"#
    let items = try items(Array(line.utf8), piece: 1_000)
    return items.first?.command.arguments.dropFirst(3).map { String(decoding: $0, as: UTF8.self) }
  }

  @Test func keysEndWhenTheirLinesSay() throws {
    let (soon, past) = (Self.now + 5, Self.now - 1)
    for field in [
      #""ttl":3600"#, #""TTL" : "3600" "#, #""ttl":3600.0"#, #""pttl":3600000"#, #""ttl_ms":3.6e6"#,
      #""ttlMs":3600000"#, #""ttl":60,"pttl":3600000"#, #""expiresAtMs":null,"ttl":3600"#,
    ] { #expect(try end(field) == ["PX", "3600000"], "\(field)") }
    for field in ["expiresAtMs", "expires_at_ms"] {
      #expect(try end("\"\(field)\":\(soon),\"ttl\":7") == ["PXAT", "\(soon)"])
      #expect(try end("\"\(field)\":\"\(past)\"") == nil)
      #expect(try end("\"\(field)\":1") == nil)
    }
    for field in [
      #""ttl":-1"#, #""pttl":"-1""#, #""expiresAtMs":-1"#, #""expiry":null"#, #""a":1"#,
    ] {
      #expect(try end(field) == [], "\(field)")
    }
    for field in [#""ttl":-2"#, #""pttl":-2"#, #""ttl":0"#, #""ttlMs":"-5""#] {
      #expect(try end(field) == nil, "\(field)")
    }
  }

  @Test func timesThatCannotBeMeantAreRefused() {
    for (field, reason) in [
      (#""expiry":5"#, "looks like an expiry in an unknown unit"),
      (#""Expires_At":"tomorrow""#, "looks like an expiry in an unknown unit"),
      (#""ttlSeconds":5"#, "looks like an expiry in an unknown unit"),
      (#""ttl":"1 h""#, "is not a valid number"), (#""ttl":true"#, "is not a valid number"),
      (#""pttl":1e300"#, "is not a valid number"),
      (#""ttl":9223372036854775807"#, "is not a valid number"),
      (#""ttl":1766238000"#, "is a date"), (#""pttl":1766238000000"#, "is a date"),
      (#""expiresAtMs":1766238000"#, "is in seconds"), (#""expiresAtMs":0"#, "is 0"),
    ] {
      do {
        Issue.record("\(field) gives \(String(describing: try end(field)))")
      } catch {
        #expect(error.reason.contains(reason), "\(error.reason)")
      }
    }
  }

  @Test func ignoredFieldsAreNamedOnce() throws {
    var parser = ImportParser(format: nil, now: Self.now)
    let line = #"{"db":0,"key":"a","ttl":-2,"type":"string","value":"x","little":1}"# + "\n"
    #expect(try items(Array((line + line).utf8), &parser).isEmpty)
    #expect(parser.ignored == ["little"] && parser.expiredCount == 2)
  }

  /// What is stored now under the name of a key that has expired is not touched.
  @Test(arguments: [0, 1, 20, 40])
  func expiredCommandsChangeNothing(between: Int) throws {
    let (past, soon) = (Self.now - 1, Self.now + 5_000)
    let others = (0..<between).map { "SET other\($0) 1" }
    let file =
      ["SET a 1 PXAT \(past)", "SET b 1 PXAT \(soon)", "SET c 1 EX 10", "SET d 1"] + others
      + ["PEXPIREAT d \(past)", "EXPIREAT e 1", "EXPIRE f 0", "SET g 1", "PEXPIREAT g \(soon)"]
    var parser = ImportParser(format: .resp, now: Self.now)
    let items = try items(Array(file.joined(separator: "\r\n").utf8), &parser)
    let keys = items.compactMap {
      $0.command.keys.first.map { String(decoding: $0, as: UTF8.self) }
    }
    // Tools write so few commands between a key and its end. After more, it is stored and deleted.
    let far = between > HeldItems.countMax ? ["d"] : []
    let wanted = [["b", "c"], far, (0..<between).map { "other\($0)" }, far, ["g", "g"]]
    #expect(keys == Array(wanted.joined()))
    #expect(parser.expiredCount == 4)
  }

  @Test func whatStandsBeforeAMistakeIsStored() throws {
    var parser = ImportParser(format: .resp, now: Self.now)
    parser.append(Array("SET a 1\r\nSET b 1\r\nINCR a\r\nSET c 1\r\n".utf8), isLast: true)
    #expect(try parser.next()?.place == 1 && parser.next()?.place == 2)
    #expect(throws: ImportError.self) { try parser.next() }
  }

  @Test func commandsOfOtherProgramsAreRead() {
    #expect(mistake("SELECT 0\nset a 1\r\nexpireat a 99999999999", format: .resp) == "2 keys")
    #expect(
      mistake("*2\r\n$4\r\nINCR\r\n$1\r\na\r\n").hasPrefix(
        "command 1: \"incr\" is not supported: only set,"))
    #expect(
      mistake("*2\r\n$3\r\nDEL\r\n$5\r\na\r\n")
        == "command 1: the file ends in the middle of this command")
    #expect(mistake("DEL a b", format: .resp) == "command 1: the command must have exactly one key")
    #expect(mistake("SET a", format: .resp).hasPrefix("command 1: "))
  }

  /// Damaged files end in an error or in keys, and never elsewhere.
  @Test(arguments: 1...200)
  func damagedFilesAreToldApart(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    let format = DumpFormat.allCases[random.next(in: 0..<2)]
    let entries = (0..<5).map { _ in
      StoredKey(key: randomBytes(&random, max: 5), value: randomBytes(&random, max: 9))
    }
    var file = format.bytes(entries)
    for _ in 0..<random.next(in: 1..<6) {
      let place = random.next(in: 0..<file.count)
      switch random.next(in: 0..<3) {
      case 0: file[place] = UInt8(random.next(in: 0..<256))
      case 1: file.remove(at: place)
      default: file.insert(contentsOf: file[place...].prefix(9), at: place)
      }
    }
    let whole = Result { () throws(ImportError) in try items(file, piece: 1 << 20).map(\.command) }
    let pieces = Result { () throws(ImportError) in try items(file, piece: 3).map(\.command) }
    #expect(whole == pieces)
  }

  /// What a shard did not carry out is asked again, before anything behind it.
  @Test func aShardGetsItsKeysInTheirOrder() throws {
    let layout = try #require(ShardLayout(mapping: .slots, shardCount: 1))
    var queue = ImportQueue(layout)
    func add(_ values: ClosedRange<Int>) throws {
      let lines = values.map { #"{"key":"a","value":"\#($0)"}"# }.joined(separator: "\n")
      for item in try items(Array(lines.utf8)) { queue.add(item) }
    }
    try add(1...3)
    let first = queue.takeBatches()
    try add(4...4)
    #expect(first.map(\.request.keys.count) == [3] && queue.takeBatches().isEmpty)
    let shard = ShardID(0)
    let rest = queue.take(.commands([.reply(.ok), .notReady, .notReady]), of: shard)
    #expect(rest?.keys.count == 2 && queue.again(shard) == rest && queue.takeBatches().isEmpty)
    #expect(queue.take(.commands([.reply(.ok), .reply(.error("ERR no"))]), of: shard) == nil)
    #expect(queue.doneCount == 2 && queue.refusal?.place == 3 && queue.refusal?.reason == "no")
    #expect(queue.takeBatches().map(\.request.keys.count) == [1])
  }
}
