/// Why an action for a client has no result.
package enum ActionRefusal: Equatable, Sendable {
  /// The action was certainly not carried out, and is repeated, because the leader or the owner of
  /// the shard may change.
  case notNow
  case overloaded
  /// A script has kept the group from writing for too long. Nothing was carried out.
  case busy
  case noRoom
  /// The action may have been carried out, or may still be.
  case unknown
  /// The receiver does not understand the action.
  case invalid(String)
  /// The action was certainly not carried out. The client may try again.
  case failed(String)
}
