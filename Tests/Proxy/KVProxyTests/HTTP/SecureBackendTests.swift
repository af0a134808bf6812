import KVBalancing
import KVLinks
import KVProxy
import Testing

@testable import KVHTTPProxy

/// What a worker makes of TLS, which it never sees itself.
struct SecureBackendTests {
  private func settings(isSecure: Bool) -> HTTPProxySettings {
    var backend = Backend("b:1")
    backend.isSecure = isSecure
    var settings = HTTPProxySettings(pools: [PoolSettings(name: "web", backends: [backend])])
    settings.forwarding.clientsUseTLS = isSecure
    return settings
  }

  @Test func backendsWithTLSHaveAPortKindOfTheirOwn() {
    var stage = HTTPStage { $0 = settings(isSecure: true) }
    let client = stage.ask(HTTPStage.get)
    #expect(stage.opened.map(\.id.portKind) == [.secureProxyBackends])
    let (backend, request) = stage.accept()
    #expect(request.contains("\r\nX-Forwarded-Proto: https\r\n"))
    #expect(request.contains(";proto=https\r\n"))
    stage.send(HTTPStage.ok, on: backend)
    #expect(stage.text(on: client).hasSuffix("\r\n\r\nok"))
  }

  @Test func noPlainConnectionIsKeptForABackendThatGetsTLS() {
    var stage = HTTPStage { $0 = settings(isSecure: false) }
    let client = stage.ask(HTTPStage.get)
    let plain = stage.accept().id
    #expect(plain.portKind == .proxyBackends)
    stage.send(HTTPStage.ok, on: plain)
    #expect(!stage.hasEnded(plain))
    stage.tell(.settings(settings(isSecure: true)))
    #expect(stage.hasEnded(plain))
    stage.send(HTTPStage.get, on: client)
    #expect(stage.opened.last?.id.portKind == .secureProxyBackends)
  }
}
