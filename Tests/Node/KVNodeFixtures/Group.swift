import KVBasics
import KVClerk
import KVJournal
import KVLinks
import KVPorts
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests
import ShardKV
import Testing

let second = 1_000 * nanosecondsPerMillisecond

func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }

func command(_ line: String) throws -> KeyedCommand {
  try #require(KeyedCommand(line.split(separator: " ").map { Array($0.utf8) }))
}

func request(_ lines: String...) throws -> StoreRequest {
  .commands(KeyedCommands(try lines.map(command)))
}

func client(_ number: UInt64, _ origin: Requester.Origin = .redis) -> Requester {
  Requester(origin, ConnectionID(PortKind(rawValue: 2), number), request: 1)
}

/// What a part sees of group 1: its state and a clerk, without a node. Keys that begin with a or c
/// are in shards of the last group, those with b or d in shards of group 1.
struct Group {
  let identity: ReplicaIdentity
  let configuration: Configuration
  var machine: ShardGroupMachine
  var clerk = Clerk(
    settings: ClerkSettings(), controllers: ["c:1"], cluster: nil, portKind: PortKind(rawValue: 4),
    seed: 1)
  var now = Moment(monotonic: second, wall: 1_700_000_000_000)
  private var index: UInt64 = 0

  static func record(_ group: UInt32) -> GroupRecord {
    GroupRecord(
      identity: GroupIdentity(rawValue: UInt64(group)), membershipIndex: 1,
      replicas: [ReplicaAddress(id: ReplicaID(rawValue: UInt64(group)), peer: "g:\(group)")])
  }

  init(groups: UInt32 = 1, isAdopted: Bool = true) throws {
    let layout = try #require(ShardLayout(mapping: .firstByte, shardCount: 2))
    let own = Self.record(1)
    identity = ReplicaIdentity(
      cluster: ClusterID(rawValue: 1), group: GroupID(1), groupIdentity: own.identity,
      replica: ReplicaID(rawValue: 1), members: own.replicas, layout: layout)
    configuration = Configuration(
      number: ConfigNumber(1), layout: layout,
      shards: [1, groups].map { ShardAssignment(owner: GroupID($0), since: ConfigNumber(1)) },
      groups: Dictionary(uniqueKeysWithValues: (1...groups).map { (GroupID($0), Self.record($0)) }),
      departed: [:])
    machine = ShardGroupMachine(group: GroupID(1), identity: own.identity, layout: layout)
    if isAdopted { apply(ShardCommand.encode(.adopt(configuration))) }
  }

  @discardableResult
  mutating func apply(_ payload: [UInt8]) -> Output {
    index += 1
    defer { machine.rules = .newest }
    return machine.apply(index: index, stamp: now.wall, payload: payload)
  }

  mutating func run(_ line: String) throws { apply(try request(line).entry(.newest)) }

  var leader: ReplicaState {
    var state = ReplicaState(now: now)
    (state.isLeader, state.level, state.applied) = (true, .newest, index)
    return state
  }

  /// Lets all operations of the clerk fail, and returns them with their owners' tags.
  mutating func operations() -> [(id: OperationID, outcome: ClerkOutcome, tag: UInt8)] {
    now.monotonic += 100 * second
    return clerk.turn(now, []).finished.map { ($0.0, $0.1, $0.tag) }
  }
}
