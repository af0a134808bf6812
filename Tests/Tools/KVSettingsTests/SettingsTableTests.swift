import KVArguments
import KVSettings
import Testing

/// Flags, variables and a file, read by one table.
struct SettingsTableTests {
  private func mistakes(
    _ file: String? = nil, _ arguments: [String] = [], environment: [String: String] = [:]
  ) -> [String] {
    let error = #expect(throws: SettingsError.self) {
      try Server.read(file, arguments, environment: environment)
    }
    return error?.problems.map(\.description) ?? []
  }

  @Test func aFlagComesBeforeAVariableThatBeforeTheFileAndThatBeforeTheDefault() throws {
    let file = "[raft]\nheartbeat = \"50ms\"\nread-lease = true\n"
    let variable = ["SHARDKV_HEARTBEAT": "70ms"]
    let readings = [
      (try Server.read(), 100, "default"), (try Server.read(file), 50, "shardkv.toml:2:13"),
      (try Server.read(file, environment: variable), 70, "SHARDKV_HEARTBEAT"),
      (try Server.read(file, ["--heartbeat", "90ms"], environment: variable), 90, "--heartbeat"),
    ]
    for (settings, value, origin) in readings {
      #expect(settings.milliseconds("heartbeat") == UInt64(value))
      #expect("\(settings.origin(of: "heartbeat"))" == origin)
    }
    #expect(try Server.read(file).isOn("read-lease"))
    #expect(try Server.read().rows.first { $0.name == "read-lease" }?.value == "false")
    #expect(try Server.read().changes(to: Server.read("raft.read-lease = no")).isEmpty)
    #expect(try !Server.read(file, ["--read-lease=off"]).isOn("read-lease"))
    #expect(try !Server.read(file, environment: ["SHARDKV_READ_LEASE": "no"]).isOn("read-lease"))
  }

  @Test func aFileIsReadAsPeopleWriteIt() throws {
    let settings = try Server.read(
      """
      [Raft]
      HEARTBEAT = 30 ms
      Read_Lease = on
      clock_drift_max = "30"
      [storage]
      snapshot-bytes = 1 GB
      sync = Loop
      [limits]
      disk-reserve = "1gb"
      move-rate = 50 MB/s
      memory-max = 2_147_483_648
      [cluster]
      controllers = ["10.0.0.1:7101", "http://10.0.0.2:7101/"]
      [redis]
      idle-timeout = 0
      """)
    #expect(settings.milliseconds("heartbeat") == 30)
    #expect(settings.isOn("read-lease"))
    #expect(settings.integer("clock-drift-max") == 30)
    #expect(settings.integer("snapshot-bytes") == 1_000_000_000)
    #expect(settings["sync"] == "loop")
    #expect(settings.integer("disk-reserve") == 1_000_000_000)
    #expect(settings.integer("move-rate") == 50_000_000)
    #expect(settings.integer("memory-max") == 2 << 30)
    #expect(settings.list("controllers") == ["10.0.0.1:7101", "10.0.0.2:7101"])
    #expect(settings.milliseconds("redis-idle-timeout") == 0)
    #expect(
      try Server.read("cluster.controllers = a:1; b:2").list("controllers") == ["a:1", "b:2"])
  }

  @Test func jsonIsReadByTheSameTable() throws {
    let text = "{\"raft\": {\"heartbeat\": \"50ms\"}, \"cluster\": {\"controllers\": [\"a:1\"]}}"
    let settings = try Server.read(file: SettingsFile(name: "a.JSON", bytes: Array(text.utf8)))
    #expect(settings.milliseconds("heartbeat") == 50)
    #expect(settings.list("controllers") == ["a:1"])
  }

  @Test func allMistakesAreToldAtOnceWithPlaceRangeAndGuess() {
    let file = """
      heartbeat = "1s"
      [raft]
      heartbeet = "1s"
      election-timeout = 500
      clock-drift-max = 2000
      read-lease = maybe
      [rafft]
      [redis]
      routing = "redirct"
      controllers = "a:1"
      clients-max = [1]
      Clients_Max = 5
      clients-max = 6
      [cluster]
      controllers = [
        "a:1",
        "b",
      ]
      """
    #expect(
      mistakes(file, ["--disk-reserve", "1M"], environment: ["SHARDKV_REDIS_DEBUG": "si"]) == [
        "--disk-reserve: disk-reserve '1M': M may be a power of 2 or of 10; give 1MiB or 1MB (allowed: 0 to 1024TiB)",
        "SHARDKV_REDIS_DEBUG: redis-debug 'si': it is neither true nor false (allowed: true or false)",
        "shardkv.toml:1:1: 'heartbeat' is outside of all sections: did you mean 'heartbeat' in [raft]?",
        "shardkv.toml:3:1: unknown setting 'heartbeet' in [raft]: did you mean 'heartbeat' in [raft]?",
        "shardkv.toml:4:20: election-timeout '500': the unit is missing, as in 500ms or 500s (allowed: 30ms to 10m)",
        "shardkv.toml:5:19: clock-drift-max '2000': it is out of range (allowed: 0 to 1000)",
        "shardkv.toml:6:14: read-lease 'maybe': it is neither true nor false (allowed: true or false)",
        "shardkv.toml:7:2: unknown section [rafft]: did you mean [raft]?",
        "shardkv.toml:9:11: redis-routing 'redirct': it is not allowed; did you mean 'redirect'? (allowed: redirect or proxy)",
        "shardkv.toml:10:1: unknown setting 'controllers' in [redis]: did you mean 'controllers' in [cluster]?",
        "shardkv.toml:11:15: 'clients-max' must be 1 to 1000000, not a list",
        "shardkv.toml:13:1: 'clients-max' is already set at 11:1: delete one of the two",
        "shardkv.toml:17:3: controllers 'b': 'b' has no port: write HOST:PORT, such as "
          + "127.0.0.1:7101 (allowed: a list of HOST:PORT)",
      ])
  }

  @Test func settingsMustFitEachOther() {
    let rule = "election-timeout: it must be at least 3 heartbeats"
    #expect(mistakes(nil, ["--heartbeat", "200ms"]) == ["--heartbeat: \(rule)"])
    #expect(mistakes("[raft]\nelection-timeout = \"200ms\"") == ["shardkv.toml:2:20: \(rule)"])
    // A value that could not be read is one mistake, not two.
    #expect(mistakes("[raft]\nheartbeat = \"200\"").count == 1)
  }

  @Test func secretsAreShownToNobody() throws {
    let before = try Server.read(
      "[redis]\npassword-file = \"/etc/one\"\n[raft]\nheartbeat = \"0.1s\"")
    let after = try Server.read(
      "[redis]\npassword-file = \"/etc/two\"\nclients-max = 7\n[log]\nlevel = \"debug\"")
    #expect(before["redis-password-file"] == "/etc/one")
    #expect(!before.json.text.contains("/etc/one"))
    #expect(
      before.json.text.contains(
        "\"name\":\"heartbeat\",\"section\":\"raft\",\"key\":\"heartbeat\",\"value\":\"100ms\",\"origin\":\"shardkv.toml:4:13\",\"reloadable\":false"
      ))
    #expect(mistakes("[redis]\npassword-file = \"\"").allSatisfy { !$0.contains("''") })
    // The heartbeat is the same in another unit.
    let changes = before.changes(to: after)
    #expect(changes.map(\.after.name) == ["redis-password-file", "redis-clients-max", "log-level"])
    #expect(changes.map(\.after.value) == ["***", "7", "debug"])
    #expect(changes.map(\.needsRestart) == [false, true, false])
    let running = before.taking(after)
    #expect(running["redis-password-file"] == "/etc/two")
    #expect(running["redis-clients-max"] == before["redis-clients-max"])
    #expect(running["log-level"] == "debug")
  }
}
