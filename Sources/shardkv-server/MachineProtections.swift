import Glibc
import KVArguments
import KVBasics
import KVDaemon
import KVSettings
import KVShardMap

/// Throws if `run` would serve a replica of a machine with less protection than `start` has given
/// it. An option that is switched off explicitly is the operator's decision.
func requireProtectionsOfMachine(_ path: String, _ own: ReplicaAddress?, _ given: EffectiveSettings)
  throws(Failure)
{
  let real = Files.resolved(path) ?? path
  guard let slash = real.lastIndex(of: "/"),
    MachineFolder.isOwnName(String(real[slash...].dropFirst()))
  else { return }
  let parent = String(real[..<slash])
  // Beyond loopback, `start` has always required logins or certificates.
  let isExposed = own.flatMap { Endpoint($0.peer) }?.isLoopback == false
  let least = isExposed && !given.isGiven("tls-client-ca") ? ["require-login"] : []
  let missing = given.leavesOut((try? MachineFolder.read(at: parent))?.protections ?? least)
  guard !missing.isEmpty else { return }
  throw Failure(
    .configuration,
    "\(path) is a replica of a machine, and would be open to others without "
      + "\(missing.joined(separator: ", ")). Run the machine with 'shardkv-server start', or give "
      + "these settings")
}
