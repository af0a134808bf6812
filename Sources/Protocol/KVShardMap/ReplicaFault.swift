/// Why a replica does not count towards the health of its group. `status`, the probes and the
/// planner all go by this.
package enum ReplicaFault: String, CaseIterable, Sendable {
  /// Its leader does not hear it.
  case silent
  /// It may have lost data that it had acknowledged.
  case doubt
  /// It lacks what its group has committed some seconds ago.
  case behind
  case diskHangs
  /// Its disk refuses writes, as a read-only one does.
  case diskFails
  /// It accepts no more entries.
  case diskFull
  /// It stores entries, but less than the reserve is left, so the data cannot grow there.
  case diskLow
  case folderLost

  /// Whether it lasts however much data the replica gets.
  package var isOfDisk: Bool { ![.silent, .doubt, .behind].contains(self) }

  /// A clause for people about the replica.
  package var clause: String {
    switch self {
    case .silent: "its leader does not hear it"
    case .doubt: "it may lack data that it has acknowledged"
    case .behind: "it has not caught up with its leader"
    case .diskHangs: "its disk does not respond"
    case .diskFails: "its disk refuses writes"
    case .diskFull: "its disk is full"
    case .diskLow: "its disk is nearly full"
    case .folderLost: "its data folder is gone"
    }
  }
}
