import KVHTTP
import KVHTTPProxy
import KVProxy
import Testing

struct RouteTests {
  /// Routes that tell the number of a request's pool.
  private struct Routes {
    let routes: [Route]
    var table: RouteTable { RouteTable(routes) }
    var only: Int? { pool(of: table.only) }

    func pool(host: String, path: String) -> Int? { pool(of: table.route(host: host, path: path)) }
    func pool(for head: HTTPRequestHead) throws -> Int? { pool(of: try table.route(for: head)) }

    private func pool(of route: Int?) -> Int? {
      route.flatMap { ["web", "api", "images", "admin"].firstIndex(of: routes[$0].pool) }
    }
  }

  private func table(_ routes: [(host: String, path: String, pool: String)]) -> Routes {
    Routes(routes: routes.map { Route(host: $0.host, path: $0.path, pool: $0.pool) })
  }

  private func head(_ target: String, host: String?) throws -> HTTPRequestHead {
    var fields = HTTPFields()
    if let host { try fields.append("Host", host) }
    return HTTPRequestHead(method: "GET", target: try HTTPTarget(target), fields: fields)
  }

  @Test func oneRouteForAllTakesAnyRequest() throws {
    let table = table([("", "/", "web")])
    #expect(table.only == 0)
    #expect(table.pool(host: "example.org", path: "/any") == 0)
    // The path is not looked at, so it is no reason to refuse the request.
    #expect(try table.pool(for: head("/%zz", host: nil)) == 0)
    #expect(RouteTable([]).route(host: "a", path: "/") == nil)
  }

  @Test func oneRouteForAllNeedsNeitherHostNorPath() {
    #expect(table([("", "/", "api")]).only == 1)
    #expect(table([("", "/", "api"), ("", "/a", "web")]).only == nil)
    #expect(table([("a", "/", "api")]).only == nil)
  }

  @Test(arguments: [
    ("/api", 1), ("/api/", 1), ("/api/users", 1), ("/api/images/a.png", 2), ("/apis", 0), ("/", 0),
    ("/API", 0), ("/images", 0), ("*", 0),
  ])
  func thePathsOfWholeSegmentsCount(path: String, pool: Int) {
    let table = table([("", "/", "web"), ("", "/api", "api"), ("", "/api/images/", "images")])
    #expect(table.pool(host: "example.org", path: path) == pool)
  }

  @Test(arguments: [
    ("example.org", 0), ("EXAMPLE.org:8080", 0), ("example.org.", 0), ("example.org.:80", 0),
    ("www.example.org", 1), ("a.b.example.org", 1), ("api.example.org", 2), ("badexample.org", 3),
    ("[::1]:80", 1), ("[::2]:80", 3), ("", 3), (".example.org", 3), ("example.org.evil", 3),
  ])
  func hostsAreComparedByName(host: String, pool: Int) {
    let table = table([
      ("", "/", "admin"), ("*.example.org", "/", "api"), ("api.example.org", "/", "images"),
      ("example.org", "/", "web"), ("[::1]", "/", "api"),
    ])
    #expect(table.pool(host: host, path: "/") == pool)
  }

  @Test func theLongestHostCountsBeforeTheLongestPath() {
    let table = table([
      ("", "/a/long/path", "web"), ("example.org", "/a", "api"), ("*.org", "/a/long", "images"),
    ])
    #expect(table.pool(host: "example.org", path: "/a/long/path") == 1)
    #expect(table.pool(host: "other.org", path: "/a/long/path") == 2)
    // No route of the host fits, so another does.
    #expect(table.pool(host: "example.com", path: "/a/long/path") == 0)
    #expect(table.pool(host: "example.org", path: "/b") == nil)
  }

  @Test func ofTwoRoutesForTheSameTheFirstCounts() {
    let table = table([("a", "/b/", "api"), ("A.", "/b", "web")])
    #expect(table.pool(host: "a", path: "/b/c") == 1)
  }

  @Test func requestsAreRoutedByWhatTheirPathMeans() throws {
    let table = table([("", "/", "web"), ("", "/admin", "admin"), ("a.b", "/", "api")])
    for target in ["/admin", "/%61dmin/x", "/x/../admin", "/./admin?a=/b", "http://c.d/admin"] {
      #expect(try table.pool(for: head(target, host: "c.d")) == 3, "\(target)")
    }
    #expect(try table.pool(for: head("/admin", host: "A.B:8080")) == 1)
    #expect(try table.pool(for: head("http://c.d", host: "c.d")) == 0)
    #expect(try table.pool(for: head("/?/admin", host: nil)) == 0)
    #expect(throws: HTTPError.self) { try table.pool(for: head("/%zz", host: "c.d")) }
  }
}
