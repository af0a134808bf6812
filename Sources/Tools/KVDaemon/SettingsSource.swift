import Glibc
import KVArguments
import KVBasics
import KVSettings
import KVTLS

/// The origins of a command's settings: flags, variables, the `--config` file, and files with
/// secrets. They can be read again.
package struct SettingsSource {
  private let command: ParsedCommand
  private let table: SettingsTable
  private var file = WatchedFiles()
  private var secrets = WatchedFiles()
  /// Which of the secrets is the ACL file.
  private var aclFile: String?
  private var certificates = WatchedFiles()
  /// A change that was noticed, and is reported when the files have come to rest.
  private var pendingChange: String?
  /// Whether the settings file of the last reading has shown that it is complete.
  private var hasEndMark = false
  /// The password files by their paths, as they were last accepted, or else first seen.
  private var knownSecrets: [String: SavedSecret] = [:]

  package init(_ command: ParsedCommand, _ table: SettingsTable) {
    self.command = command
    self.table = table
  }

  /// A clause for the log about a file that has changed since the last reading. It is returned
  /// once, when no file has changed between two calls, so that writers have time to finish.
  package mutating func takeChange() -> String? {
    noteChanges() ? nil : pendingChange.take()
  }

  /// Whether ``takeChange()`` has seen a change that it has not returned yet.
  package var hasPendingChange: Bool { pendingChange != nil }

  /// Whether a file has changed since the last call or reading.
  private mutating func noteChanges() -> Bool {
    let changes = [
      file.haveChanged() ? "the settings file" : nil,
      secrets.haveChanged() ? (aclFile == nil ? "a password file" : "a password or ACL file") : nil,
      certificates.haveChanged() ? "a certificate or key" : nil,
    ]
    guard let first = changes.compactMap(\.self).first else { return false }
    pendingChange = "\(first) has changed"
    return true
  }

  /// Reads the current settings and collects all mistakes. Throws if the file cannot be read, or is
  /// empty.
  package mutating func reading() throws(Failure) -> SettingsReading {
    pendingChange = nil
    var content: SettingsFile?
    if let path = command["config"] {
      file = WatchedFiles([path])
      content = SettingsFile(name: path, bytes: try Self.contents(of: path))
      if content?.isBlank == true, path != "/dev/null" {
        throw Failure(
          .configuration,
          "the settings file \(path) is empty. If that is intended, write the line "
            + "'\(SettingsFile.endLine)' into it")
      }
    }
    hasEndMark = content?.hasEndMark ?? true
    let reading = table.reading(command, file: content)
    secrets = WatchedFiles(reading.settings.secretFiles)
    aclFile = reading.settings.has("acl-file") ? reading.settings["acl-file"] : nil
    certificates = WatchedFiles(reading.settings.tlsFiles)
    for path in secrets.paths where knownSecrets[path] == nil {
      knownSecrets[path] = SavedSecret(at: path, isACLFile: path == aclFile)
    }
    return reading
  }

  /// The last step before the settings of the last reading replace those in use. Call it after all
  /// files that they name were read.
  /// - Throws: if a file may be half-written in a way that admits more clients.
  package mutating func accept(
    _ new: EffectiveSettings, insteadOf used: EffectiveSettings
  ) throws(Failure) {
    try requireEndMark(toGiveUp: used.protections(missingFrom: new))
    var saved: [String: SavedSecret] = [:]
    for path in secrets.paths {
      let secret = SavedSecret(at: path, isACLFile: path == aclFile)
      if let former = knownSecrets[path], secret.mayBeCut(after: former) {
        throw secret.refusal(at: path)
      }
      saved[path] = secret
    }
    // Otherwise the caller may have read something else than what was checked here.
    if noteChanges() { throw Failure(.configuration, "a file has changed while it was read") }
    knownSecrets = saved
  }

  /// The sizes of the accepted password and ACL files, as lines for
  /// ``requireWholeSecrets(after:)``.
  package var secretSizes: [String] { knownSecrets.map { "\($1.size) \($0)" }.sorted() }

  /// Throws if a file of the first reading may have been cut short since another process had these
  /// ``secretSizes``. Other lines are ignored.
  package func requireWholeSecrets(after lines: [String]) throws(Failure) {
    for line in lines {
      let words = line.split(separator: " ", maxSplits: 1).map(String.init)
      guard words.count == 2, let size = Int(words[0]), let secret = knownSecrets[words[1]],
        secret.mayBeCut(afterSize: size)
      else { continue }
      throw secret.refusal(at: words[1])
    }
  }

  /// Throws if the settings file of the last reading lacks these protections, and does not show
  /// that it is complete.
  package func requireEndMark(toGiveUp missing: [String]) throws(Failure) {
    guard hasEndMark || missing.isEmpty else {
      throw Failure(
        .configuration,
        "the settings file may be incomplete, because it no longer has "
          + "\(missing.joined(separator: ", ")). If that is intended, add "
          + "'\(SettingsFile.endLine)' as its last line")
    }
  }

  /// The path of the settings file; `nil`: there is none.
  package var path: String? { command["config"] }

  /// Throws if a new process, which has nothing to compare with, would start with files that
  /// ``accept(_:insteadOf:)`` refuses. Other mistakes are left to that process, whose version may
  /// know more settings.
  package func checkRestart(insteadOf used: EffectiveSettings) throws(Failure) {
    var copy = self
    let new = try copy.reading().settings
    try copy.accept(new, insteadOf: used)
  }

  /// Reads the current settings. Throws with all mistakes.
  package mutating func read() throws(Failure) -> EffectiveSettings { try reading().settled() }

  /// The content of a settings file, at most one byte more than ``ConfigLimits/fileBytesMax``.
  static func contents(of path: String) throws(Failure) -> [UInt8] {
    if let bytes = Files.bytes(in: path, max: ConfigLimits.fileBytesMax + 1) { return bytes }
    throw Failure(
      .configuration, "cannot read the settings file \(path): \(String(cString: strerror(errno)))")
  }
}

extension SettingsReading {
  /// The settings. Throws with all mistakes.
  package func settled() throws(Failure) -> EffectiveSettings {
    do throws(SettingsError) {
      return try checked()
    } catch {
      throw Failure(error.isOnlyInFile ? .configuration : .usage, error.description)
    }
  }
}
