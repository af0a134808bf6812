import Testing

@testable import KVHTTP

struct FieldsTests {
  @Test func fieldsAreFoundInEitherCase() throws {
    var fields = try HTTPFields(["Accept": "a", "X-B": " b ", "accept": "c"])
    #expect(fields["ACCEPT"] == "a, c")
    #expect(fields["x-b"] == "b" && fields["x"] == nil)
    #expect(fields.values(of: "Accept").map { Array($0) } == [[0x61], [0x63]])
    try fields.set("ACCEPT", "d")
    try fields.set("C", "e")
    #expect(fields.texts == ["ACCEPT: d", "X-B: b", "C: e"])
    fields.remove("x-B")
    #expect(fields.lines.count == 2 && !fields.contains("X-B") && !fields.isEmpty)
    #expect(try fields == HTTPFields(["ACCEPT": "d", "C": "e"]))
    #expect(try fields != HTTPFields(["Accept": "d", "C": "e"]))
  }

  @Test(arguments: [
    ("Host", KnownField.host), ("DATE", .date), ("te", .te), ("Expect", .expect),
    ("upgrade", .upgrade), ("Forwarded", .forwarded), ("connection", .connection),
    ("Keep-Alive", .keepAlive), ("Content-Length", .contentLength),
    ("x-forwarded-FOR", .xForwardedFor), ("X-Forwarded-Host", .xForwardedHost),
    ("Proxy-Connection", .proxyConnection), ("Transfer-Encoding", .transferEncoding),
    ("X-Forwarded-Proto", .xForwardedProto), ("Hose", .other), ("Content_Length", .other),
    ("Content-Lengths", .other), ("X-Forwarded-Port", .other),
  ])
  func fieldsHaveNumbers(name: String, field: KnownField) throws {
    var fields = try HTTPFields(["A": "b", name: "1"])
    #expect(fields.lines.map(\.field) == [.other, field])
    #expect(fields.firstValue(of: field).map { Array($0) } == [field == .other ? 0x62 : 0x31])
    let answer = Parsed<HTTPResponseHead>("HTTP/1.1 204 x\r\nA:b\r\n\(name):  1\r\n\r\n")
    if field != .contentLength {
      #expect(answer.heads.first?.fields.lines.map(\.field) == [.other, field])
    }
    fields.remove(name)
    #expect(fields.contains(field) == (field == .other))
  }

  @Test func listsAreCutAtCommas() throws {
    let fields = try HTTPFields(["A": "b, c ,,\"d,e\"", "B": "x", "a": "F"])
    #expect(
      fields.elements(of: "A").map { String(decoding: $0, as: UTF8.self) }
        == ["b", "c", "\"d,e\"", "F"])
    #expect(fields.lists("f", in: "A") && !fields.lists("d", in: "A"))
  }

  @Test func whatIsForTheConnectionIsRemoved() throws {
    var fields = try HTTPFields([
      "Host": "a", "Connection": "x-one, close, host", "Keep-Alive": "timeout=5", "X-One": "1",
      "X-Two": "2", "TE": "trailers", "Transfer-Encoding": "chunked", "Upgrade": "h2c",
      "Proxy-Connection": "keep-alive", "connection": "X-Three", "x-three": "3",
      "Content-Length": "0",
    ])
    fields.removeConnectionFields()
    #expect(fields.texts == ["Host: a", "X-Two: 2", "Content-Length: 0"])
  }

  @Test func datesAreWritten() {
    #expect(HTTPDate.text(secondsSince1970: 0) == "Thu, 01 Jan 1970 00:00:00 GMT")
    #expect(HTTPDate.text(secondsSince1970: 784_111_777) == "Sun, 06 Nov 1994 08:49:37 GMT")
    #expect(HTTPDate.text(secondsSince1970: 1_709_251_199) == "Thu, 29 Feb 2024 23:59:59 GMT")
    #expect(HTTPDate.text(secondsSince1970: 1_709_251_200) == "Fri, 01 Mar 2024 00:00:00 GMT")
    #expect(HTTPDate.text(secondsSince1970: 4_107_542_400) == "Mon, 01 Mar 2100 00:00:00 GMT")
    #expect(HTTPDate.text(secondsSince1970: 1_798_761_599) == "Thu, 31 Dec 2026 23:59:59 GMT")
    #expect(HTTPDate.text(secondsSince1970: .max).hasSuffix("GMT"))
  }

  @Test func entityTagsAreCompared() throws {
    func list(_ value: String) throws -> EntityTagList? {
      try HTTPFields(["If-Match": value]).entityTags("If-Match")
    }
    #expect(try HTTPFields().entityTags("If-Match") == nil)
    #expect(try list("*") == .any)
    #expect(
      try list("\"7\", W/\"a,b\"") == .tags([EntityTag("7"), EntityTag("a,b", isWeak: true)]))
    #expect(EntityTag("a", isWeak: true).description == "W/\"a\"")
    let tags = try #require(try list("\"7\", W/\"8\""))
    #expect(tags.matchesStrongly(EntityTag("7")) && tags.matchesWeakly(EntityTag("7")))
    #expect(!tags.matchesStrongly(EntityTag("8")) && tags.matchesWeakly(EntityTag("8")))
    #expect(!tags.matchesStrongly(EntityTag("8", isWeak: true)))
    #expect(!tags.matchesWeakly(EntityTag("9")))
    for value in ["7", "", "\"7", "\"", "*, \"7\"", "w/\"7\"", "\"7\" \"8\"", "\"a b\""] {
      #expect(throws: HTTPError.self, "\(value)") { try list(value) }
    }
  }

  @Test(arguments: [
    ("text/plain", "text/plain"), ("application/json;q=0.5, text/plain;q=0.4", "application/json"),
    ("*/*", "text/plain"), ("text/*;q=0.1, */*;q=0.2", "application/json"), ("image/png", nil),
    ("text/plain;q=0, */*", "application/json"), ("TEXT/plain; Q=1.000", "text/plain"),
    ("*/*;q=0", nil), ("application/json;q=x", nil), ("application/json;q=0.1234", nil), ("", nil),
    // What Prometheus sends.
    (
      "application/json;version=1.0.0;escaping=allow-utf-8;q=0.6,application/json;version=0.0.1"
        + ";q=0.5,text/plain;version=1.0.0;q=0.4,text/plain;version=0.0.4;q=0.3,*/*;q=0.2",
      "application/json"
    ),
  ])
  func theClientChoosesAMediaType(accept: String, type: String?) throws {
    let fields = try HTTPFields(["Accept": accept])
    #expect(fields.preferredMediaType(of: ["text/plain", "application/json"]) == type)
  }

  @Test func withoutAcceptTheFirstIsSent() {
    #expect(HTTPFields().preferredMediaType(of: ["a/b", "c/d"]) == "a/b")
  }
}
