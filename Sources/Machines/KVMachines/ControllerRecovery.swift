import KVJSON

/// A recovery that included the controllers: an entry of ``Recoveries/lineage``.
package struct ControllerRecovery: Hashable, Sendable {
  /// Controllers that work record this to reject a recovery. That makes them its rivals, for good.
  package static let veto = ControllerRecovery(time: 0, machine: MachineID(rawValue: .max))

  /// Milliseconds since 1970.
  package var time: UInt64
  /// The machine from whose folder it was made.
  package var machine: MachineID

  package init(time: UInt64, machine: MachineID) { (self.time, self.machine) = (time, machine) }
}

/// A recovery that gives up controllers which still work. A machine that hears of one asks them
/// before it follows, because the recovery may have been made from a copy or an outdated folder.
package struct RecoveryClaim: Hashable, Sendable {
  package var recovery: ControllerRecovery
  /// Its index in the lineage.
  package var position: Int
  /// Whether the recovered cluster still has only one controller.
  package var isAlone: Bool

  /// The first recovery that `theirs` has had since the `known` ones; `nil`: there is none.
  package init?(of theirs: KnownCluster, after known: Recoveries) {
    let lineage = theirs.recoveries.lineage
    guard let position = lineage.dropFirst(known.lineage.count).firstIndex(where: { $0 != .veto })
    else { return nil }
    (recovery, self.position) = (lineage[position], position)
    isAlone = theirs.controllers.count == 1
  }
}

extension ControllerRecovery: JSONCoded {
  package var json: JSON { .fields(["time": time.json, "machine": machine.json]) }

  package init(json: JSON) throws(DocumentError) {
    try self.init(time: json.read("time"), machine: json.read("machine"))
  }
}

extension RecoveryClaim: JSONCoded {
  package var json: JSON {
    .fields(["recovery": recovery.json, "position": position.json, "alone": isAlone.json])
  }

  package init(json: JSON) throws(DocumentError) {
    (recovery, position) = try (json.read("recovery"), json.read("position"))
    isAlone = try json.read("alone")
  }
}
