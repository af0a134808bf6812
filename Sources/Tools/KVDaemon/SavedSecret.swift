import Glibc
import KVArguments

/// The content of a password file, as far as it shows whether its writer has finished. A line
/// ending proves that, but many tools write none.
struct SavedSecret {
  /// From this length on, even a part of a password is too long to guess.
  private static let safeBytesMin = 16

  /// The first line; empty if the file cannot be read.
  private let line: [UInt8]
  private let hasLineEnding: Bool
  /// The path without symbolic links; `nil`: the file does not exist.
  private let target: String?

  init(at path: String) {
    let bytes = Files.bytes(in: path, max: 4 << 10) ?? []
    line = firstLine(ofSaved: bytes)
    hasLineEnding = utf8(ofSaved: bytes).count > line.count
    let resolved = realpath(path, nil)
    defer { free(resolved) }
    target = resolved.map { String(cString: $0) }
  }

  /// Whether this may be a part of a password that is easier to guess than the file's former one.
  func mayBeCut(after former: SavedSecret) -> Bool {
    // Kubernetes finishes a new file, and then switches a link to it.
    if hasLineEnding || former.target != nil && target != former.target { return false }
    if former.line.isEmpty { return line.count < Self.safeBytesMin }
    return line.count < former.line.count
      && (line.count < Self.safeBytesMin || former.line.starts(with: line))
  }
}
