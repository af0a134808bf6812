import KVBasics
import KVJSON
import KVRESP
import KVSessions
import KVShardMap

@testable import KVDataCommands
@testable import KVKeyspace
@testable import KVKeyspaceFixtures
@testable import KVRedisCommands
@testable import KVShardCommands
@testable import ShardKV

/// The controller's rules, as far as configurations for these tests need them.
struct TestController {
  var newest: Configuration

  init(layout: ShardLayout, groups: [GroupID]) {
    newest = Configuration(layout: layout)
    for group in groups { newest.groups[group] = Self.record(group) }
    history = [Configuration(layout: layout)]
  }

  private(set) var history: [Configuration]

  static func identity(_ group: GroupID) -> GroupIdentity {
    GroupIdentity(rawValue: 1000 + UInt64(group.rawValue))
  }

  static func record(_ group: GroupID) -> GroupRecord {
    GroupRecord(
      identity: identity(group), membershipIndex: 1,
      replicas: [ReplicaAddress(id: ReplicaID(rawValue: 1), peer: "node\(group):1")])
  }

  /// Makes the next configuration; `members` leave or come back as named.
  @discardableResult
  mutating func move(_ owners: [Int: GroupID], members: [GroupID]? = nil) -> Configuration {
    newest.number = newest.number.next
    for shard in owners.keys.sorted() {
      let old = newest.shards[shard]
      guard let owner = owners[shard], owner != old.owner else { continue }
      newest.shards[shard].owner = owner
      newest.shards[shard].since = newest.number
      if old.owner != .none {
        newest.shards[shard].source = old.owner
        newest.shards[shard].left = newest.number
      }
    }
    if let members {
      let known = newest.groups.merging(newest.departed) { member, _ in member }
      newest.groups = [:]
      newest.departed = [:]
      for group in members { newest.groups[group] = known[group] ?? Self.record(group) }
      for assignment in newest.shards where newest.groups[assignment.source] == nil {
        newest.departed[assignment.source] = known[assignment.source]
      }
    }
    history.append(newest)
    return newest
  }
}

/// A machine with a log of its own.
struct TestMachine {
  var machine: ShardGroupMachine
  var index: UInt64 = 0
  /// The group's feature level, whose rules commands follow.
  var level = FeatureLevel.zero

  init(
    _ group: UInt32, layout: ShardLayout, limits: MachineLimits = MachineLimits(),
    bugs: PlantedBugs = []
  ) {
    machine = ShardGroupMachine(
      group: GroupID(group), identity: TestController.identity(GroupID(group)), layout: layout,
      limits: limits, bugs: bugs)
  }

  /// Group 1 with all shards of ``layoutOfFour``.
  static func alone(limits: MachineLimits = MachineLimits()) -> TestMachine {
    var controller = TestController(layout: layoutOfFour, groups: [GroupID(1)])
    var group = TestMachine(1, layout: layoutOfFour, limits: limits)
    let all = Dictionary(uniqueKeysWithValues: (0..<4).map { ($0, GroupID(1)) })
    group.apply(.adopt(controller.move(all)))
    return group
  }

  @discardableResult
  mutating func apply(_ command: ShardCommand, stamp: UInt64 = 0) -> Output {
    index += 1
    return machine.apply(
      index: index, stamp: stamp, payload: ShardCommand.encode(command, rules: level))
  }

  /// Whether the machine stops at these bytes instead of applying them.
  mutating func isUnreadable(_ payload: [UInt8]) -> Bool {
    index += 1
    guard case .unreadable = machine.apply(index: index, stamp: 0, payload: payload) else {
      return false
    }
    return true
  }

  mutating func put(
    _ key: [UInt8], _ value: [UInt8], session: SessionID, _ sequence: UInt64
  ) -> Output {
    let id = WriteID(session: session, sequence: sequence, firstUnanswered: 1)
    return apply(.write(id, key: key, .put(value: value)))
  }

  /// Carries Redis' commands out, each a line of words, and shows what came of them.
  mutating func run(_ lines: String..., at stamp: UInt64 = 0) -> [String] {
    let output = apply(
      .commands(KeyedCommands(lines.map(keyed)), spansShards: level >= .four), stamp: stamp)
    guard case .commands(let outcomes) = output else { return ["\(output)"] }
    return outcomes.map(shown)
  }

  /// The same of EXEC.
  mutating func execute(
    _ lines: String..., watching watched: [(String, UInt64?)] = [], at stamp: UInt64 = 0
  ) -> [String] {
    let transaction = Transaction(
      conditions: watched.map { KeyCondition(key: Array($0.0.utf8), revision: $0.1) },
      commands: lines.map(keyed))
    switch apply(.multiExec(transaction), stamp: stamp) {
    case .multiExec(.result(.applied(let replies))): return replies.map(shown)
    case .multiExec(.result(.failed(let error))): return [shown(.error(error.text))]
    case .multiExec(.result(.changed)): return ["changed"]
    case let output: return ["\(output)"]
    }
  }

  /// What a question is answered at `now`, past the log.
  func ask(_ lines: String..., at now: UInt64) -> [String] {
    machine.answer(KeyedCommands(lines.map(keyed)), now: now).map(shown)
  }

  /// All keys that are there at `now`, those that were not removed in time left out.
  func keys(at now: UInt64) -> [String] {
    let keys = machine.keys(matching: GlobPattern(Array("*".utf8)), now: now, bytesMax: 1 << 30)
    return (keys ?? []).map { String(decoding: $0, as: UTF8.self) }
  }

