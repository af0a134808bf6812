import Testing

@testable import KVHTTP

struct TargetTests {
  @Test func pathAndQueryAreApart() throws {
    func parts(_ text: String) throws -> [String?] {
      let target = try HTTPTarget(text)
      return [target.authority, target.path, target.query].map { part in
        part.map { String(decoding: $0, as: UTF8.self) }
      }
    }
    #expect(try parts("/a/b?c?d") == [nil, "/a/b", "c?d"])
    #expect(try parts("/a?") == [nil, "/a", ""])
    #expect(try parts("*") == [nil, "*", nil])
    #expect(try parts("https://[::1]:80/a") == ["[::1]:80", "/a", nil])
    #expect(try parts("http://a.b?c") == ["a.b", "", "c"])
  }

  @Test(arguments: [
    ("/", "/"), ("/metrics?a=..", "/metrics"), ("/%6Detrics", "/metrics"), ("/a/./b", "/a/b"),
    ("/a/../b/", "/b/"), ("/../../a", "/a"), ("/a/b/..", "/a/"), ("/a/.", "/a/"), ("/..", "/"),
    ("/a/%2e%2E/b", "/b"), ("/a%2f..%2fb", "/b"), ("//a", "//a"), ("/a/...", "/a/..."), ("*", "*"),
    ("/ä", "/ä"), ("http://a", "/"),
  ])
  func routesAreDecodedAndWithoutDots(target: String, route: String) throws {
    #expect(try HTTPTarget(target).route() == route)
  }

  @Test(arguments: ["/%", "/%4", "/%4x", "/%x4", "/a%00b", "/%%34"])
  func badEscapesAreRefused(target: String) throws {
    let target = try HTTPTarget(target)
    #expect { try target.route() } throws: { ($0 as? HTTPError)?.status == 400 }
  }

  @Test func aKeyMayBeAnything() throws {
    func key(_ target: String) throws -> [UInt8]? {
      try HTTPTarget(target).suffix(after: "/v1/kv/")
    }
    #expect(try key("/v1/kv/a%2F..%2fb/../%00%FF?x") == Array("a/../b/../".utf8) + [0, 0xFF])
    #expect(try key("/v1/kv/") == [])
    #expect(try key("/v1/kv") == nil)
    #expect(throws: HTTPError.self) { try key("/v1/kv/%") }
  }

  @Test func parametersAreDecoded() throws {
    let target = try HTTPTarget("/?verbose&a=1%262&&b+c=d+%2B=&a=3")
    #expect(try target.parameters().map(\.name) == ["verbose", "a", "b c", "a"])
    #expect(try target.parameters().map(\.value) == ["", "1&2", "d +=", "3"])
    #expect(try target.parameter("a") == "1&2" && target.parameter("c") == nil)
    #expect(try HTTPTarget("/").parameters().isEmpty)
    #expect(throws: HTTPError.self) { try HTTPTarget("/?a=%").parameters() }
  }
}
