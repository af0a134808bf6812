import KVBasics
import KVMachines
import KVPorts

/// The machines that greet this one, but follow other controllers: those of another cluster, or
/// those of a rival, which is a second recovery of this cluster that did not know of the first.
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

  /// A side with several controllers never yields, since it may have served for months. Of two with
  /// one each, the later recovery stays, because its operator has given up all other machines.
  mutating func judge(_ theirs: KnownCluster, at address: String, own: KnownCluster, now: UInt64)
    -> Verdict
  {
    guard theirs.id == own.id else {
      return ignore(
        address, "\(address) belongs to cluster \(theirs.id), but this machine to \(own.id)")
    }
    guard own.recoveries.isRival(of: theirs.recoveries) else {
      if rival?.address == address { rival = nil }
      return .follow
    }
    let isEarlier = own.recoveries.lineage.last ?? 0 < theirs.recoveries.lineage.last ?? 0
    if own.controllers.count == 1, theirs.controllers.count > 1 || isEarlier {
      return .yield
    }
    rival = (address, now)
    return ignore(address, Self.clause(about: address))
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
