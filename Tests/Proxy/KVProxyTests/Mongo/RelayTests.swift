import KVBalancing
import KVLinks
import KVProxy
import Testing

@testable import KVMongoProxy

struct RelayTests {
  private var stage = MongoStage()
  private let question = Wire.message(Wire.string("find", "things"))
  private let answer = Wire.message(Wire.one("ok"))

  @Test mutating func bytesPassAsTheyAreBothWays() {
    let id = stage.connect()
    #expect(stage.opened.isEmpty, "who says nothing needs no backend")
    stage.send(Wire.hello(), on: id, pieces: 7)
    let backend = stage.letIn()
    #expect(stage.take(backend) == Wire.hello())
    stage.tell(.link(.received(backend, Wire.well)))
    #expect(stage.take(id) == Wire.well)
    stage.send([1, 2, 3], on: id)
    #expect(stage.take(backend) == [1, 2, 3])
  }

  @Test mutating func whatCannotBeReadPassesToo() {
    let hello: [UInt8] = [0x16, 0x03, 0x01, 0x02, 0x00, 0x01, 0, 1, 0xFC, 3, 3, 1, 2, 3, 4, 5, 6]
    let client = stage.join(hello)
    #expect(stage.take(client.backend) == hello)
  }

  @Test mutating func whatAClientSendsEarlyIsNeitherLostNorWithoutLimit() {
    let id = stage.connect()
    stage.send(Wire.hello(), on: id)
    stage.send([UInt8](repeating: 7, count: 65_536), on: id)
    #expect(stage.paused == [id])
    let backend = stage.letIn()
    #expect(stage.paused.isEmpty)
    #expect(stage.take(backend).count == Wire.hello().count + 65_536)
  }

  @Test mutating func whoDoesNotReadHoldsUpTheOther() {
    let client = stage.join()
    stage.tell(.link(.congested(client.id, true)))
    #expect(stage.paused == [client.backend])
    stage.tell(.link(.congested(client.id, false)), .link(.congested(client.backend, true)))
    #expect(stage.paused == [client.id])
    stage.tell(.link(.congested(client.backend, false)))
    #expect(stage.paused.isEmpty)
  }

  @Test mutating func aHalfClosedClientGetsItsAnswer() {
    let client = stage.join()
    stage.tell(.link(.finished(client.id)))
    #expect(stage.finished == [client.backend] && stage.closed.isEmpty)
    stage.tell(.link(.received(client.backend, answer)), .link(.finished(client.backend)))
    #expect(stage.take(client.id) == answer)
    #expect(stage.closed.contains(client.id) && stage.closed.contains(client.backend))
  }

  @Test mutating func aBackendThatEndsTakesItsClientsWithIt() {
    let clients = [stage.join(), stage.join()]
    let other = stage.join(from: "192.0.2.1:6000", Wire.hello(isLoadBalanced: true))
    #expect(other.address != clients[0].address)
    for client in clients { stage.tell(.link(.closed(client.backend, reason: "reset"))) }
    #expect(clients.allSatisfy { stage.closed.contains($0.id) })
    #expect(!stage.closed.contains(other.id))
  }

  /// Something may listen for a backend that is not there.
  @Test mutating func whoEndsWithoutAnAnswerRests() {
    let nonsense = stage.join([UInt8](repeating: 9, count: 20))
    stage.tell(.link(.finished(nonsense.backend)))
    #expect(stage.orders.allSatisfy { $0 != .failed(nonsense.address) })
    let client = stage.join()
    stage.tell(.link(.finished(client.backend)))
    #expect(stage.closed.contains(client.id))
    #expect(stage.orders.contains(.failed(client.address)))
    #expect(stage.join().address != client.address)
  }

  @Test mutating func whoRefusesIsTriedAgainAndThenAnother() {
    let id = stage.connect()
    stage.send(Wire.hello(), on: id)
    let first = stage.opened[0].address
    for _ in 0..<4 {
      stage.refuse()
      stage.wait(milliseconds: 10)
    }
    #expect(stage.opened.map(\.address).prefix(4).allSatisfy { $0 == first })
    #expect(stage.opened.count == 5 && stage.opened[4].address != first)
    #expect(stage.orders == [.failed(first)])
    #expect(stage.take(stage.letIn()) == Wire.hello())
    #expect(stage.closed.filter { $0 == id }.isEmpty)
  }

  @Test mutating func whoIsSilentIsNotTriedAgain() {
    stage.send(Wire.hello(), on: stage.connect())
    stage.wait(milliseconds: 4_999)
    #expect(stage.opened.count == 1)
    stage.wait(milliseconds: 1)
    #expect(stage.opened.count == 2 && stage.opened[0].address != stage.opened[1].address)
  }

