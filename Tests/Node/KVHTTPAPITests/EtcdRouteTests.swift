import KVBasics
import KVHTTP
import KVHTTP2
import KVLinks
import Testing

@testable import KVHTTPAPI

/// The paths of etcd's gateway have the rules of the other keys. `Tests/System/etcd` uses them.
struct EtcdRouteTests {
  @Test func otherMachinesGetNoKeysWithoutAPassword() {
    var port = Port()
    let connection = ConnectionID(.http, 99)
    port.turn([.accepted(connection, from: "10.0.0.9:5000")])
    port.send("POST /v3/kv/range HTTP/1.1\r\nHost: 10.0.0.1\r\n\r\n", on: connection)
    let answer = port.responses(on: connection)[0]
    #expect(answer.status == 403 && answer.text.contains("--redis-password-file"))
    #expect(port.clerk.pendingCount == 0)
  }

  @Test func theSameHoldsForGRPCWhosePrefaceMayComeInPieces() {
    var port = Port()
    let connection = ConnectionID(.http, 99)
    port.turn([.accepted(connection, from: "10.0.0.9:5000")])
    let head = HeaderBlock([
      HeaderField(":method", "POST"), HeaderField(":scheme", "http"),
      HeaderField(":path", "/etcdserverpb.KV/Range"),
      HeaderField("content-type", "application/grpc"),
    ]).bytes
    let frames: [UInt8] = [0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, UInt8(head.count), 1, 4, 0, 0, 0, 1]
    for byte in HTTP2Connection.preface + frames + head {
      port.turn([.received(connection, [byte])])
    }
    let answer = String(decoding: port.output[connection] ?? [], as: UTF8.self)
    #expect(answer.contains("--redis-password-file") && port.clerk.pendingCount == 0)
  }

  @Test func foreignPagesAreRefused() {
    var port = Port()
    #expect(port.ask("POST /v3/kv/put", "Host: evil.example").status == 421)
    #expect(port.ask("POST /v3/kv/put", "Origin: http://evil.example").status == 403)
    #expect(port.ask("GET /version", "Host: evil.example").status == 421)
  }

  @Test func withoutALoginTheVersionIsToldButNoState() {
    var port = Port { $0.accounts.password = Array("secret".utf8) }
    #expect(port.ask("GET /version").text == #"{"etcdserver":"3.5.13","etcdcluster":"3.5.0"}"#)
    for path in ["kv/range", "maintenance/status", "auth/status", "lock/lock", "watch", "unknown"] {
      #expect(port.ask("POST /v3/\(path)", body: "{}").text.contains("user name is empty"))
    }
    #expect(port.clerk.pendingCount == 0)
  }

  @Test func withLoginsProgramsMayUseAnyHostName() {
    var port = Port { $0.accounts.password = Array("secret".utf8) }
    let host = "Host: shardkv-clients.shop.svc"
    #expect(port.ask("GET /version", host).status == 200)
    #expect(port.ask("POST /v3/kv/put", host).text.contains("user name is empty"))
    #expect(
      port.ask("POST /v3/kv/put", host, "Origin: http://shardkv-clients.shop.svc").status == 421)
  }

  @Test func aLongBodyInChunksIsRefusedBeforeItsEnd() {
    var port = Port()
    let connection = port.connect()
    port.send(
      "POST /v3/auth/authenticate HTTP/1.1\r\nHost: localhost\r\n"
        + "Transfer-Encoding: chunked\r\n\r\n", on: connection)
    for _ in 0..<49 {
      port.send("10000\r\n\(String(repeating: " ", count: 1 << 16))\r\n", on: connection)
    }
    #expect(port.responses(on: connection).first?.status == 413 && port.closed == [connection])
  }
}
