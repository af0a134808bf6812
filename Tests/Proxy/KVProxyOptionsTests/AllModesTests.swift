import KVArguments
import KVHTTPProxy
import KVMongoProxy
import KVProxyOptions
import KVRedisProxy
import KVSettings
import Testing

struct AllModesTests {
  private typealias Reading = @Sendable (inout SettingsReading) -> Void

  private static let modes: [(SettingsTable, Reading)] = [
    (HTTPTable.table, { _ = HTTPProxySettings(&$0) }),
    (MongoTable.table, { _ = MongoProxySettings(&$0) }),
    (RedisTable.table, { _ = RedisProxySettings(&$0) { _, _ in [1] } }),
  ]

  @Test(arguments: modes)
  private func theExampleFileAndAllVariablesCanBeUsed(
    table: SettingsTable, read: @escaping Reading
  ) throws {
    let example = table.exampleFile
    #expect(!example.split(separator: "\n").contains { $0.count > 100 })
    let before = try ModeReader(table: table) { _ in }.given(example)
    #expect(before.effective.rows.allSatisfy { $0.origin == .fallback })
    let lines = example.split(separator: "\n").map {
      $0.hasPrefix("# ") ? "" : $0.drop { $0 == "#" }
    }
    let given = try ModeReader(table: table, read: read).given(lines.joined(separator: "\n"))
    for row in given.effective.rows { #expect(row.origin != .fallback, "\(row.name)") }
    let names = table.flags.map(\.environmentName)
    #expect(Set(names).count == names.count && names.allSatisfy { $0.hasPrefix("SHARDKV_PROXY_") })
    let commands = CommandLineTable(program: "", summary: "", commands: [])
    let environment = Dictionary(uniqueKeysWithValues: names.map { ($0, "1") })
    #expect(commands.warnings(environment: environment) == [])
  }

  @Test func theManualTellsWhatIsForWhichMode() {
    let tables = [
      (mode: "http", table: HTTPTable.table), (mode: "mongodb", table: MongoTable.table),
      (mode: "redis", table: RedisTable.table),
    ]
    let page = ModesManual(tables).page(file: "shardkv-proxy.toml").text
    for setting in tables.flatMap(\.table.settings) {
      let key = setting.key.replacing("-", with: "\\-")
      #expect(page.contains("\(key) \" \"= ") || page.contains("[[\(key)]]"), "\(key)")
    }
    // What all have stands there once, without a mode.
    #expect(page.count(of: "Most client connections at one time.") == 1)
    #expect(page.contains("\n(redis) One or more nodes of the cluster"))
    #expect(page.contains("\n(http, redis) Log requests that take at least this long"))
  }
}

extension String {
  fileprivate func count(of text: String) -> Int { ranges(of: text).count }
}
