import KVArguments
import KVSettings
import Testing

/// What is released of `shardkv-server run`, and what is made out of its table.
struct ServerSettingsTests {
  private let table = ServerSettings.table

  /// Names, placeholders and defaults of flags are in people's scripts.
  @Test func releasedFlagsStayAsTheyAre() {
    let released = """
      data DIR; listen HOST:PORT; advertise HOST:PORT[+REDISPORT]; redis-listen HOST:PORT
      redis-routing NAME redirect; redis-password-file FILE; redis-clients-max N 10000
      redis-clients-per-address-max N; redis-idle-timeout DURATION 0s; redis-debug
      controllers HOST:PORT,…; heartbeat DURATION 100ms; election-timeout DURATION 500ms; read-lease
      clock-drift-max PERCENT 25; snapshot-bytes N 16777216; sync WHERE thread; move-rate BYTES
      disk-reserve BYTES; memory-max BYTES; log-level LEVEL info
      """
    let flags = (ServerSettings.runFlags + ServerSettings.generalFlags).map { flag in
      [flag.name, flag.placeholder, flag.fallback].compactMap(\.self).joined(separator: " ")
    }
    let names = released.split { $0 == ";" || $0 == "\n" }.map { trimmed(String($0)) }
    #expect(Set(names).subtracting(flags).isEmpty)
    #expect(Set(flags).count == flags.count)
  }

  @Test func everySettingHasItsPlaceAndAVariableThatIsKnown() {
    #expect(Set(table.settings.map(\.name)).count == table.settings.count)
    #expect(Set(table.settings.map { "\($0.section).\($0.key)" }).count == table.settings.count)
    #expect(table.sections.allSatisfy { !table.settings(in: $0).isEmpty })
    #expect(
      table.sections.map { table.settings(in: $0).count }.reduce(0, +) == table.settings.count)
    let variables = (ServerSettings.runFlags + ServerSettings.generalFlags).map(\.environmentName)
    let commands = CommandLineTable(program: "", summary: "", commands: [])
    let environment = Dictionary(uniqueKeysWithValues: variables.map { ($0, "1") })
    #expect(commands.warnings(environment: environment) == [])
  }

  @Test func theExampleFileSaysWhatIsSoAnyway() throws {
    let example = table.exampleFile
    #expect(!example.split(separator: "\n").contains { $0.count > 100 })
    #expect(try Server.read(example).rows.allSatisfy { $0.origin == .fallback })
    // Every line of it can be used.
    let lines = example.split(separator: "\n").map {
      $0.hasPrefix("# ") ? "" : $0.drop { $0 == "#" }
    }
    let settings = try Server.read(lines.joined(separator: "\n"))
    for row in settings.rows {
      #expect(row.origin != .fallback && row.value != nil, "\(row.name)")
      let setting = try #require(table.settings.first { $0.name == row.name })
      guard let fallback = setting.fallback else { continue }
      #expect(try setting.read(row.value ?? "") == setting.read(fallback))
    }
  }

  @Test func theManualNamesEverySetting() {
    let page = table.manual(file: "shardkv.toml").text
    #expect(page.contains("[[users]]"))
    for setting in table.settings where setting.hasFlag {
      let key = setting.key.replacing("-", with: "\\-")
      #expect(page.contains("\n.BI \"\(key) \" \"= "), "\(key)")
    }
  }
}
