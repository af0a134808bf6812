import Foundation
import Testing

/// A folder of its own for each test, removed at the end.
final class Scratch {
  let path: String

  init() throws {
    let parent = getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp"
    let template = strdup(parent + "/shardkv-storage-XXXXXX")
    defer { free(template) }
    let made = template.flatMap { mkdtemp($0) }
    path = String(cString: try #require(made))
  }

  deinit { try? FileManager.default.removeItem(atPath: path) }

  var data: String { path + "/data" }
}
