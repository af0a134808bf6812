import Glibc
import KVArguments
import KVBasics

/// The content of a password file or an ACL file, as far as it shows whether its writer has
/// finished. A line ending proves that, but many tools write none.
struct SavedSecret {
  /// From this length on, even a part of a password is too long to guess.
  private static let safeBytesMin = 16

  /// The first line, or the last of an ACL file; empty if the file cannot be read.
  private let line: [UInt8]
  private let hasLineEnding: Bool
  /// The path without symbolic links; `nil`: the file does not exist.
  private let target: String?

  private let isLink: Bool
  private let isACLFile: Bool
  /// Of the whole file in bytes, up to a limit.
  let size: Int

  init(at path: String, isACLFile: Bool = false) {
    self.isACLFile = isACLFile
    let bytes = Files.bytes(in: path, max: isACLFile ? 8 << 20 : 4 << 10) ?? []
    size = bytes.count
    var status = stat()
    isLink = lstat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFLNK
    let text = utf8(ofSaved: bytes)
    if isACLFile {
      line = text.reversed().prefix { $0 != 0x0A && $0 != 0x0D }.reversed()
      hasLineEnding = line.isEmpty
    } else {
      line = firstLine(ofSaved: bytes)
      hasLineEnding = text.count > line.count
    }
    let resolved = realpath(path, nil)
    defer { free(resolved) }
    target = resolved.map { String(cString: $0) }
  }

  /// Whether this may be a part of a password that is easier to guess than the file's former one,
  /// or a part of a user's rules.
  func mayBeCut(after former: SavedSecret) -> Bool {
    // Kubernetes finishes a new file, and then switches a link to it.
    if hasLineEnding || former.target != nil && target != former.target { return false }
    // Any rule may be missing that forbids something.
    if isACLFile { return line != former.line }
    if former.line.isEmpty { return line.count < Self.safeBytesMin }
    return line.count < former.line.count
      && (line.count < Self.safeBytesMin || former.line.starts(with: line))
  }

  /// The same for a start, which knows only the former size, so that no secret is stored.
  func mayBeCut(afterSize former: Int) -> Bool {
    // A file that is empty or cannot be read is refused with a better reason when it is used.
    if hasLineEnding || isLink || size == 0 { return false }
    // A password may have lost only its line ending.
    return isACLFile ? size != former : size + 2 < former && line.count < Self.safeBytesMin
  }

  func refusal(at path: String) -> Failure {
    Failure(
      .configuration,
      "the \(isACLFile ? "last line" : "short password") in \(path) may be incomplete. If it is "
        + "whole, end it with a newline")
  }
}
