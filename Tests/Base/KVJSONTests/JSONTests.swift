import KVJSON
import Testing

struct JSONTests {
  @Test func aWrittenDocumentIsReadAgain() {
    let document = JSON.fields([
      "list": .array([.integer(-3), .number(2.5), .bool(true), .null, .array([]), .object([])]),
      "a \"name\"\n": .string("é😀\u{1}\\"),
    ])
    #expect(JSON(parsing: Array(document.text.utf8)) == document)
    #expect(document["list"]?.values.compactMap(\.scalarText) == ["-3", "2.5", "true"])
  }

  @Test(arguments: ["", "{", "[1,]", "{} x", "<html>", String(repeating: "[", count: 1_000)])
  func anInvalidDocumentIsRefused(text: String) {
    #expect(JSON(parsing: Array(text.utf8)) == nil)
  }
}
