import KVBalancing
import KVProxy
import Testing

@testable import KVHTTPProxy

/// Backends that are set by name.
struct BackendNameTests {
  @Test func othersAreAskedUntilANameResolves() {
    var stage = HTTPStage("web.test:80", "10.0.0.1:80")
    for _ in 0..<4 { _ = stage.ask(HTTPStage.get) }
    #expect(stage.opened.map(\.address.text) == Array(repeating: "10.0.0.1:80", count: 4))
    stage.tell(.report)
    #expect(stage.report?.backends.map(\.isResolved) == [true, false])
    #expect(stage.report?.backends.map(\.isAvailable) == [true, false])
    stage.resolve("web.test")
    for _ in 0..<4 { _ = stage.ask(HTTPStage.get) }
    #expect(stage.opened.suffix(4).count { $0.address.text == "web.test:80" } == 2)
  }

  @Test func aNameThatDoesNotResolveIsBetterThanNobody() {
    var stage = HTTPStage("web.test:80")
    _ = stage.ask(HTTPStage.get)
    #expect(stage.opened.map(\.address.text) == ["web.test:80"])
  }

  @Test func connectionsToAnAddressThatItNoLongerHasGetNoNewRequests() {
    var stage = HTTPStage("web.test:80")
    stage.resolve("web.test")
    let (idle, busy) = (stage.ask(HTTPStage.get), stage.connect())
    let first = stage.accept().id
    stage.send(HTTPStage.get, on: busy)
    let second = stage.accept().id
    stage.send(HTTPStage.ok, on: first)
    stage.resolve("web.test", outdated: [first, second])
    #expect(stage.hasEnded(first) && !stage.hasEnded(second))
    stage.send(HTTPStage.ok, on: second)
    #expect(stage.text(on: busy) == HTTPStage.ok)
    #expect(stage.hasEnded(second) && !stage.hasEnded(busy))
    stage.send(HTTPStage.get, on: idle)
    #expect(stage.opened.count == 3)
  }
}
