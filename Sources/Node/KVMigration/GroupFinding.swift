/// Something that a service has learned about its group, and that its replica must report or cannot
/// continue with.
package enum GroupFinding: Hashable, Sendable {
  case warning(String)
  /// The group continues without this replica, for this reason.
  case superseded(String)
  /// No replica of the group can continue, for this reason.
  case dissolved(String)
  /// Like `dissolved`, because the group had shards and this leader knows of none. That holds only
  /// if no other replica has led the group in the meantime.
  case createdAgain(String)
}
