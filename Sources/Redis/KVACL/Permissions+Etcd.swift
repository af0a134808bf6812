import KVAccess
import KVEtcdMessages

/// The check for the keys of etcd's API, whether a client uses gRPC, JSON or the native protocol.
extension Permissions {
  /// `nil`: the operation is allowed as far as it names its keys. Carry it out ``limited(_:)``.
  package func denial(of operation: NamespaceOperation, in name: NamespaceName) -> Denial? {
    guard name.bytes == namespace, !etcdKeys.all.isEmpty else {
      let user = String(decoding: user, as: UTF8.self)
      return Denial(
        .database, name.bytes, user: self.user,
        detail: "User \(user) has no permissions to access the namespace '\(name)'")
    }
    switch operation {
    case .keys(let request): return denial(of: request)
    case .changes(let request): return denial(of: KeySpan(request.key, request.rangeEnd), .read)
    case .size(let request): return denial(of: KeySpan(request.key, request.rangeEnd), .read)
    case .held(let key, _): return denial(of: KeySpan(key, []), .read)
    case .locks: return has(.all, .read) ? nil : Denial(.command, "locks".utf8, user: user)
    case .compact: return has(.all, .write) ? nil : Denial(.command, "compact".utf8, user: user)
    case .grant, .renew, .revoke:
      let mayWrite = etcdKeys.all.contains { $0.access.contains(.write) }
      return mayWrite ? nil : Denial(.command, "lease".utf8, user: user)
    // Only nodes send these.
    case .expire, .age, .limited: return Denial(.command, "lease".utf8, user: user)
    case .timeToLive, .leases, .revision, .status, .members: return nil
    }
  }

  /// The operation with the condition that its leases have no keys of others, which only the
  /// namespace knows.
  package func limited(_ operation: NamespaceOperation) -> NamespaceOperation {
    let access: KeyAccess = operation.isWrite ? .write : .read
    if operation.usedLeases.isEmpty || has(.all, access) { return operation }
    return .limited(
      operation, to: etcdKeys.all.filter { $0.access.contains(access) }.compactMap(\.span))
  }

  /// As in etcd, both branches of a transaction must be allowed.
  private func denial(of request: RequestOp) -> Denial? {
    var needed: [(KeySpan, KeyAccess)] = []
    if let range = request.range { needed.append((KeySpan(range.key, range.rangeEnd), .read)) }
    if let put = request.put {
      needed.append((KeySpan(put.key, []), put.wantsPrevious ? .both : .write))
    }
    if let deletion = request.deleteRange {
      let span = KeySpan(deletion.key, deletion.rangeEnd)
      needed.append((span, deletion.wantsPrevious ? .both : .write))
    }
    needed += request.txn?.comparisons.map { (KeySpan($0.key, $0.rangeEnd), .read) } ?? []
    for (span, access) in needed { if let denial = denial(of: span, access) { return denial } }
    for nested in request.txn.map({ $0.success + $0.failure }) ?? [] {
      if let denial = denial(of: nested) { return denial }
    }
    return nil
  }

  private func denial(of span: KeySpan, _ access: KeyAccess) -> Denial? {
    let isAllowed = [KeyAccess.read, .write].allSatisfy { !access.contains($0) || has(span, $0) }
    return isAllowed ? nil : Denial(.key, span.start, user: user)
  }

  /// Whether the rules together cover a range.
  private func has(_ span: KeySpan, _ access: KeyAccess) -> Bool {
    // No key is empty.
    var next = span.start.isEmpty ? [0] : span.start
    while let rule = etcdKeys.position(ofRuleFor: next, access),
      let covering = etcdKeys.all[rule].span
    {
      guard let end = covering.end, span.contains(end) else { return true }
      next = end
    }
    return false
  }
}

extension KeyPermission {
  /// `nil`: it names neither one key nor a prefix.
  fileprivate var span: KeySpan? {
    pattern.literal.map { literal in
      guard literal.isPrefix else { return KeySpan(literal.bytes, []) }
      let (key, rangeEnd) = KeySpan.fields(ofPrefix: literal.bytes)
      return KeySpan(key, rangeEnd)
    }
  }
}

extension KeySpan {
  fileprivate static let all = KeySpan([0], [0])
}
