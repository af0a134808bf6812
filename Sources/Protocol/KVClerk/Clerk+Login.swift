import KVAccess
import KVWire

extension Clerk {
  /// Sets the login for new connections; `nil`: none.
  package mutating func logIn(with credentials: Credentials?) { settings.credentials = credentials }

  /// A node refused the login. When all known nodes have refused a new clerk, its operations fail,
  /// because repeating them is useless.
  ///
  /// If the clerk has a configuration, its password was accepted before. Then only this node may be
  /// wrong, or may not know a new password yet.
  mutating func loginRejected(at index: Int, _ reason: Reason) {
    endpoints[index].rejectsLogin = true
    guard configuration == nil,
      controllers.allSatisfy({ address in
        endpointIndex[address].map { endpoints[$0].rejectsLogin } ?? false
      })
    else { return }
    // Later operations try again, because the password may be corrected.
    for place in endpoints.indices { endpoints[place].rejectsLogin = false }
    for key in operations.keys(where: \.work.isUser) {
      fail(OperationID(rawValue: key), .invalid, reason.at(endpoints[index].address))
    }
  }
}
