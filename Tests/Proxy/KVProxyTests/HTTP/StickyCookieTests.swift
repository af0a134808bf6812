import KVAccess
import KVBalancing
import KVHTTPProxy
import KVProxy
import Testing

struct StickyCookieTests {
  private func makeStage(_ change: (inout HTTPProxySettings) -> Void = { _ in }) -> HTTPStage {
    HTTPStage("10.0.0.1:80", "10.0.0.2:80", "10.0.0.3:80") { settings in
      settings.pools[0].stickyCookie = CookieSettings(name: "at")
      change(&settings)
    }
  }

  /// The backend that answers a request with these cookies, and the cookies that the client gets.
  private func visit(
    _ stage: inout HTTPStage, _ cookies: String, meanwhile: (inout HTTPStage) -> Void = { _ in }
  ) -> (backend: BackendAddress?, set: [String]) {
    let client = stage.ask("GET / HTTP/1.1\r\nHost: a\r\nCookie: \(cookies)\r\n\r\n")
    meanwhile(&stage)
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
        let next = visit(&other, "a=1; at=old; \(pair(first.set.last))")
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
    var stage = makeStage { $0.forwarding.clientsUseTLS = true }
    #expect(visit(&stage, "").set.last?.hasSuffix("; HttpOnly; Secure") == true)
  }

  @Test func neitherASuspensionNorTheWeightZeroMovesAClient() throws {
    var stage = makeStage()
    let first = visit(&stage, "")
    let home = try #require(first.backend)
    for order in [BackendOrder.failed(home), .weight(home, 0)] {
      stage = makeStage()
      stage.tell(.order(order))
      #expect(visit(&stage, pair(first.set.last)) == (home, ["own=1"]))
      #expect((0..<6).allSatisfy { _ in visit(&stage, "").backend != home })
    }
  }

  @Test(arguments: [true, false], [true, false])
  func aDetourKeepsTheCookieUnlessNoCheckWouldFindADeadBackend(isChecked: Bool, isDead: Bool) {
    var stage = makeStage { if !isChecked { $0.pools[0].check = nil } }
    let first = visit(&stage, "")
    let second = visit(&stage, pair(first.set.last)) { stage in
      if isDead { return stage.wait(milliseconds: 5_000) }
      stage.tell(.link(.finished(stage.accept().id)))
    }
    #expect(second.backend != first.backend && second.set.count == (isDead && !isChecked ? 2 : 1))
  }

  @Test func aBackupSetsNoCookie() {
    var stage = makeStage {
      for place in 1...2 { $0.pools[0].backends[place].limits.isBackup = true }
    }
    stage.tell(.order(.healthy(BackendAddress("10.0.0.1:80"), false)))
    #expect(visit(&stage, "").set == ["own=1"])
  }

  @Test(
    arguments: [
      "X-Forwarded-Proto: HTTPS", "X-Forwarded-Proto: wss", "Forwarded: for=1.2.3.4;proto=https",
    ], [true, false])
  func onlyATrustedProxyCanReportTLS(field: String, isTrusted: Bool) throws {
    let range = try #require(AddressRange(isTrusted ? "192.0.2.1" : "192.0.2.2"))
    var stage = makeStage { settings in
      settings.forwarding.trustedProxies = [range]
      settings.pools[0].stickyCookie?.sameSite = "Lax"
    }
    let end = isTrusted ? "HttpOnly; Secure; SameSite=Lax" : "HttpOnly; SameSite=Lax"
    #expect(visit(&stage, "a=1\r\n\(field)").set.last?.hasSuffix(end) == true)
  }
}
