import KVBasics
import KVClerk
import KVMigration
import KVNode
import KVRaftMessages
import KVServices
import KVShardMap
import KVShardService
import KVWire
import Raft
import ShardKV
import Testing

@testable import KVNodeFixtures

/// What a shard group's leader asks of the controller and of other groups.
struct BackgroundRequestTests {
  private static let layout = ShardLayout(mapping: .slots, shardCount: 4)
  private let own = GroupID(4)
  private let source = GroupID(5)
  private let next = GroupID(6)

  private func records(_ groups: GroupID...) -> [GroupID: GroupRecord] {
    var records: [GroupID: GroupRecord] = [:]
    for group in groups {
      // Group 4 is the one of ``LoneNode/identity(group:others:)``.
      let identity = GroupIdentity(rawValue: group == own ? 2 : UInt64(group.rawValue))
      records[group] = GroupRecord(
        identity: identity, membershipIndex: 1,
        replicas: [LoneNode<ShardGroupService>.address(UInt64(group.rawValue))])
    }
    return records
  }

  /// The source has left, and its replicas may all be others by now. While its shard is awaited the
  /// next configuration, in which the shard moves on, cannot be adopted; and it does not name the
  /// source any more. So both are asked for in turn.
  @Test func addressesOfASourceAreInTheConfigurationInForce() throws {
    let layout = try #require(Self.layout)
    func configuration(
      _ number: UInt64, _ shard: ShardAssignment, _ groups: [GroupID: GroupRecord],
      departed: [GroupID: GroupRecord] = [:]
    ) -> Configuration {
      Configuration(
        number: ConfigNumber(number), layout: layout, shards: Array(repeating: shard, count: 4),
        groups: groups, departed: departed)
    }
    let atSource = ShardAssignment(owner: source, since: ConfigNumber(1))
    let arriving = atSource.handedOver(to: own, in: ConfigNumber(2))
    let configurations = [
      configuration(1, atSource, records(own, source)),
      configuration(2, arriving, records(own, next), departed: records(source)),
      configuration(
        3, arriving.handedOver(to: next, in: ConfigNumber(3)), records(own, next)),
    ]
    let identity = try #require(LoneNode<ShardGroupService>.identity(group: 4, others: []))
    var service = ShardGroupService(identity: identity, settings: NodeSettings())
    var now = Moment(monotonic: 1_000_000_000, wall: 1_700_000_000_000)
    var asked: [UInt64] = []
    for _ in 0..<6 {
      now.monotonic += 1_000 * nanosecondsPerMillisecond
      let context = LeaderContext(now: now, term: Term(1), record: nil)
      let request = try #require(
        service.backgroundRequests(context).first { $0.key == .configuration })
      let wanted: ConfigNumber? =
        switch request.operation {
        case .query(let number), .report(let number, _): number
        default: nil
        }
      guard let number = wanted else { break }
      asked.append(number.rawValue)
      let answer = configurations[Int(number.rawValue) - 1]
      let payloads = service.finished(
        request, .reply(.configuration(answer, controllers: [])), now: now.monotonic,
        clock: 0)
      for payload in payloads {
        let id = EntryID(index: LogIndex(UInt64(asked.count)), term: Term(1))
        _ = service.apply(
          Entry(id: id, kind: .command, stamp: now.wall, payload: payload), for: nil, [])
      }
    }
    #expect(asked == [1, 2, 3, 2, 3, 2])
    #expect(service.machine.configuration.number == ConfigNumber(2))
  }
}
