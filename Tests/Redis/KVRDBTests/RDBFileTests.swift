import Testing

@testable import KVRDB

struct RDBFileTests {
  private func text(_ text: String) -> [UInt8] { Array(text.utf8) }

  private func keys(_ items: [RDBFile.Item]) -> [String: RDBFile.Key] {
    var keys: [String: RDBFile.Key] = [:]
    for case .key(let key) in items { keys[String(decoding: key.name, as: UTF8.self)] = key }
    return keys
  }

  @Test(arguments: [1, 7, 1_000])
  func aFileOfRedisIsRead(pieces: Int) throws {
    let items = try SampleFile.read(SampleFile.bytes, pieces: pieces)
    let keys = keys(items)
    let expected: [String: RDBValue] = [
      "text": .string(text("hello")), "number": .string(text("12345")),
      "packed": .string([UInt8](repeating: 0x61, count: 64)), "brief": .string(text("x")),
      "list": .list(["a", "1", "-70000", "b"].map(text)),
      "numbers": .set(["3", "5", "70000"].map(text)), "set": .set(["a", "b"].map(text)),
      "hash": .hash([.init(text("f"), text("v")), .init(text("7"), text("-8"))]),
      "zset": .sortedSet([.init(text("b"), -.infinity), .init(text("a"), 1.5)]),
      "other": .string(text("y")),
    ]
    for (name, value) in expected { #expect(try keys[name]?.value.get() == value, "\(name)") }
    #expect(keys.count == expected.count + 1 && items.count == keys.count + 1)
    #expect(keys["brief"]?.deadline == 4_102_444_800_000 && keys["text"]?.deadline == nil)
    #expect(keys["other"]?.database == 3 && keys["text"]?.database == 0)
    guard case .library(let code)? = items.first else {
      Issue.record("the library is missing")
      return
    }
    #expect(code.starts(with: text("#!lua name=l\n")))
    guard case .stream(let stream)? = try keys["stream"]?.value.get() else {
      Issue.record("the stream is missing")
      return
    }
    #expect(stream.entries.map(\.id) == [.init(1, 1), .init(3, 0)])
    #expect(stream.entries[0].fields == ["f", "v", "g", "w"].map(text))
    #expect(stream.last == .init(3, 0) && stream.deleted == .init(2, 1) && stream.added == 3)
    let group = try #require(stream.groups.first)
    #expect(group.name == text("g") && group.last == .init(1, 1) && group.read == nil)
    #expect(group.consumers.map(\.name) == [text("c")])
    #expect(group.pending.map(\.id) == [.init(1, 1)] && group.pending[0].consumer == text("c"))
  }

  @Test func damageIsRefusedWithItsPlace() throws {
    let whole = SampleFile.bytes
    var changed = whole
    changed[whole.count / 2] ^= 1
    #expect(throws: RDBError.self) { try SampleFile.read(changed) }
    changed = whole
    changed[whole.count - 1] ^= 1
    #expect(
      throws: RDBError(
        "the checksum is wrong, so the file is damaged", at: UInt64(whole.count))
    ) { try SampleFile.read(changed) }
    for count in 0..<whole.count {
      let error = #expect(throws: RDBError.self) {
        try SampleFile.read(Array(whole.prefix(count)), pieces: 100)
      }
      #expect(error?.offset ?? .max <= UInt64(count))
    }
  }

  @Test func otherFilesAreNamed() {
    #expect(throws: RDBError("this is not an RDB file", at: 0)) {
      try SampleFile.read(Array("*1\r\n$4\r\nPING\r\n".utf8))
    }
    for head in ["REDIS0016", "VALKEY081"] {
      let error = #expect(throws: RDBError.self) {
        try SampleFile.read(SampleFile.file([], head: head))
      }
      #expect(error?.text.contains("too new") == true)
    }
    #expect(RDBFile.isOne(Array("VALKEY080".utf8)) && !RDBFile.isOne(Array("key,value".utf8)))
  }

  @Test func versionFifteenIsReadExceptForHashTemplates() throws {
    let plain = SampleFile.file([0, 1, 0x73, 1, 0x74], head: "REDIS0015")
    #expect(try keys(SampleFile.read(plain))["s"]?.value.get() == .string([0x74]))
    for type: UInt8 in [0xF2, 30, 32] {
      let error = #expect(throws: RDBError.self) {
        try SampleFile.read(SampleFile.file([type, 1, 0x68], head: "REDIS0015"))
      }
      #expect(error?.isUnsupported == true && error?.text.contains("hash templates") == true)
    }
  }

  /// What only modules have is read, so that the rest can be used.
  @Test func foreignValuesAreNamedAndPassed() throws {
    let first: [UInt8] = [0, 0, 0, 0, 0, 0, 0, 0]
    let module: [UInt8] = [9, 2, 5, 4] + first + [5, 1, 0x61, 0]
    let content: [UInt8] =
      [0xF7] + module
      + [7, 1, 0x6D] + module
      // Hashes with the deadlines of their fields: none, and one.
      + [24, 1, 0x68] + first + [1, 0, 1, 0x61, 1, 0x62]
      + [24, 1, 0x69] + first + [1, 5, 1, 0x61, 1, 0x62]
      + [25, 1, 0x6A] + first + [15, 15, 0, 0, 0, 3, 0, 0x81, 0x61, 2, 0x81, 0x62, 2, 0, 1, 0xFF]
      + [0, 1, 0x73, 1, 0x74]
    let keys = keys(try SampleFile.read(SampleFile.file(content)))
    let hash = RDBValue.hash([.init([0x61], [0x62])])
    #expect(try keys["h"]?.value.get() == hash && keys["j"]?.value.get() == hash)
    #expect(try keys["s"]?.value.get() == .string([0x74]))
    #expect(try keys["i"]?.value.get() == .hash([.init([0x61], [0x62], deadline: 4)]))
    let error = #expect(throws: RDBError.self) { _ = try keys["m"]?.value.get() }
    #expect(error?.isForeign == true && error?.text.contains("module") == true)
    let never = [UInt8](repeating: 0xFF, count: 8)
    let valkey: [UInt8] = [22, 1, 0x68, 1, 1, 0x61, 1, 0x62] + never
    let items = try SampleFile.read(SampleFile.file(valkey, head: "VALKEY080"))
    #expect(try self.keys(items)["h"]?.value.get() == hash)
    #expect(throws: RDBError.self) { try SampleFile.read(SampleFile.file(valkey)) }
  }
}
