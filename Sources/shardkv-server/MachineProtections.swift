import Glibc
import KVArguments
import KVBasics
import KVDaemon
import KVSettings
import KVShardMap

/// The names of the settings with which `start` has last guarded a replica. They are in a file of
/// the replica's own folder, so that each copy of the folder has them.
enum MachineProtections {
  private static let name = "protections"

  /// Records them, except in an adopted folder, which its old unit may run again.
  static func save(_ given: EffectiveSettings, in path: String) throws(Failure) {
    let names = given.protectionsInUse
    guard hasNameFromStart(path), read(in: path) != names else { return }
    let (draft, bytes) = ("\(path)/\(name).tmp", Array(lines(names).utf8))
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
  static func require(in path: String, _ own: ReplicaAddress?, _ given: EffectiveSettings)
    throws(Failure)
  {
    // Version 0.4 wrote no such file, but required logins or certificates beyond loopback.
    let isExposed = hasNameFromStart(path) && own.flatMap { Endpoint($0.peer) }?.isLoopback == false
    let least = isExposed && !given.isGiven("tls-client-ca") ? ["require-login"] : []
    let missing = given.leavesOut(read(in: path) ?? least)
    guard !missing.isEmpty else { return }
    throw Failure(
      .configuration,
      "\(path) is a replica of a machine, and would be open to others without "
        + "\(missing.joined(separator: ", ")). Run the machine with 'shardkv-server start', or "
        + "give these settings")
  }

  private static func read(in path: String) -> [String]? {
    Files.text("\(path)/\(name)", max: 4_096)?.split(separator: "\n").map(String.init)
  }

  private static func hasNameFromStart(_ path: String) -> Bool {
    (Files.resolved(path) ?? path).split(separator: "/").last.map {
      MachineFolder.isOwnName(String($0))
    } ?? false
  }
}
