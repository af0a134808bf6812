import KVBalancing
import KVHTTPProxy
import KVLinks
import KVProxy
import Testing

/// Requests that go to another backend after a status.
struct RetryTests {
  private static let busy = "HTTP/1.1 503 Busy\r\nDate: x\r\nContent-Length: 4\r\n\r\nbusy"

  private func makeStage(backends: Int, failsOn: [Int] = []) -> HTTPStage {
    HTTPStage { settings in
      settings.pools[0].balance = .roundRobin
      settings.pools[0].backends = (1...backends).map { Backend("10.0.0.\($0):80") }
      settings.pools[0].retriesOn = [502, 503]
      settings.pools[0].failsOn = failsOn
    }
  }

  @Test(arguments: [
    ("GET", 503, true), ("HEAD", 502, true), ("GET", 500, false), ("POST", 503, false),
    ("PUT", 503, false), ("DELETE", 503, false),
  ])
  func onlyGetAndHeadAreRepeatedAfterTheNamedStatuses(method: String, status: Int, repeats: Bool) {
    var stage = makeStage(backends: 2)
    let client = stage.ask("\(method) / HTTP/1.1\r\nHost: a\r\n\r\n")
    let first = stage.accept()
    stage.send("HTTP/1.1 \(status) x\r\nContent-Length: 0\r\n\r\n", on: first.id)
    if repeats {
      let second = stage.accept()
      #expect(second.request == first.request)
      stage.send("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n", on: second.id)
    }
    #expect(Set(stage.opened.map(\.address)).count == (repeats ? 2 : 1))
    #expect(stage.text(on: client).hasPrefix("HTTP/1.1 \(repeats ? 200 : status) "))
    #expect(!stage.hasEnded(first.id), "its response was complete")
    stage.tell(.report)
    #expect(stage.report?.backends[0].counts.retries == (repeats ? [.status: 1] : [:]))
    #expect(stage.report?.backends[0].counts.responses == [status: 1])
    #expect(
      stage.report?.backends.allSatisfy { !$0.peer.isFailed && $0.peer.inFlight == 0 } == true)
  }

  @Test(arguments: [1, 2, 5])
  func theClientGetsTheLastOfAtMostThreeResponses(backends: Int) {
    var stage = makeStage(backends: backends, failsOn: [503])
    let client = stage.ask(HTTPStage.get)
    for _ in 0..<min(3, backends) { stage.send(Self.busy, on: stage.accept().id) }
    #expect(stage.text(on: client) == Self.busy)
    #expect(stage.takeOrders().count == min(1, backends - 1), "only the first is suspended")
  }

  @Test func theRestOfADroppedResponseReachesNobody() {
    var stage = makeStage(backends: 2)
    let client = stage.ask(HTTPStage.get)
    let first = stage.accept().id
    stage.send(Self.busy, on: first, pieces: 1)
    #expect(stage.aborted == [first])
    stage.send(HTTPStage.ok, on: stage.accept().id)
    #expect(stage.text(on: client) == HTTPStage.ok)
    #expect(stage.records.map(\.detail) == ["it answered 503"])
  }

  @Test(arguments: [true, false])
  func aSuspendedBackendOrALateResponseMeansNoRetry(isLate: Bool) {
    var stage = makeStage(backends: 2)
    let client = stage.ask(HTTPStage.get)
    let backend = stage.accept().id
    if isLate {
      stage.wait(milliseconds: 10_000)
    } else {
      stage.tell(.order(.failed(BackendAddress("10.0.0.2:80"))))
    }
    stage.send(Self.busy, on: backend)
    #expect(stage.text(on: client) == Self.busy)
  }
}
