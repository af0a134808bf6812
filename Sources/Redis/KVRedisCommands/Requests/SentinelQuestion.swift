/// A question that clients ask Redis Sentinel to find the only server that they may write to.
package enum SentinelQuestion: Hashable, Sendable {
  case address(of: [UInt8])
  case master([UInt8])
  case masters
  case replicas(of: [UInt8])
  case sentinels(of: [UInt8])
  case quorum(of: [UInt8])
  case ownID

  /// The name of the master that the question is about.
  package var master: [UInt8]? {
    switch self {
    case .address(let name), .master(let name), .replicas(let name), .sentinels(let name),
      .quorum(let name):
      name
    case .masters, .ownID: nil
    }
  }
}
