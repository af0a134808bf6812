import KVBasics
import KVMachines
import KVPorts

/// The machines that greet this one, but follow other controllers: those of another cluster, or
/// those of a rival. That is a recovery of this cluster which did not know of another, or which
/// the controllers have rejected.
struct Strangers: Sendable {
  enum Verdict {
    /// The other machine is no stranger.
    case follow
    case ignore(LogEvent?)
    /// This machine gives up its own recovery.
    case yield
  }

  private static let warningNanoseconds = 60 * second

  private var logged: Set<String> = []
  /// The last rival that has not yielded, and when it was heard, in monotonic nanoseconds.
  private var rival: (address: String, heardAt: UInt64)?
  /// The recovery that the controllers must decide about, and the last one that they have accepted.
  private(set) var claim: RecoveryClaim?
  private var conceded: ControllerRecovery?

  /// - Parameter hasControllers: whether this machine's controllers answer it.
  mutating func judge(
    _ theirs: KnownCluster, at address: String, own: KnownCluster, hasControllers: Bool, now: UInt64
  ) -> Verdict {
    guard theirs.id == own.id else {
      return ignore(
        address, "\(address) belongs to cluster \(theirs.id), but this machine to \(own.id)")
    }
    guard own.recoveries.isRival(of: theirs.recoveries) else {
      if rival?.address == address { rival = nil }
      guard hasControllers, let new = RecoveryClaim(of: theirs, after: own.recoveries),
        new.recovery != conceded
      else { return .follow }
      claim = new
      return .ignore(nil)
    }
    if Self.yields(own, to: theirs) { return .yield }
    rival = (address, now)
    return ignore(address, Self.clause(about: address))
  }

  /// Takes the controllers' decision about the ``claim``. Those of version 0.4 cannot object.
  mutating func follow(_ assignment: Assignment) {
    guard let open = claim else { return }
    if assignment.conceded == open.recovery || assignment.sender == nil {
      (claim, conceded) = (nil, open.recovery)
    } else if assignment.recoveries.lineage.count > open.position {
      claim = nil
    }
  }

  /// A side with several controllers never yields, since it may have served for months, and neither
  /// does one that has rejected a recovery. Of two with one controller each, the later recovery
  /// stays, because its operator has given up all other machines.
  ///
  /// But a side stays if only it has recovered a group, and that has served clients. The rival's
  /// controllers would take that group over, and may take away shards with its new writes.
  private static func yields(_ own: KnownCluster, to theirs: KnownCluster) -> Bool {
    guard own.controllers.count == 1, let last = own.recoveries.lineage.last, last != .veto,
      let other = theirs.recoveries.lineage.last
    else { return false }
    if theirs.controllers.count > 1 || other == .veto { return true }
    let haveTheyServed = theirs.recoveries.hasServedGroup(unknownTo: own.recoveries)
    let hasServed = own.recoveries.hasServedGroup(unknownTo: theirs.recoveries)
    return haveTheyServed == hasServed ? last.time < other.time : haveTheyServed
  }

  /// The clause about a rival that goes on; `nil`: there is none.
  func warning(now: UInt64) -> String? {
    rival.flatMap {
      now < $0.heardAt + Self.warningNanoseconds ? Self.clause(about: $0.address) : nil
    }
  }

  private static func clause(about address: String) -> String {
    "\(address) follows another recovery of this cluster. If it does not give way, both sides "
      + "accept writes: stop the machines of one, and empty their folders"
  }

  private mutating func ignore(_ address: String, _ text: String) -> Verdict {
    let isNew = logged.count < Machine.countMax && logged.insert(address).inserted
    return .ignore(isNew ? LogEvent(.warning, text) : nil)
  }
}
