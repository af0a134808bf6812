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

  /// Ends what a call waits for as far as its user may no longer do it. Its later requests are
  /// checked when they arrive.
  mutating func endForbiddenWork(of call: Call, _ id: CallID) {
    if call.method == .watch {
      let place: Int = place(of: call.name)
      let forbidden = watches[place].ranges(of: id).filter {
        (try? authorize(.changes($0), of: call)) == nil
      }
      return watches[place].deny(Set(forbidden), on: id)
    }
    let operation: NamespaceOperation? =
      call.method.waits
      ? recipes.running[id]?.recipe.claim : ranges.request(of: id).map { .range($0) }
    guard let operation, (try? authorize(operation, of: call)) == nil else { return }
    end(id, with: .permissionDenied)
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
