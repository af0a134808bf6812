import KVClerk
import KVEtcdMessages
import KVWire

extension KVClient {
  /// A keyspace of etcd's API. It exists from its first write on.
  ///
  /// - Parameter name: 1 to 64 letters, digits, dots, hyphens and underscores. With another one,
  ///   each request fails with ``KVClientError/Code/invalid``.
  public func namespace(_ name: String = "default") -> KVNamespace { KVNamespace(self, name) }
}

/// Keys in order, with history, leases and locks. Clients of etcd's API see the same ones; they are
/// apart from the keys of ``KVClient`` itself.
///
/// Reads are linearizable, and each write is applied at most once. A key has 1 byte to 16 KiB, and
/// a key with its value at most 1.5 MiB. Requests fail with ``KVClientError/Code/needsUpgrade``
/// below feature level 6.
public struct KVNamespace: Sendable {
  public let name: String
  let client: KVClient

  fileprivate init(_ client: KVClient, _ name: String) { (self.client, self.name) = (client, name) }

  /// The value of a key; `nil`: the key does not exist. Its ``KVValue/revision`` is that of the
  /// namespace at its last change.
  public func get(_ key: some KVBytes) async throws(KVClientError) -> KVValue? {
    var range: RangeRequest = RangeRequest()
    range.key = key.storedBytes
    let response: RangeResponse = try await perform(.range(range)).response()
    return response.keys.first.map { KVEntry($0).value }
  }

  /// Sets a key's value, and detaches the key from its lease.
  ///
  /// - Returns: the revision of the change.
  @discardableResult
  public func put(_ key: some KVBytes, _ value: some KVBytes) async throws(KVClientError) -> UInt64
  {
    try await put(key.storedBytes, value.storedBytes, lease: 0)
  }

  /// Deletes a key.
  ///
  /// - Returns: whether it existed.
  @discardableResult
  public func delete(_ key: some KVBytes) async throws(KVClientError) -> Bool {
    var operation: RequestOp = RequestOp()
    operation.deleteRange = DeleteRangeRequest()
    operation.deleteRange?.key = key.storedBytes
    let response: DeleteRangeResponse = try await perform(.keys(operation)).response()
    return response.count > 0
  }

  func put(_ key: [UInt8], _ value: [UInt8], lease: Int64) async throws(KVClientError) -> UInt64 {
    var (operation, put): (RequestOp, PutRequest) = (RequestOp(), PutRequest())
    (put.key, put.value, put.lease) = (key, value, lease)
    operation.put = put
    return UInt64(clamping: try await perform(.keys(operation)).revision)
  }

  func perform(_ operation: NamespaceOperation) async throws(KVClientError) -> NamespaceResult {
    try await perform([operation], until: client.deadline)[0]
  }

  /// Carries out operations in one request, and throws if one has failed.
  /// - Parameter deadline: monotonic nanoseconds.
  /// - Returns: a result for each.
  func perform(_ operations: [NamespaceOperation], until deadline: UInt64)
    async throws(KVClientError) -> [NamespaceResult]
  {
    guard let checked = NamespaceName(name.utf8) else {
      throw KVClientError(.invalid, "the name of a namespace has \(NamespaceName.rule)")
    }
    for case .keys(let operation) in operations {
      do { _ = try RequestOp(validating: operation.protobuf) } catch { throw KVClientError(error) }
    }
    let request: NamespaceRequest = NamespaceRequest(checked, operations)
    let body: Reply.Body = try await client.ask(
      .namespace(
        key: checked.key, work: request.encoded(),
        isNumbered: operations.contains(where: \.needsNumber)),
      isWrite: request.isWrite, until: deadline)
    guard case .redis(let bytes) = body, let results = try? NamespaceResult.decoded(bytes),
      results.count == operations.count
    else { throw client.unexpected(body, isWrite: request.isWrite) }
    for case .failure(let error) in results.map(\.outcome) { throw KVClientError(error) }
    return results
  }
}

extension NamespaceOperation {
  static func range(_ request: RangeRequest) -> Self {
    var operation: RequestOp = RequestOp()
    operation.range = request
    return .keys(operation)
  }
}

extension NamespaceResult {
  /// Its response, page or events.
  func response<Response: ProtobufMessage>() throws(KVClientError) -> Response {
    switch outcome {
    case .response(let bytes), .page(let bytes, _), .events(let bytes, _):
      do { return try Response(protobuf: bytes) } catch { throw KVClientError(error) }
    case .compacted: throw KVClientError(EtcdError.compacted)
    case .failure(let error): throw KVClientError(error)
    case .later, .fragment: throw KVClientError(.unavailable, "the server has left a request out")
    }
  }
}

extension KVEntry {
  init(_ key: KeyValue) {
    let value: KVValue = KVValue(
      bytes: key.value, version: UInt64(clamping: key.version),
      revision: UInt64(clamping: key.modified))
    self.init(key: key.key, value: value)
  }
}

extension KVClientError {
  fileprivate init(_ error: EtcdError) {
    let code: Code =
      switch error {
      case .leaseNotFound, .lockLost: .leaseLost
      case .compacted, .futureRevision: .compacted
      case .timedOut: .outcomeUnknown
      case .beingRestored: .unavailable
      default: .invalid
      }
    let text: Substring = error.message.drop { $0 != " " }.dropFirst()
    self.init(code, String(text), mayHaveBeenApplied: code == .outcomeUnknown)
  }
}
