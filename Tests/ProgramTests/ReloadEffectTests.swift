import KVBasics
import KVDaemon
import KVProxy
import KVSettings
import Testing

@testable import KVServices
@testable import shardkv_proxy
@testable import shardkv_server

/// Each setting that reloads leaves the same state as a start with its new value. The cases come
/// from the tables, and states are compared by reflection, so new settings are covered, too.
struct ReloadEffectTests {
  /// The paths of the stored values that differ, except those with one of these endings.
  private func differences(
    _ left: Any, _ right: Any, except: [String], at path: String = ""
  ) -> [String] {
    func equalsRight<Value: Equatable>(_ value: Value) -> Bool { value == right as? Value }
    if let value = left as? any Equatable, equalsRight(value) { return [] }
    if except.contains(where: path.hasSuffix) { return [] }
    let (ours, theirs) = (children(of: left), children(of: right))
    guard ours.map(\.label) == theirs.map(\.label) else { return [path] }
    if ours.isEmpty { return "\(left)" == "\(right)" ? [] : [path] }
    return zip(ours, theirs).flatMap {
      differences($0.value, $1.value, except: except, at: "\(path).\($0.label ?? "element")")
    }
  }

  private func children(of value: Any) -> [Mirror.Child] {
    let mirror = Mirror(reflecting: value)
    guard mirror.displayStyle == .dictionary else { return Array(mirror.children) }
    return mirror.children.sorted { "\($0.value)" < "\($1.value)" }
  }

  /// Flags that give a setting other values than its default.
  private func flags(for setting: Setting) -> [String] {
    let values: [String] =
      switch setting.kind {
      case .toggle: ["true", "false"]
      case .choice(let choices): choices
      case .count(let range), .bytes(let range), .rate(let range): ["\(range.lowerBound + 1)"]
      case .duration(let range): ["\(max(range.lowerBound, 1_234))ms"]
      case .path, .secretFile: [Self.texts[setting.name] ?? "@/two"]
      default: [Self.texts[setting.name] ?? setting.example ?? "other"]
      }
    return values.map { "--\(setting.name)=\($0)" }
  }

  private static let texts = [
    "backends": "127.0.0.1:2", "cluster-nodes": "127.0.0.1:2", "hash-key": "target",
    "health-path": "/up", "acl-file": "@/users", "rules": "~a +get",
  ]

  private static let node = """
    access.node-password-file = '@/one'
    redis.password-file = '@/one'
    [tls]
    cert = '@/one'
    client-ca = '@/one'

    """

  private func compareNodes(_ one: EffectiveSettings, _ other: EffectiveSettings) throws {
    // The former password and withdrawn names are kept on purpose; each start has its own run ID.
    let history = [".formerPassword", ".withdrawnCertificates", ".runID"]
    for (old, new) in [(one, other), (other, one)] {
      var reloaded = try NodeSettings(old)
      reloaded.change(as: try NodeSettings(new), now: 0)
      let started = try NodeSettings(new)
      // A reload stores the node password a second time, so that field is compared by its effect.
      let found = differences(reloaded, started, except: history + [".nextNodePassword"])
      #expect(found.isEmpty)
      #expect(Set(reloaded.access.nodePasswords) == Set(started.access.nodePasswords))
      // The program takes addresses, certificates and the log level from here.
      #expect(old.taking(new) == new)
    }
  }

  @Test(arguments: ServerSettings.table.settings.filter { $0.isReloadable && $0.hasFlag })
  func nodeSetting(_ setting: Setting) throws {
    let folder = try SettingsFolder()
    let old = try folder.read(Self.node)
    let others = try flags(for: setting).map { try folder.read(Self.node, flags: [$0]) }
    #expect(others.contains { $0 != old })
    for new in others { try compareNodes(old, new) }
  }

  @Test func eachSettingOfANodesUser() throws {
    let folder = try SettingsFolder()
    func read(_ changes: [String: String]) throws -> EffectiveSettings {
      let user = ["name": "a", "certificate-name": "a"].merging(changes) { $1 }
      let lines = user.map { "\($0) = '\($1)'\n" }.joined()
      return try folder.read(Self.node + "http = 'mutual'\n[[users]]\n" + lines)
    }
    let users = ServerSettings.table.settings.filter { $0.isReloadable && !$0.hasFlag }
    guard users.count == 1, case .tables(let tables) = users[0].kind else {
      Issue.record("only users are expected to have no flag")
      return
    }
    for setting in tables.settings {
      for flag in flags(for: setting) {
        let value = String(flag.drop { $0 != "=" }.dropFirst())
        try compareNodes(read([:]), read([setting.name: value]))
      }
    }
  }

  /// - Parameter tables: more text for the file, with the settings that have no flag.
  private func compareWorkers<Mode: ProxyMode>(_: Mode.Type, _ file: String, tables: String) throws
  {
    let folder = try SettingsFolder()
    func read(_ more: String, _ flags: [String]) throws -> Mode.Worker.Settings {
      var source = try folder.source(Mode.table, file + "\n" + more, flags: flags)
      return try GivenProxy<Mode>(&source).settings
    }
    let old = try read("", [])
    // Workers do not know certificates, which each reload creates anew.
    let all = Mode.table.settings
      .filter { $0.isReloadable && $0.hasFlag && !$0.name.hasPrefix("tls-backend") }.flatMap(flags)
    for (more, flags) in all.map({ ("", [$0]) }) + [(tables, [])] {
      #expect(throws: Never.self, "\(flags)") {
        let new = try read(more, flags)
        var reloaded = Mode.makeWorker(old, 0, of: 1, seed: 1)
        var started = Mode.makeWorker(new, 0, of: 1, seed: 1)
        _ = reloaded.turn(Moment(monotonic: 1, wall: 1), [.settings(new)])
        _ = started.turn(Moment(monotonic: 1, wall: 1), [])
        let found = differences(reloaded, started, except: Self.workerHistory)
        #expect(found.isEmpty, "\(flags)")
      }
    }
  }

  /// What a worker remembers of its past: random numbers that it has drawn, and its former cluster.
  private static let workerHistory = [".random", ".cluster.failures", ".cluster.isForgotten"]

  @Test func eachSettingOfAProxysWorker() throws {
    let tls = "\n[tls]\ncert = '@/one'"
    try compareWorkers(
      HTTPMode.self, "backends = ['127.0.0.1:1']\nproxy.sticky-cookie = 'c'" + tls,
      tables:
        "[[pools]]\nname = 'p'\nbackends = ['127.0.0.1:3']\n[[routes]]\npath = '/p'\npool = 'p'")
    try compareWorkers(
      RedisMode.self,
      "[proxy]\ncluster-nodes = ['127.0.0.1:1']\nnode-password-file = '@/one'" + tls,
      tables: "[[users]]\nname = 'a'\npassword-file = '@/one'")
    try compareWorkers(MongoMode.self, "backends = ['127.0.0.1:1']\ntls.cert = '@/one'", tables: "")
  }
}
