import KVBalancing
import KVLinks
import KVProxy
import Testing

@testable import KVMongoProxy

struct AffinityTests {
  /// So many that each backend has some.
  private static let addresses = (1...40).map { "192.0.2.\($0):5000" }

  private var stage = MongoStage()

  @Test mutating func allConnectionsOfAnAddressGoToOneBackend() {
    stage = MongoStage([MongoStage.first, MongoStage.second, MongoStage.third])
    var seen: Set<BackendAddress> = []
    for address in Self.addresses {
      let there = stage.join(from: address).address
      seen.insert(there)
      for _ in 0..<3 { #expect(stage.join(from: address).address == there) }
    }
    #expect(seen.count == 3)
  }

  @Test func soTheyDoAtAnotherWorker() {
    var (one, other) = (MongoStage(), MongoStage())
    for address in Self.addresses {
      #expect(one.join(from: address).address == other.join(from: address).address)
    }
  }

  @Test mutating func applicationsCanBeToldApart() {
    stage = MongoStage { $0.tellsApplicationsApart = true }
    var seen: Set<BackendAddress> = []
    for number in 0..<20 {
      let hello = Wire.hello(application: "app\(number)")
      let there = stage.join(hello).address
      seen.insert(there)
      #expect(stage.join(hello).address == there)
    }
    #expect(seen.count == 2)
  }

  @Test(arguments: [true, false])
  mutating func whoNeedsNoAffinityGoesWhereFewestAre(_ isLoadBalanced: Bool) {
    stage = MongoStage { $0.hasAffinity = isLoadBalanced }
    let hello = Wire.hello(isLoadBalanced: isLoadBalanced)
    let all = (0..<10).map { _ in stage.join(hello).address }
    #expect(all.filter { $0 == MongoStage.first }.count == 5)
  }

  /// A client that had to leave a backend does not go back when that is well again, for then it
  /// would have connections to both.
  @Test mutating func whoMovedStaysWhereItIs() {
    let client = stage.join()
    stage.tell(.order(.healthy(client.address, false)))
    #expect(stage.closed.contains(client.id), "who waits there may wait for ever")
    let next = stage.join()
    #expect(next.address != client.address)
    stage.tell(.order(.healthy(client.address, true)))
    #expect(stage.join().address == next.address)
  }

  @Test mutating func aSessionEndsSomeTimeAfterItsLastConnection() {
    let home = stage.join()
    stage.tell(.order(.healthy(home.address, false)))
    let (first, second) = (stage.join(), stage.join())
    stage.tell(.order(.healthy(home.address, true)), .link(.closed(first.id, reason: "")))
    stage.wait(milliseconds: 7_200_000)
    let third = stage.join()
    #expect(third.address == first.address, "there is still another")
    stage.tell(.link(.closed(second.id, reason: "")), .link(.closed(third.id, reason: "")))
    stage.wait(milliseconds: 3_599_999)
    let fourth = stage.join()
    #expect(fourth.address == first.address)
    stage.tell(.link(.closed(fourth.id, reason: "")))
    stage.wait(milliseconds: 3_600_000)
    #expect(stage.join().address == home.address)
  }

  @Test mutating func whoHasConnectionsToADrainedBackendGetsMore() {
    let client = stage.join()
    stage.tell(.order(.enabled(client.address, false)))
    #expect(stage.join().address == client.address)
    let others = Self.addresses.dropFirst().map { stage.join(from: $0).address }
    #expect(!others.contains(client.address))
  }

  @Test mutating func soItDoesFromOneThatIsNoLongerSet() {
    let client = stage.join()
    let rest = [MongoStage.first, MongoStage.second].filter { $0 != client.address }
    stage.tell(.settings(MongoStage.settings(rest)))
    let more = stage.join()
    #expect(more.address == client.address)
    for id in [client.id, more.id] { stage.tell(.link(.closed(id, reason: ""))) }
    #expect(stage.join().address == rest[0])
  }

  /// What one worker decides the others follow, whose connections to the backend before end.
  @Test func workersAgree() throws {
    var (one, other) = (MongoStage(), MongoStage())
    let (here, there) = (one.join(), other.join())
    pass(one.takeOrders(), to: &other)
    pass(other.takeOrders(), to: &one)
    #expect(here.address == there.address)

    // Refused here alone.
    one.send(Wire.hello(), on: one.connect())
    for _ in 0..<4 {
      one.refuse()
      one.wait(milliseconds: 10)
    }
    _ = one.letIn()
    let moved = try #require(one.opened.last?.address)
    #expect(moved != here.address && one.closed.contains(here.id))
    pass(one.takeOrders().filter { $0 != .failed(here.address) }, to: &other)
    #expect(other.closed.contains(there.id))
    #expect(other.join().address == moved)
  }

  /// Both decide at once, and each hears of the other afterwards.
  @Test func workersThatDisagreeComeToOneDecision() {
    var (one, other) = (MongoStage(), MongoStage())
    one.tell(.order(.enabled(MongoStage.first, false)))
    other.tell(.order(.enabled(MongoStage.second, false)))
    let (here, there) = (one.join(), other.join())
    #expect(here.address != there.address)
    one.tell(.order(.enabled(MongoStage.first, true)))
    other.tell(.order(.enabled(MongoStage.second, true)))
    let (news, others) = (one.takeOrders(), other.takeOrders())
    pass(news, to: &other)
    pass(others, to: &one)
    #expect(one.closed.contains(here.id) != other.closed.contains(there.id), "one of them ends")
    #expect(one.join().address == other.join().address)
  }

  /// While it is connected another of its connections had to go elsewhere.
  @Test mutating func aConnectionFollowsOneThatWasQuicker() {
    let slow = stage.connect()
    stage.send(Wire.hello(), on: slow)
    let opened = stage.opened[0]
    let session = ClientSession(
      client: "192.0.2.1",
      backend: opened.address == MongoStage.first ? MongoStage.second : MongoStage.first,
      version: 1)
    stage.tell(.order(.joined(session)))
    stage.tell(.link(.connected(opened.id)))
    #expect(stage.closed == [opened.id] && stage.take(opened.id).isEmpty)
    #expect(stage.opened.last?.address == session.backend)
    #expect(stage.take(stage.letIn()) == Wire.hello())
  }

  private func pass(_ orders: [BackendOrder], to stage: inout MongoStage) {
    for order in orders { stage.tell(.order(order)) }
  }
}
