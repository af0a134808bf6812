import Glibc
import KVArguments
import KVBasics
import KVDaemon
import KVEventLoop
import KVLinks
import KVMachines
import KVNode
import KVServices
import KVSettings
import KVStorage
import KVSupervisor

/// Runs a machine until it is stopped. Everything that can be checked here is checked before the
/// data folder changes.
func start(_ command: ParsedCommand) throws {
  HarmlessSignals.ignore()
  let nextStart = NextStart(command)
  let settings = try StartSettings(command)
  let (given, path, found, setup) = (settings.given, settings.path, settings.found, settings.setup)
  if command.isOn("test") {
    try settings.encryption.check()
    return EventLog.put("The settings are valid.\n", on: STDOUT_FILENO)
  }
  var log = try EventLog(given)
  log.source = "machine"
  _ = raiseDescriptorLimit()
  let loop = Loop(limits: .store)
  loop.catchSignals([SIGTERM, SIGINT, SIGCHLD] + HarmlessSignals.numbers)
  // The lock says more than a port in use if the same command runs twice.
  var folder = found.saved == nil ? nil : try MachineFolder(path)
  let processes = try ReplicaProcesses(
    settings.command, given, setup, folder: path, adopted: found.file.replicas)
  try listen(loop, setup, processes.clientPorts)
  if folder == nil { folder = try MachineFolder(path) }
  guard let folder, try MachineFolder.read(at: path) == found.saved else {
    throw Failure(.temporary, "another process has just changed \(path): try again")
  }
  log.write(.info, "\(version) supervises \(path) at \(setup.options.listen), process \(getpid())")
  for sentence in found.notes + processes.notes { log.write(.info, sentence) }
  for sentence in setup.warnings(found.file) { log.write(.warning, sentence) }
  let supervisor = MachineSupervisor(
    setup.options, saved: found.saved, file: found.file, seed: .random(in: .min ... .max),
    now: Loop.now())
  var machine = MachineLoop(
    supervisor: supervisor,
    links: SupervisorLinks(
      settings.node, greetings: .peers, clerk: .clerk, seed: .random(in: .min ... .max)),
    loop: loop, folder: folder, probe: DiskProbe(path), processes: processes, log: log,
    setup: setup, source: settings.source, given: given, encryption: settings.encryption,
    nextStart: nextStart, saved: found.saved)
  guard let refusal = machine.run() else { return log.write(.info, "stopped") }
  log.write(.error, refusal)
  var failure = Failure(.configuration, refusal)
  failure.isLogged = true
  throw failure
}

/// Opens the supervisor's port, and keeps those for clients from other programs.
private func listen(_ loop: Loop, _ setup: MachineSetup, _ clientPorts: [ClientPort])
  throws(Failure)
{
  var flag = "listen"
  do throws(LoopError) {
    _ = try loop.listen(on: setup.options.listen, for: .node, PortLimits(acceptedMax: 2_048))
    let ports = MachinePorts(base: setup.port)
    for port in setup.isNew ? [ports.controller, ports.replicas.lowerBound] : [] {
      _ = try loop.freeAddress("\(setup.options.listen.hostPart):\(port)")
    }
    for port in clientPorts {
      flag = port.flag
      try loop.reserve(port.address)
    }
  } catch {
    throw Failure(
      error.mayPass ? .temporary : .configuration, "\(error); use --\(flag) to give another address"
    )
  }
}
