import KVBasics
import KVRaftMessages
import KVServices
import KVSessions
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVWire
import Raft
import ShardKV
import Testing

@testable import KVNodeFixtures
@testable import KVShardService

/// The service of a shard group as a whole, without a node.
struct ServiceTests {
  private let group: Group
  private var service: ShardGroupService

  init() throws {
    group = try Group(groups: 2)
    service = ShardGroupService(identity: group.identity, settings: NodeSettings())
    service.machine = group.machine
  }

  private mutating func apply(_ step: CommandParts.Step, at index: UInt64) -> Applied {
    let entry = Entry(
      id: EntryID(index: LogIndex(rawValue: index), term: .zero), kind: .command,
      stamp: group.now.wall, payload: ShardCommand.encode(.parts(step), rules: .newest))
    return service.apply(entry, for: nil, [])
  }

  @Test mutating func sharedWritesInPartsAreAnsweredIfAnotherGroupHasAKey() {
    _ = service.handle(.levelChanged(.newest))
    let session = SessionID(issued: group.now.wall, nonce: 1)
    let writes = [("b", UInt64(1)), ("a", 2)].map { key, sequence in
      NativeWrite(
        WriteID(session: session, sequence: sequence, firstUnanswered: 1), key: bytes(key),
        .append(value: [1]))
    }
    let whole = ShardCommand.encode(.writes(writes), rules: .newest)
    _ = apply(.add(.clients, offset: 0, whole[...]), at: 2)
    let applied = apply(.finish(.clients, count: whole.count), at: 3)
    let replies: [Reply.Body] = if case .replies(let replies) = applied { replies } else { [] }
    #expect(replies == [.written(.written(version: 1)), .refused(.wrongGroup(ConfigNumber(1)))])
  }

  @Test mutating func anAppendToAListNamesThatCause() throws {
    let id = WriteID(
      session: SessionID(issued: group.now.wall, nonce: 1), sequence: 1, firstUnanswered: 1)
    let append = ShardCommand.encode(.write(id, key: bytes("b"), .append(value: [1])))
    let replies = [try request("RPUSH b x").entry(.newest), append].enumerated().map {
      place, payload in
      let entry = Entry(
        id: EntryID(index: LogIndex(rawValue: UInt64(place + 2)), term: .zero), kind: .command,
        stamp: group.now.wall, payload: payload)
      return service.apply(entry, for: nil, [])
    }
    #expect("\(replies[1])".contains("an append has found no string"))
  }

  /// Otherwise another group keeps the locks of a leader whose upgrade was lost.
  @Test mutating func aGroupBelowLevelFiveSaysWhatBecameOfATransaction() {
    _ = service.handle(.levelChanged(.four))
    let id = TransactionID(coordinator: GroupID(1), number: 7)
    let context = AdmissionContext(mayWait: true, refusesWrites: false, refusesGrowth: false)
    var random = SeededGenerator(seed: 1)
    let messages = [TransactionMessage.outcome(id, for: GroupID(2)), .resolve(id, serial: 0, [])]
    let areTaken = messages.map { message in
      let request = ServiceRequest.peer(.transaction(message), ShardID(0), bytes: 1)
      let admission = service.admit(request, of: client(1, .native), context, &random)
      return if case .taken = admission { true } else { false }
    }
    #expect(areTaken == [true, false])
  }
}
