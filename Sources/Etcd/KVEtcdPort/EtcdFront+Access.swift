import KVACL
import KVAccess
import KVEtcdMessages

/// What the user of a call may do.
extension EtcdFront {
  /// The operation as it is carried out for a call. Throws if its user may not do it. All that a
  /// call asks of a namespace comes here first, and a watcher as a request for the history of its
  /// range.
  mutating func authorize(_ operation: NamespaceOperation, of call: Call) throws(EtcdError)
    -> NamespaceOperation
  {
    let login = call.login
    let denial =
      login.right < .write && operation.isWrite
      ? Denial(.command, "\(call.method)".utf8, user: login.name)
      : login.permissions?.denial(of: operation, in: call.name)
    guard let denial else { return login.permissions?.limited(operation) ?? operation }
    denials.append((denial.arriving(by: .etcd), call.from))
    throw .permissionDenied
  }

  /// The leader has refused an operation, because its lease has keys of another user.
  mutating func noteForeignLease(for purpose: Purpose) {
    switch purpose {
    case .call(let id), .recipe(let id):
      guard let call = calls[id] else { return }
      let detail = "User \(call.login.text) has no permissions to access all keys of a lease"
      let denial = Denial(.key, "lease".utf8, user: call.login.name, detail: detail)
      denials.append((denial.arriving(by: .etcd), call.from))
    case .watch, .withdrawal: break
    }
  }
}