  @Test mutating func withoutABackendTheClientIsClosed() {
    stage.tell(
      .order(.healthy(MongoStage.first, false)), .order(.healthy(MongoStage.second, false)))
    let id = stage.connect()
    stage.send(Wire.hello(), on: id)
    #expect(stage.closed == [id])
    #expect(stage.records.map(\.problem) == ["noBackend"])
    stage.tell(.report)
    #expect(stage.report?.refusals == [503: 1])
  }

  @Test mutating func whoSaysNothingIsClosed() {
    let id = stage.connect()
    stage.send([1, 2, 3], on: id)
    stage.wait(milliseconds: 59_999)
    #expect(stage.closed.isEmpty)
    stage.wait(milliseconds: 1)
    #expect(stage.closed == [id])
  }

  @Test mutating func connectionsOfOneAddressHaveALimit() {
    stage = MongoStage { $0.connectionsPerAddressMax = 1 }
    let first = stage.join()
    let second = stage.connect()
    #expect(stage.closed == [second])
    stage.tell(.link(.closed(first.id, reason: "")))
    #expect(!stage.closed.contains(stage.connect()))
  }

  @Test mutating func anIDIsOnlyForWhoAsksForIt() {
    let plain = stage.join()
    stage.tell(.link(.received(plain.backend, Wire.well)))
    #expect(stage.take(plain.id) == Wire.well)
    let balanced = stage.join(Wire.hello(isLoadBalanced: true))
    stage.tell(.link(.received(balanced.backend, Wire.well)))
    #expect(stage.take(balanced.id).count == Wire.well.count + 23)
    stage.tell(.link(.received(balanced.backend, Wire.well)))
    #expect(stage.take(balanced.id) == Wire.well, "only the first answer is changed")
  }

  @Test(arguments: [
    ("192.0.2.1:5000", "PROXY TCP4 192.0.2.1 10.9.9.9 5000 27018\r\n"),
    ("[::ffff:192.0.2.1]:5000", "PROXY TCP4 192.0.2.1 10.9.9.9 5000 27018\r\n"),
    (
      "[2001:db8::1]:5000",
      "PROXY TCP6 2001:0db8:0000:0000:0000:0000:0000:0001 0000:0000:0000:0000:0000:0000:0000:0000 "
        + "5000 27018\r\n"
    ),
    ("unknown:0", "PROXY UNKNOWN\r\n"),
  ])
  mutating func backendsCanBeToldOfClients(_ address: String, _ line: String) {
    stage = MongoStage {
      $0.proxyHeader = .v1
      $0.entrances = [BackendAddress("10.9.9.9:27018")]
    }
    let client = stage.join(from: address)
    #expect(stage.take(client.backend) == Array(line.utf8) + Wire.hello())
  }

  @Test func theHeaderHasABinaryForm() {
    let bytes = ProxyHeader.bytes(
      .v2, from: BackendAddress("192.0.2.1:5000"), to: BackendAddress("10.9.9.9:27018"))
    let signature: [UInt8] = [0x0D, 0x0A, 0x0D, 0x0A, 0, 0x0D, 0x0A, 0x51, 0x55, 0x49, 0x54, 0x0A]
    #expect(
      bytes == signature + [
        0x21, 0x11, 0, 12, 192, 0, 2, 1, 10, 9, 9, 9, 0x13, 0x88, 0x69, 0x8A,
      ])
    #expect(ProxyHeader.ofOwnConnection(.v2) == signature + [0x20, 0, 0, 0])
  }

  @Test mutating func theEndWaitsForWhatIsUnderWay() {
    let (quiet, busy) = (stage.join(), stage.join())
    for client in [quiet, busy] { stage.tell(.link(.received(client.backend, Wire.well))) }
    stage.send(question, on: busy.id)
    stage.tell(.drain)
    stage.wait(milliseconds: 60_000)
    #expect(stage.closed.contains(quiet.id) && !stage.closed.contains(busy.id))
    #expect(!stage.isDrained)
    stage.tell(.link(.received(busy.backend, answer)))
    stage.wait(milliseconds: 5_000)
    #expect(stage.closed.contains(busy.id) && stage.isDrained)
  }

  @Test mutating func whatPassedIsCounted() throws {
    let client = stage.join()
    stage.tell(.link(.received(client.backend, Wire.well)), .report)
    let report = try #require(stage.report)
    let counts = try #require(
      report.backends.first { $0.peer.address == client.address }?.counts)
    #expect((report.clients, report.requests) == (1, 1))
    #expect((counts.connections, counts.connectionsOpened) == (1, 1))
    #expect(counts.sentBytes == UInt64(Wire.hello().count))
    #expect(counts.receivedBytes == UInt64(Wire.well.count))
    stage.wait(milliseconds: 1_000)
    stage.tell(.link(.closed(client.id, reason: "")), .report)
    #expect(stage.report?.backends.map(\.counts.connections) == [0, 0])
    let record = try #require(stage.records.first)
    #expect((record.backend, record.attempts, record.took) == (client.address, 1, 1_000_000_000))
    #expect(record.json(time: "now").text.contains("method") == false)
  }
}
