import Glibc
import KVArguments
import KVBasics
import KVDaemon
import KVJournal
import KVSettings

/// The names of the settings with which `start` has last guarded a replica. They are in a file of
/// the replica's own folder, so that each copy of the folder has them.
///
/// The machine's folder has such a file, too, with the path of its settings file, the protections
/// that this gives, and the sizes of the files with secrets. So a start notices a file that was cut
/// short, as a reload does.
enum MachineProtections {
  private static let name = FileNames.protections
  private static let sizeMark = "size: "

  static func save(_ given: EffectiveSettings, in path: String) throws(Failure) {
    try save(given.protectionsInUse, in: path)
  }

  /// Records what the settings file of the machine with this folder protects.
  static func save(_ source: SettingsSource, _ given: EffectiveSettings, inMachine path: String)
    throws(Failure)
  {
    let names = source.path.map { [$0] + given.protectionsInFile } ?? []
    let sizes = source.secretSizes.map { sizeMark + $0 }
    if names.count > 1 || !sizes.isEmpty || read(in: path) != nil {
      try save(names + sizes, in: path)
    }
  }

  /// Throws if one of the machine's files may have been cut short or lost since it was accepted.
  static func requireWhole(
    _ source: SettingsSource, _ given: EffectiveSettings, inMachine path: String
  ) throws(Failure) {
    let lines = read(in: path) ?? []
    try source.requireWholeSecrets(after: lines.map { String($0.trimmingPrefix(sizeMark)) })
    let names = lines.filter { !$0.hasPrefix(sizeMark) }
    let missing = given.lacks(Array(names.dropFirst()))
    guard let file = names.first, !missing.isEmpty else { return }
    guard source.path == nil else { return try source.requireEndMark(toGiveUp: missing) }
    let reason =
      access(file, R_OK) == 0 ? "is no longer named" : errno == ENOENT ? "is gone" : "is unreadable"
    throw Failure(
      .configuration,
      "the settings file \(file) \(reason), and the machine would be open to others without "
        + "\(missing.joined(separator: ", ")). Correct that, or delete \(path)/\(name)")
  }

  private static func save(_ names: [String], in path: String) throws(Failure) {
    let (draft, bytes) = (draft(in: path), Array(lines(names).utf8))
    guard read(in: path) != names || access(draft, F_OK) == 0 else { return }
    let file = open(draft, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
    defer { if file >= 0 { close(file) } }
    guard file >= 0, write(file, bytes, bytes.count) == bytes.count, fsync(file) == 0,
      rename(draft, "\(path)/\(name)") == 0
    else {
      throw Failure(.configuration, "cannot write \(draft): \(String(cString: strerror(errno)))")
    }
  }

  /// Throws if `run` would serve the replica with less protection. An option that is switched off
  /// explicitly is the operator's decision.
  static func require(in path: String, _ given: EffectiveSettings) throws(Failure) {
    let (file, advice) = ("\(path)/\(name)", "Run the machine with 'shardkv-server start'")
    let names = read(in: path)
    guard names != nil || errno == ENOENT else {
      throw Failure(.configuration, "cannot read \(file): \(String(cString: strerror(errno)))")
    }
    if case let missing = given.leavesOut(names ?? []).joined(separator: ", "), !missing.isEmpty {
      throw Failure(
        .configuration,
        "\(path) is a replica of a machine, and would be open to others without \(missing). "
          + "\(advice), give these settings, or remove their names from \(file)")
    }
    // Version 0.4 writes no such file, and a full disk leaves only the draft of a newer one.
    let isOutdated = access(draft(in: path), F_OK) == 0
    guard isOutdated || names == nil && MachineFolder.hasNameFromStart(path) else { return }
    let waiver = isOutdated ? "delete \(draft(in: path))" : "create \(file) as an empty file"
    let likely = (given.isGiven("tls-client-ca") ? [] : ["require-login"]) + ["redis-password-file"]
    let missing = given.leavesOut(likely).joined(separator: ", ")
    guard !missing.isEmpty else { return }
    throw Failure(
      .configuration,
      "\(path) is a replica of a machine, and may be open to others without \(missing). "
        + "\(advice), give these settings, or \(waiver) to do without them")
  }

  private static func draft(in path: String) -> String { "\(path)/\(name).tmp" }

  private static func read(in path: String) -> [String]? {
    Files.text("\(path)/\(name)", max: 4 << 20)?.split(separator: "\n").map(String.init)
  }
}
