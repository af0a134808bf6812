import KVArguments
import KVBasics
import KVDaemon
import KVEventLoop
import KVLinks
import KVMachines
import KVServices
import KVSettings
import KVShardMap
import KVSupervisor

/// Runs a ``RollCall`` at the port of a stopped machine.
enum GreetingListener {
  /// Throws a ``LoopError`` if the port cannot be opened.
  static func listen(as file: MachineFile, in cluster: ClusterID, _ given: EffectiveSettings) throws
    -> RollCall
  {
    var settings = try NodeSettings(given)
    // A stranger must not name the addresses to which this command then sends the password.
    if settings.access.nodePassword != nil { settings.access.requiresLogin = true }
    var rollCall = RollCall(cluster: cluster, settings)
    // A machine that was adopted and never started has no port.
    guard let own = Endpoint(file.address) else { return rollCall }
    let loop = Loop()
    try NodeEncryption(given).secure(loop)
    // Behind a router, the machine does not have its own address.
    let everyAddress = "\(own.host.contains(":") ? "[::]" : "0.0.0.0"):\(own.port)"
    let usual = given["listen"] ?? (own.isLoopback ? file.address : everyAddress)
    if (try? loop.listen(on: usual, for: .node, PortLimits(acceptedMax: 2_048))) == nil {
      _ = try loop.listen(on: file.address, for: .node, PortLimits(acceptedMax: 2_048))
    }
    defer { loop.stopListening() }
    let deadline = Loop.monotonic() + RollCall.duration
    while Loop.monotonic() < deadline {
      var inputs: [LinkInput] = []
      loop.poll(until: deadline, into: &inputs)
      for input in inputs { loop.perform(rollCall.take(input, now: Loop.now())) }
      loop.flush()
    }
    return rollCall
  }
}
