import KVBasics
import KVMachines

/// What a member finds out before its replicas start: that its address leads to itself and not to
/// the machine of which its folder is a copy, and whether others know of a recovery. Times are
/// monotonic nanoseconds.
struct StartCheck: Sendable {
  enum Finding: Sendable {
    /// A machine with the same id runs at this address.
    case original(String)
    /// The machine has left this address for the one in its options.
    case moved(from: String)
    /// Nobody answers at its address.
    case unreached(String)
  }

  /// How long to wait for the first answer from the stored address.
  private static let answerTime = 3 * second / 2
  /// How long to wait for machines that do not answer. A member that has greeted this machine in
  /// vain tries again within that time.
  private static let greetingTime = 4 * second

  private let options: SupervisorOptions
  private let startedAt: UInt64
  /// The stored address, until the machine has reached itself there or has moved.
  private(set) var address: String?
  private var hasFirstResult = false
  /// Whether the machine may use its address.
  private(set) var hasAddress: Bool
  /// The machines that have not answered yet; empty if that no longer matters.
  private var unheard: Set<String>

  /// - Parameter saved: `nil`, or without a cluster: there is nothing to check.
  init(_ options: SupervisorOptions, saved: MachineFile?, now: UInt64) {
    (self.options, startedAt) = (options, now)
    let member = saved.flatMap { $0.cluster != nil && !$0.address.isEmpty ? $0 : nil }
    (address, hasAddress) = (member?.address, member == nil)
    unheard = options.bugs.contains(.startsAtOnce) ? [] : Set(member?.machines ?? [])
    if let address { unheard.remove(address) }
  }

  var mayStart: Bool { hasAddress && unheard.isEmpty }
  /// Whether only an operator can help.
  var lacksAddress: Bool { hasFirstResult && !hasAddress }

  /// What to tell the operator of a machine that ``lacksAddress``.
  static func advice(for address: String) -> String {
    "this machine does not reach itself at \(address). If its address has changed, give the new "
      + "one with --advertise; if that of most machines has, use 'shardkv-server move'. If its "
      + "folder is a copy, empty it. If its log reports a failure of TLS, correct that first"
  }

  /// Takes an answer to a greeting.
  mutating func take(_ other: Introduction, from peer: String, own: Introduction) -> Finding? {
    unheard.remove(peer)
    if other.hasControllers { unheard = [] }
    guard let address else { return nil }
    guard peer == address else {
      // Behind some routers, only others reach a machine at its address.
      if other.callerHost == address.hostPart, hasFirstResult { hasAddress = true }
      return nil
    }
    if other.machine.id == own.machine.id, other.run != own.run { return .original(address) }
    guard other.run == own.run else { return noteNoAnswer() }
    let finding = options.machine.address.isEmpty ? nil : noteNoAnswer()
    (self.address, hasAddress) = (nil, true)
    if case .moved? = finding { return finding }
    return nil
  }

  /// Takes the failure of a greeting.
  mutating func take(silenceOf peer: String) -> Finding? { peer == address ? noteNoAnswer() : nil }

  /// The controllers would have told of a recovery.
  mutating func noteAssignment() { unheard = [] }

  mutating func advance(now: UInt64) -> Finding? {
    if now >= startedAt + Self.greetingTime { unheard = [] }
    return now >= startedAt + Self.answerTime ? noteNoAnswer() : nil
  }

  private mutating func noteNoAnswer() -> Finding? {
    guard let address, !hasFirstResult else { return nil }
    let given = options.machine.address
    hasFirstResult = true
    hasAddress = !given.isEmpty || options.bugs.contains(.cloneRuns)
    if options.bugs.contains(.cloneRuns) { self.address = nil }
    guard !given.isEmpty, given != address else { return .unreached(address) }
    self.address = nil
    return .moved(from: address)
  }
}