  /// Takes the machine through its own snapshot.
  mutating func restart() throws {
    machine = try Self.restore(machine, Self.sections(machine))
  }

  static func sections(_ machine: ShardGroupMachine) -> [[UInt8]] {
    var capture = machine.capture()
    var sections: [[UInt8]] = []
    while let section = capture.nextSection() { sections.append(section) }
    return sections
  }

  static func restore(_ machine: ShardGroupMachine, _ sections: [[UInt8]]) throws
    -> ShardGroupMachine
  {
    var restorer = ShardGroupMachine.Restorer(
      group: machine.group, identity: machine.identity, layout: machine.layout,
      limits: machine.limits, bugs: machine.bugs)
    for section in sections { try restorer.consume(section) }
    return try restorer.finish()
  }

  func status(_ shard: Int) -> ShardStatus { machine.shards[shard].status }

  func value(_ key: [UInt8]) -> [UInt8]? {
    if case .value(let value, _, _) = machine.read(key: key) { return value }
    return nil
  }
}

/// Does what the leader of `machine` has to do, once for each duty, by asking the other group.
func carryOutDuties(of machine: inout TestMachine, _ other: inout TestMachine, bytesMax: Int = 1) {
  for duty in machine.machine.duties() {
    switch duty {
    case .pull(let shard, let left, let group, _, let cursor) where other.machine.group == group:
      let answer = other.machine.shardChunk(
        shard, left: left, cursor: cursor, bytesMax: bytesMax, level: .newest)
      if case .chunk(let bytes) = answer {
        machine.apply(.installChunk(shard, left: left, bytes: bytes))
      }
    case .requestDeletion(let shard, let left, let group, _) where other.machine.group == group:
      switch other.machine.deletion(shard, left: left) {
      case .notReady: continue
      case .propose: other.apply(.deleteShard(shard, left: left))
      case .alreadyDone: break
      }
      machine.apply(.confirmDeleted(shard, left: left))
    case .pull, .requestDeletion: continue
    }
  }
}

/// Two groups, which adopt each configuration of their controller at once.
protocol TwoGroups {
  var controller: TestController { get set }
  var first: TestMachine { get set }
  var second: TestMachine { get set }
}

struct TestPair: TwoGroups {
  var controller = TestController(layout: layoutOfFour, groups: [one, two])
  var first: TestMachine
  var second: TestMachine

  init(limits: MachineLimits = MachineLimits()) {
    first = TestMachine(1, layout: layoutOfFour, limits: limits)
    second = TestMachine(2, layout: layoutOfFour, limits: limits)
  }
}

extension TwoGroups {
  static var one: GroupID { GroupID(1) }
  static var two: GroupID { GroupID(2) }

  @discardableResult
  mutating func adopt(_ owners: [Int: GroupID], members: [GroupID]? = nil) -> Configuration {
    let next = controller.move(owners, members: members)
    first.apply(.adopt(next))
    second.apply(.adopt(next))
    return next
  }

  /// The leader of the second group does once what it has to do.
  mutating func advanceSecond(bytesMax: Int = 1) {
    var other = first
    carryOutDuties(of: &second, &other, bytesMax: bytesMax)
    first = other
  }

  mutating func settle(rounds: Int = 10, bytesMax: Int = 1) {
    for _ in 0..<rounds {
      var other = second
      carryOutDuties(of: &first, &other, bytesMax: bytesMax)
      second = other
      advanceSecond(bytesMax: bytesMax)
    }
  }

  /// The second group gets shard 0. Gives the number of chunks that it took.
  @discardableResult
  mutating func pull() -> Int {
    var chunks = 0
    while second.status(0) == .pulling, chunks < 50 {
      advanceSecond()
      chunks += 1
    }
    return chunks
  }
}

let layoutOfFour: ShardLayout = {
  guard let layout = ShardLayout(mapping: .firstByte, shardCount: 4) else {
    fatalError("a layout of four shards")
  }
  return layout
}()

/// A command on keys, of words.
func keyed(_ line: String) -> KeyedCommand {
  let words = line.split(separator: " ").map { Array($0.utf8) }
  guard let command = KeyedCommand(words) else {
    fatalError("no command on keys: \(line)")
  }
  return command
}

/// A reply as in RESP2, without line ends.
func shown(_ reply: RESPReply) -> String {
  var writer = ReplyWriter()
  writer.write(reply)
  return String(decoding: writer.bytes, as: UTF8.self).split(separator: "\r\n")
    .joined(separator: " ")
}

func shown(_ outcome: CommandOutcome) -> String {
  if case .reply(let reply) = outcome { return shown(reply) }
  return "\(outcome)"
}

extension ShardGroupMachine {
  func reads(_ key: [UInt8], as value: [UInt8], version: UInt64) -> Bool {
    guard case .value(value, version: version, _) = read(key: key) else { return false }
    return true
  }

  /// The same of all shards, and that the next deadline is the least of those that are served.
  func checkAgreement() {
    var next = UInt64.max
    for shard in shards.indices {
      shards[shard].keys.checkAgreement()
      guard canServe(ShardID(shard)) else { continue }
      next = min(next, shards[shard].keys.firstDeadline, shards[shard].keys.fields.first)
    }
    invariant(nextDeadline == next, "the next deadline is \(next) and not \(nextDeadline)")
  }
}
