/// The right of a user. Each right includes the ones before it.
package enum Right: String, CaseIterable, Comparable, Sendable {
  /// Read keys, and see the state of the cluster.
  case read
  /// Change keys.
  case write
  /// Change the cluster and settings, delete all keys at once, and manage other clients.
  case administer

  private var rank: UInt8 {
    switch self {
    case .read: 0
    case .write: 1
    case .administer: 2
    }
  }

  package static func < (left: Self, right: Self) -> Bool { left.rank < right.rank }
}
