import KVEtcdMessages

extension KVNamespace {
  /// The keys that begin with `prefix`, in the order of their bytes, as they were at one moment.
  public func scan(prefix: some KVBytes) -> KVScan {
    KVScan(namespace: self, range: KeySpan.fields(ofPrefix: prefix.storedBytes))
  }
}

/// Keys of a namespace at one moment. They are fetched in pages of about 1 MiB.
///
/// Iterating fails with ``KVClientError/Code/compacted`` if that moment is compacted before the
/// last page is fetched.
public struct KVScan: AsyncSequence, Sendable {
  let namespace: KVNamespace
  let range: (key: [UInt8], rangeEnd: [UInt8])

  public struct AsyncIterator: AsyncIteratorProtocol {
    fileprivate let namespace: KVNamespace
    /// For the next page; `nil`: there is none.
    fileprivate var request: RangeRequest?
    fileprivate var page: ArraySlice<KeyValue> = []
    /// The moment; 0: no page was fetched yet.
    private(set) var revision: Int64 = 0

    /// After an error, another call tries the same page again.
    public mutating func next() async throws(KVClientError) -> KVEntry? {
      while page.isEmpty, var rest = request {
        let result: NamespaceResult = try await namespace.perform(.range(rest))
        page = (try result.response() as RangeResponse).keys[...]
        if revision == 0 { revision = result.revision }
        request = nil
        guard case .page(_, let next) = result.outcome else { break }
        (rest.key, rest.revision) = (next, revision)
        request = rest
      }
      return page.popFirst().map { KVEntry($0) }
    }
  }

  public func makeAsyncIterator() -> AsyncIterator {
    var request: RangeRequest = RangeRequest()
    (request.key, request.rangeEnd) = range
    return AsyncIterator(namespace: namespace, request: request)
  }
}
