import KVMachines

/// Decides which machines a supervisor greets each second, and notes those that would not let it
/// log in after a restart.
///
/// While all is well, it greets one member after the other. While a recovery may be needed, it
/// greets every machine that may have a replica, even a removed one. Whoever recovers such a
/// machine then learns of this one: see ``RollCall``.
struct GreetingRound: Sendable {
  private let options: SupervisorOptions
  /// See ``Assignment/lacksLeader``.
  var lacksLeader = false
  /// The members that have not been greeted since the settings have changed.
  private var unchecked: Set<String> = []
  /// The members that do not accept the newest node password.
  private var refusing: Set<String> = []

  init(_ options: SupervisorOptions) { self.options = options }

  /// - Parameters:
  ///   - isSettled: whether the machine runs its replicas, and the controllers answer it.
  ///   - now: monotonic nanoseconds.
  func addresses(in file: MachineFile, isSettled: Bool, now: UInt64) -> [String] {
    var addresses = options.founding.join + unchecked.union(refusing).filter(file.machines.contains)
    if !options.bugs.contains(.formerMachinesForgotten) { addresses += file.formerMachines }
    if !isSettled || lacksLeader {
      addresses += file.machines + file.newcomers
      if !options.bugs.contains(.removedMachinesForgotten) { addresses += file.removedMachines }
    } else if !file.machines.isEmpty {
      // Any of them may know of a recovery, or need to.
      addresses.append(file.machines[Int(now / second % UInt64(file.machines.count))])
    }
    return addresses
  }

  mutating func noteNewSettings(in file: MachineFile) { unchecked = Set(file.machines) }

  /// Takes the result of a greeting.
  mutating func note(_ address: String, refusesPassword: Bool) {
    unchecked.remove(address)
    if refusesPassword { refusing.insert(address) } else { refusing.remove(address) }
  }

  /// Adds what is known about the node password.
  func report(to condition: inout MachineCondition, in file: MachineFile) {
    if file.machines.contains(where: unchecked.contains) { condition.hasUnreadSettings = true }
    condition.refusedBy = refusing.filter(file.machines.contains).sorted()
    guard let first = condition.refusedBy.first else { return }
    condition.warnings.append("\(first.hostPart) does not accept its newest node password")
  }
}
