import KVBasics
import KVClerk
import KVJournal
import KVShardMap
import KVShardService
import KVWire
import Raft
import Testing

@testable import KVNode
@testable import KVNodeFixtures
@testable import KVReplicaRecovery

/// Whether a replica that was put back from a copy may go on alone.
struct CopyCheckTests {
  private let identity = GroupIdentity(rawValue: 2)
  private static let refused = ClerkError(
    code: .invalid, message: "old copies", endpoint: nil, attempts: 1, mayHaveBeenApplied: false)

  private func answer(
    _ replicas: [UInt64], membership: UInt64, group: GroupID = GroupID(4)
  ) throws -> ClerkOutcome {
    let layout = try #require(ShardLayout(mapping: .slots, shardCount: 4))
    var configuration = Configuration(layout: layout)
    configuration.groups[group] = GroupRecord(
      identity: identity, membershipIndex: membership,
      replicas: replicas.map { ReplicaAddress(id: ReplicaID(rawValue: $0), peer: "h:\($0)") })
    return .reply(.configuration(configuration, controllers: []))
  }

  private func verdict(_ outcome: ClerkOutcome) throws -> (CopyCheck.Verdict, String?) {
    var node = try LoneNode<ShardGroupService>(group: 4)
    node.pass(milliseconds: 2_000)
    var check = CopyCheck()
    let verdict = check.judge(outcome, node.node.status(), identity)
    return (verdict, check.obstacle)
  }

  @Test func theMembershipOfTheCopyIsTheGroupsStill() throws {
    for (replicas, membership) in [([3], 1), ([3], 100), ([7, 8], 0)] as [([UInt64], UInt64)] {
      guard case (.current, nil) = try verdict(answer(replicas, membership: membership)) else {
        Issue.record("\(replicas) at \(membership)")
        return
      }
    }
  }

  @Test func aGroupThatHasGrownIsWaitedFor() throws {
    let (verdict, obstacle) = try verdict(answer([3, 7, 8], membership: 100))
    guard case .changed = verdict else { throw Unexpected(verdict: verdict) }
    #expect(obstacle?.contains("--accept-copy") == true)
  }

  @Test func aGroupThatReplacedItSendsItAway() throws {
    let (verdict, _) = try verdict(answer([7, 8], membership: 100))
    guard case .replaced(let reason) = verdict else { throw Unexpected(verdict: verdict) }
    #expect(reason.contains("group 4 now consists of h:7, h:8"))
  }

  /// A group that has left, or never joined, is asked for by its registration.
  @Test func controllersKnowGroupsWithoutShards() throws {
    guard case (.unlisted, nil) = try verdict(answer([], membership: 0, group: GroupID(5))),
      case (.current, nil) = try verdict(.reply(.done(.zero))),
      case (.replaced("old copies"), nil) = try verdict(
        .failed(Self.refused))
    else {
      Issue.record("another verdict")
      return
    }
  }

  @Test func withoutControllersItWaits() throws {
    let (verdict, obstacle) = try verdict(.reply(.refused(.noLeader)))
    guard case .unknown = verdict else { throw Unexpected(verdict: verdict) }
    #expect(obstacle?.contains("no controller has answered") == true)
  }

  private struct Unexpected: Error { var verdict: CopyCheck.Verdict }
}
