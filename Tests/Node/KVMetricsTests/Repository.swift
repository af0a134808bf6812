import Foundation

/// Files of the repository that have to agree with the table of metrics.
enum Repository {
  private static let root = URL(filePath: #filePath)
    .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
    .deletingLastPathComponent()

  static func text(_ path: String) throws -> String {
    try String(contentsOf: root.appending(path: path), encoding: .utf8)
  }

  /// The paths of all files under a folder with one of these endings, in order.
  static func files(under folder: String, endings: Set<String>) throws -> [String] {
    try FileManager.default.subpathsOfDirectory(atPath: root.appending(path: folder).path).sorted()
      .filter { endings.contains(URL(filePath: $0).pathExtension) }.map { "\(folder)/\($0)" }
  }

  /// Whether a file is as the table has it; with `REWRITE_TRANSCRIPTS=1` it is made so.
  static func agrees(_ path: String, with text: String) throws -> Bool {
    if ProcessInfo.processInfo.environment["REWRITE_TRANSCRIPTS"] == "1" {
      try text.write(to: root.appending(path: path), atomically: true, encoding: .utf8)
    }
    return try self.text(path) == text
  }
}
