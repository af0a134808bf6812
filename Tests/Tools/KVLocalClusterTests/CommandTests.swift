import KVArguments
import KVBasics
import Testing

@testable import KVLocalCluster

/// What is typed, and what is answered.
struct CommandTests {
  private let table = LocalCommands.table(program: "local")

  private func parse(
    _ words: String..., environment: [String: String] = [:]
  ) throws -> ParsedCommand {
    let invocation = table.parse(LocalCommands.completed(words), environment: environment)
    guard case .run(let command) = invocation else { throw UsageError("\(invocation)") }
    return command
  }

  @Test func withoutACommandItIsUp() throws {
    #expect(try parse().command == "up")
    #expect(try parse("--groups", "1", "-d").command == "up")
    #expect(try parse("--dir", "x").command == "up")
    #expect(try parse("--dir=x", "--port-base", "1", "--fresh").isOn("fresh"))
    #expect(try parse("--dir", "x", "down")["dir"] == "x")
    #expect(throws: UsageError.self) { try parse("--dir") }
    #expect(throws: UsageError.self) { try parse("dwon") }
    #expect(throws: UsageError.self) { try parse("up", "more") }
  }

  @Test func allThatFollowsCliIsForTheClient() throws {
    let command = try parse("--dir", "x", "cli", "get", "--help", "--", "-k", "--dir", "y")
    #expect(command.command == "cli" && command["dir"] == "x")
    #expect(command.operands == ["get", "--help", "--", "-k", "--dir", "y"])
    #expect(try parse("cli").operands.isEmpty)
    let later = try parse("cli", "--dir", "x", "status")
    #expect(later["dir"] == "x" && later.operands == ["status"])
  }

  /// SHARDKV_CONTROLLERS are addresses to the nodes, and nobody wants to delete by a variable.
  @Test func fewVariablesAreRead() throws {
    let environment = [
      "SHARDKV_CLUSTER_DIR": "/c", "SHARDKV_PORT_BASE": "8100", "SHARDKV_CONTROLLERS": "a:1",
      "SHARDKV_FRESH": "true", "SHARDKV_DIR": "/d", "": "x",
    ]
    let command = try parse(environment: environment)
    #expect(command["dir"] == "/c" && command["port-base"] == "8100")
    #expect(command["controllers"] == nil && !command.isOn("fresh"))
    #expect(!table.help(of: table.command(named: "up")).contains("SHARDKV_FRESH"))
  }

  @Test func theFolderIsWhereStateBelongs() throws {
    let command = try parse()
    func folder(_ environment: [String: String]) throws -> String {
      try LocalCluster.folder(command, environment)
    }
    #expect(try folder(["HOME": "/h"]) == "/h/.local/state/shardkv/local")
    #expect(try folder(["HOME": "/h", "XDG_STATE_HOME": "/s"]) == "/s/shardkv/local")
    #expect(try folder(["HOME": "/h", "XDG_STATE_HOME": "s"]) == "/h/.local/state/shardkv/local")
    #expect(throws: Failure.self) { try folder([:]) }
    #expect(try LocalCluster.folder(parse("--dir", "x//"), [:]) == "x")
  }

  @Test func whatAClusterCannotBecomeIsNamed() throws {
    let cluster = RecordTests.cluster()
    #expect(try Shape(parse()).difference(from: cluster) == nil)
    #expect(
      try Shape(parse("--groups", "2", "--port-base", "7100")).difference(from: cluster) == nil)
    #expect(
      try Shape(parse("--groups", "3", "--shards", "8", "--port-base", "8000"))
        .difference(from: cluster)
        == "--groups 3 (it has 2), --shards 8 (it has 64), --port-base 8000 (it has 7100)")
    #expect(try Shape(parse("--tls")).difference(from: cluster) == "--tls (it has none)")
    #expect(throws: UsageError.self) { try Shape(parse("--replicas", "0")) }
    #expect(throws: UsageError.self) { try Shape(parse("--shards", "4097")) }
  }

  @Test func hintsCanBeCopied() {
    let caller = Caller(program: "./bin/shardkv-server", folder: "my data")
    #expect(caller.name == "shardkv-server")
    #expect(caller.command == "./bin/shardkv-server local --dir 'my data'")
    #expect(Caller(program: "s", folder: "it's").command == #"s local --dir 'it'\''s'"#)
    #expect(Caller(script: "scripts/cluster.sh").client == "scripts/cluster.sh cli")

    func client(_ caller: Caller, _ base: Int, _ isInPath: Bool) -> String {
      caller.reaching(LocalPorts(base: base), clientIsInPath: isInPath).client
    }
    let plain = Caller(program: "shardkv-server", folder: nil)
    #expect(client(plain, 7_100, true) == "shardkv-cli")
    #expect(client(plain, 7_100, false) == "shardkv-server local cli")
    #expect(client(plain, 8_100, true) == "shardkv-server local cli")
    #expect(client(Caller(script: "x.sh"), 7_100, true) == "x.sh cli")
  }

  @Test func whatIsServedIsShown() throws {
    let cluster = RecordTests.cluster()
    let (controller, node) = (NodeName(group: 0, number: 1), NodeName(group: 1, number: 1))
    func text(_ serving: [NodeName: String], redirects: Bool = true) -> String {
      cluster.introduction(
        caller: Caller(script: "cluster"), serving: serving, redirects: redirects,
        milliseconds: 2_456)
    }
    let all = text([
      controller: "ready 127.0.0.1:7101 http 127.0.0.1:7201",
      node: "ready 127.0.0.1:7111 redis 127.0.0.1:7311 http 127.0.0.1:7211",
    ])
    for part in [
      "group 1      g1n1 g1n2 g1n3         127.0.0.1:7111,127.0.0.1:7112,127.0.0.1:7113\n",
      "redis-cli -c -p 7311", "http://127.0.0.1:7201/", "Ready in 2.4 s. Data: /c",
    ] {
      #expect(all.contains(part), "\(all)")
    }
    let plain = text([node: "ready 127.0.0.1:7111 redis 127.0.0.1:7311"], redirects: false)
    #expect(plain.contains("redis-cli -p 7311"))
    let few = text([:])
    #expect(!few.contains("http://") && !few.contains("redis-cli"))
  }

  /// Scripts read these lines by their columns.
  @Test func processesAreListedOneALine() {
    let cluster = RecordTests.cluster(groups: 1, replicas: 1)
    let (controller, node) = (NodeName(group: 0, number: 1), NodeName(group: 1, number: 1))
    let seen = Observation(made: [], processes: [controller: .up, node: .paused])
    let lines = cluster.processList(seen, ids: [controller: 12, node: 13]).split(separator: "\n")
    #expect(lines.first == "c1     127.0.0.1:7101  up     pid 12")
    #expect(lines.last == "g1n1   127.0.0.1:7111  paused pid 13")
    #expect(lines[1] == "c2     127.0.0.1:7102  down   ")
  }
}
