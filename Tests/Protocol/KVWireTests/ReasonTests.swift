import Testing

@testable import KVJSON
@testable import KVWire

struct ReasonTests {
  private func read(_ text: String, code: String? = nil) throws -> Reason {
    let end = code.map { ",\"code\":\"\($0)\"" } ?? ""
    return try Array("{\"reason\":\"\(text)\"\(end)}".utf8).withUnsafeBytes {
      try JSONObject.read($0) { (object) throws(JSONError) in try Reason(object) }
    }
  }

  @Test("the words of a released node have a code, and every code has such words")
  func releasedNodes() throws {
    #expect(Set(Reason.releasedWords.map(\.code)) == Set(Reason.Code.allCases))
    for (words, code) in Reason.releasedWords {
      let text = "node 1\(words)now"
      #expect(try read(text) == Reason(text, code))
    }
  }

  @Test("a code wins over the words, and an unknown one is skipped")
  func codes() throws {
    let text = "wrong user or password"
    #expect(try read(text, code: "rightMissing") == Reason(text, .rightMissing))
    #expect(try read(text, code: "moonPhase") == Reason(text))
  }
}
