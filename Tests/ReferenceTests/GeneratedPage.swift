import Foundation
import Testing

/// A page of `docs/reference` that is made from a table of the code.
struct GeneratedPage {
  private var blocks: [String]

  init(_ title: String, source: String, _ introduction: String) {
    blocks = [
      "<!-- Generated from \(source). To update it: REWRITE_TRANSCRIPTS=1 scripts/test.sh unit -->",
      "# \(title)", introduction,
    ]
  }

  mutating func heading(_ level: Int, _ title: String) {
    blocks.append(String(repeating: "#", count: level) + " " + title)
  }

  mutating func paragraph(_ text: String) {
    if !text.isEmpty { blocks.append(Self.escaped(text)) }
  }

  /// Lines that are shown as they are, without their common indentation.
  mutating func preformatted(_ text: String) {
    let lines = text.trimmingCharacters(in: .newlines).components(separatedBy: "\n")
    guard let margin = lines.filter({ !$0.isEmpty }).map({ $0.prefix { $0 == " " }.count }).min()
    else { return }
    blocks.append((["```"] + lines.map { $0.dropFirst(margin) } + ["```"]).joined(separator: "\n"))
  }

  mutating func table(_ head: [String], _ rows: [[String]]) {
    guard !rows.isEmpty else { return }
    let lines = ([head, head.map { _ in "---" }] + rows).map { cells in
      "| " + cells.map { Self.escaped($0).replacing("|", with: "\\|") }.joined(separator: " | ")
        + " |"
    }
    blocks.append(lines.joined(separator: "\n"))
  }

  /// Help texts are plain text, except for what stands in backticks.
  private static func escaped(_ text: String) -> String {
    text.components(separatedBy: "`").enumerated().map { place, part in
      place % 2 == 1 ? part : part.replacing(#/[*<$]/#) { "\\" + $0.output }
    }.joined(separator: "`")
  }

  /// Fails if the file has another content; `REWRITE_TRANSCRIPTS=1` writes it first.
  func expect(at path: String, sourceLocation: SourceLocation = #_sourceLocation) throws {
    let file = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "../../\(path)")
    let text = blocks.joined(separator: "\n\n") + "\n"
    if ProcessInfo.processInfo.environment["REWRITE_TRANSCRIPTS"] == "1" {
      try text.write(to: file, atomically: true, encoding: .utf8)
    }
    let isCurrent = try String(contentsOf: file, encoding: .utf8) == text
    #expect(
      isCurrent, "\(path) is outdated: run this test with REWRITE_TRANSCRIPTS=1",
      sourceLocation: sourceLocation)
  }
}
