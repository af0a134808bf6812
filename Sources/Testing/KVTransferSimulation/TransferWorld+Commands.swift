import KVBasics
import KVSimulation
import KVTransfers

/// An operator who runs a command until it reports success.
extension TransferWorld {
  /// After so many attempts the faults end, and the next ones must succeed.
  private static let attempts = (disturbed: 5, all: 8)

  /// When a client may flush the cluster.
  enum Flushes {
    case never
    /// FLUSHALL, at any time.
    case always
    /// FLUSHALL or FLUSHDB, between attempts and while keys are being stored.
    case beforeLastCheck
  }

  /// - Parameter body: runs the command; `nil`: it has reported that it is not complete.
  func succeed<Value>(
    _ name: String, flushes: Flushes, _ body: (TransferClient, SimulatedCommand) throws -> Value?
  ) throws -> Value {
    var problem = "interrupted"
    for attempt in 0..<Self.attempts.all {
      lab.simulator.trace("\(name) begins")
      let (client, command) = try startCommand()
      let isDisturbed = attempt < Self.attempts.disturbed
      if isDisturbed { plan(for: command, flushes) }
      var value: Value?
      do {
        value = try body(client, command)
      } catch let failure as Failure where ![.damagedData, .internalError].contains(failure.code) {
        problem = failure.message
        lab.simulator.trace("\(name) fails: \(problem)")
      }
      count(command.messages)
      command.kill()
      try endFaults()
      if let value { return value }
      totals[.failedTransfers] += 1
      if flushes == .beforeLastCheck, isDisturbed, random.chance(0.3) { try flush(flushes) }
      // Until then, nodes keep the states of commands that were killed.
      if attempt + 1 == Self.attempts.disturbed { try lab.run(milliseconds: 61_000) }
    }
    throw LabFailure("\(name) does not succeed without faults: \(problem)")
  }

  func startCommand() throws -> (TransferClient, SimulatedCommand) {
    let command = SimulatedCommand(self)
    let client = TransferClient(
      command, try lab.query(), timeout: 5_000 * nanosecondsPerMillisecond,
      patience: 20_000 * nanosecondsPerMillisecond, bugs: lab.settings.bugs)
    return (client, command)
  }

  /// Besides the faults at random times, some hit the command at random steps, however fast it is.
  private func plan(for command: SimulatedCommand, _ flushes: Flushes) {
    beginFaults()
    let steps = [20, 60, 300][random.next(in: 0..<3)]
    if random.chance(0.3) {
      var reader = SlowReader(
        seed: random.next(), pauseMilliseconds: random.next(in: 1_000...12_000))
      command.outputDelay = { reader.nextDelay() }
    }
    var budget = 4
    command.disturb = { [unowned self] command in
      if command.isStoring, random.chance(0.1) { writeOnce() }
      guard budget > 0, random.next(in: 0..<steps) < (command.isStoring ? 2 : 1) else { return }
      budget -= 1
      switch random.next(in: 0..<8) {
      case 0: command.kill()
      case 1: command.isInterrupted = true
      case 2...3 where flushes == .always || flushes == .beforeLastCheck && command.isStoring:
        do {
          // A flush with an unknown outcome could take effect after the command has ended.
          try endFaults()
          try flush(flushes)
          beginFaults()
        } catch {
          lab.simulator.fail(.noProgress, "\(error)")
        }
      default: strike()
      }
    }
  }

  private func flush(_ flushes: Flushes) throws {
    try flush(database: flushes == .always ? nil : [nil, nil, 0, 3, 5][random.next(in: 0..<5)])
  }

  private func count(_ messages: [String]) {
    totals[.restartedBackups] += messages.count { $0.hasPrefix("Starting again") }
    totals[.resumedRestores] += messages.count { $0.hasPrefix("Continuing") }
    totals[.repeatedRestores] += messages.count { $0.hasPrefix("Storing the keys") }
  }
}
