import Balancing
import HTTPProxy
import Proxy
import Testing

struct StickyCookieTests {
  private func makeStage(isSecure: Bool = false) -> HTTPStage {
    HTTPStage("10.0.0.1:80", "10.0.0.2:80", "10.0.0.3:80") { settings in
      settings.pools[0].stickyCookie = "at"
      settings.forwarding.clientsUseTLS = isSecure
    }
  }

  /// The backend that answers a request with these cookies, and the cookies that the client gets.
  private func visit(
    _ stage: inout HTTPStage, _ cookies: String
  ) -> (backend: BackendAddress?, set: [String]) {
    let client = stage.ask("GET / HTTP/1.1\r\nHost: a\r\nCookie: \(cookies)\r\n\r\n")
    let answer = "HTTP/1.1 204 x\r\nConnection: close\r\nSet-Cookie: own=1\r\n\r\n"
    stage.send(answer, on: stage.accept().id)
    let set = stage.text(on: client).matches(of: /Set-Cookie: (.*)/).map { String($0.1) }
    return (stage.records.last?.backend, set)
  }

  private func pair(_ field: String?) -> String { String(field?.prefix { $0 != ";" } ?? "") }

  @Test func aClientStaysAtItsBackendInEveryWorker() {
    var (stage, other) = (makeStage(), makeStage())
    let visits = (0..<3).map { _ in visit(&stage, "a=1") }
    #expect(Set(visits.map(\.backend)).count == 3)
    for first in visits {
      #expect(first.set.count == 2 && first.set[1].hasSuffix("; Path=/; HttpOnly"))
      for _ in 0..<3 {
        let next = visit(&other, "a=1; \(pair(first.set.last))")
        #expect(next.backend == first.backend && next.set == ["own=1"])
      }
    }
  }

  @Test func aClientWhoseBackendIsGoneGetsAnotherForGood() throws {
    var stage = makeStage()
    let first = visit(&stage, "at=nonsense")
    let home = try #require(first.backend)
    stage.tell(.order(.healthy(home, false)))
    let second = visit(&stage, pair(first.set.last))
    #expect(second.backend != home)
    stage.tell(.order(.healthy(home, true)))
    for _ in 0..<3 { #expect(visit(&stage, pair(second.set.last)).backend == second.backend) }
  }

  @Test func overTLSTheCookieIsSecure() {
    var stage = makeStage(isSecure: true)
    #expect(visit(&stage, "").set.last?.hasSuffix("; HttpOnly; Secure") == true)
  }
}
