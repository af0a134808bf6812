import Glibc
import KVBasics
import KVDaemon
import KVKeyFiles

/// The folder in which Redis 7 and Valkey keep a base, increments and a manifest.
enum AppendOnlyFolder {
  /// Throws if the file to import is such a folder, its manifest or an increment. Warns if it is a
  /// base that has been changed since.
  /// - Parameter operand: a path, or `-` for standard input.
  static func check(_ operand: String) throws(Failure) {
    // A pipe has no path, and a missing file is reported when it is opened.
    guard let resolved = realpath(operand == "-" ? "/dev/stdin" : operand, nil) else { return }
    defer { free(resolved) }
    let path = String(cString: resolved)
    let names = [path] + (Files.names(in: path) ?? [])
    if names.contains(where: { $0.hasSuffix(".incr.aof") || $0.hasSuffix(".aof.manifest") }) {
      throw Failure(
        .damagedData,
        "\(path): the increments of an append-only folder have changes, not whole keys, so "
          + "nothing was imported. \(AppendOnlyLog.advice).")
    }
    guard path.hasSuffix(".base.aof") || path.hasSuffix(".base.rdb"),
      let folder = path.lastIndex(of: "/").map({ String(path[...$0]) })
    else { return }
    for name in Files.names(in: folder) ?? []
    where name.hasSuffix(".incr.aof") && Files.bytes(in: folder + name, max: 1) != [] {
      return Console.message(
        "Warning: this base lacks the later changes in \(name), which cannot be imported. "
          + "\(AppendOnlyLog.advice).")
    }
  }
}
