import KVBasics
import KVEtcdMessages
import KVLinks
import KVPorts
import KVShardCommands
import ShardKV
import Testing

@testable import KVEtcdService
@testable import KVNodeFixtures
@testable import KVShardService

struct HeldReadsTests {
  private struct Leader {
    var group: Group
    var held = HeldReads()

    /// Each key gets a revision of its own. Returns the clients that this wakes.
    mutating func put(_ keys: String..., historyMax: Int = 1 << 20) throws -> [UInt64] {
      let puts: [NamespaceOperation] = keys.map { key in
        var operation = RequestOp()
        operation.put = PutRequest()
        operation.put?.key = Array(key.utf8)
        return .keys(operation)
      }
      group.apply(
        ShardCommand.encode(
          .namespace(NamespaceRequest(.standard, puts), historyMax: historyMax), rules: .newest))
      let namespace = try #require(group.machine.namespace(.standard))
      return held.takeChanged(in: namespace).map(\.requester.request)
    }

    mutating func hold(_ client: UInt64, _ key: String, _ end: String = "", from start: Int64)
      throws -> Bool
    {
      var history = HistoryRequest()
      (history.key, history.rangeEnd) = (Array(key.utf8), Array(end.utf8))
      (history.start, history.waits) = (start, true)
      let requester = Requester(.native, ConnectionID(PortKind(rawValue: 2), 1), request: client)
      let namespace = try #require(group.machine.namespace(.standard))
      return held.hold(
        NamespaceRequest(.standard, [.changes(history)]), of: requester, namespace, now: 0)
    }
  }

  @Test func aChangeWakesOnlyTheReadsOfItsKey() throws {
    var leader = Leader(group: try Group())
    let held = try [
      leader.hold(1, "a", from: 2), leader.hold(2, "b", "d", from: 2),
      leader.hold(3, "\0", "\0", from: 2), leader.hold(4, "e", from: 2),
    ]
    #expect(held == [true, true, true, true])
    let woken = try [leader.put("x"), leader.put("d", "c", "y"), leader.put("a")]
    #expect(woken == [[3], [2], [1]])
    guard case .changes(let rest)? = leader.held.takeDue(at: .max).first?.request.operations[0]
    else { throw EtcdError.keyNotFound }
    #expect(rest.start == 7)
  }

  @Test func aLateReadIsHeldOnlyIfItHasMissedNothing() throws {
    var leader = Leader(group: try Group())
    _ = try leader.put("a", "b")
    let held = try [-1, 2, 3, 4, 5].map { try leader.hold(1, "a", from: $0) }
    #expect(held == [false, false, true, true, false])
  }

  @Test func aReadIsWokenIfItsEventMayBeCompacted() throws {
    var leader = Leader(group: try Group())
    let isHeld = try leader.hold(1, "a", from: 2)
    let woken = try leader.put("a", "x", "y", "z", historyMax: 1)
    #expect(isHeld && woken == [1])
  }
}
