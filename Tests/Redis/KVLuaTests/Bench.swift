import KVBasics
import KVLua
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap
import ShardKV

/// One group with all shards, on which scripts run.
struct Bench {
  /// Without the library there is nothing to test.
  static let hasLua = LuaEngine.problem == nil

  let stop = ScriptStop()
  private(set) var engine: LuaEngine
  private(set) var run: ScriptRun
  private let stage: ScriptStage

  /// - Parameter shards: how many of the four shards the group owns.
  init(bytesMax: Int = 64 << 20, shards: Int = 4) throws {
    guard let engine = LuaEngine(stop: stop, bytesMax: bytesMax, version: "7.0.15"),
      let layout = ShardLayout(mapping: .slots, shardCount: 4)
    else { throw CommandError(LuaEngine.problem ?? "no layout") }
    self.engine = engine
    engine.begin(batch: 1)
    let (group, identity) = (GroupID(1), GroupIdentity(rawValue: 2))
    var configuration = Configuration(layout: layout)
    configuration.number = configuration.number.next
    configuration.groups[group] = GroupRecord(identity: identity, membershipIndex: 1, replicas: [])
    for shard in 0..<shards {
      configuration.shards[shard].owner = group
      configuration.shards[shard].since = configuration.number
    }
    var machine = ShardGroupMachine(group: group, identity: identity, layout: layout)
    _ = machine.apply(
      index: 1, stamp: 1_000, payload: ShardCommand.encode(.adopt(configuration)))
    stage = ScriptStage(
      machine, level: .newest, time: 1_700_000_000_000, refusesGrowth: false,
      random: SeededGenerator(seed: 1))
    run = ScriptRun(stage)
  }

  /// Carries out a request. If nothing more may run on the stage, a new one begins.
  mutating func ask(_ arguments: String...) -> RESPReply {
    if run.isOver { run = ScriptRun(stage) }
    guard let command = KeyedCommand(arguments.map { Array($0.utf8) }) else {
      return .error("no command on keys")
    }
    guard case .reply(let reply) = run.run([command], &engine).first else { return .null }
    return reply
  }

  mutating func loadLibrary(_ code: String, isReplacing: Bool = false) -> RESPReply {
    run.loadLibrary(Array(code.utf8), isReplacing: isReplacing, &engine)
  }

  /// The answer to a script without keys, as text.
  mutating func eval(_ script: String) -> String {
    switch ask("eval", script, "0") {
    case .error(let text, _): String(decoding: text, as: UTF8.self)
    case .bulk(let text): "'\(String(decoding: text, as: UTF8.self))'"
    case .integer(let number): "\(number)"
    case let other: "\(other)"
    }
  }
}
