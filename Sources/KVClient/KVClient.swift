import KVAccess
import KVBasics
import KVClerk
import KVEventLoop
import KVShardMap
import KVWire
import Synchronization

/// A client of a shardkv cluster.
///
/// It finds shards and leaders, follows them when they move, and retries requests until their
/// timeout. Reads are linearizable by default, and each write is applied at most once. It is safe
/// to use from many tasks, which share a few connections.
///
/// ```swift
/// let client = KVClient(endpoints: ["127.0.0.1:7101"])
/// try await client.put("greeting", "hello")
/// let value = try await client.get("greeting")
/// print(value?.text ?? "absent")
/// client.close()
/// ```
public final class KVClient: Sendable {
  public struct Configuration: Sendable {
    /// The timeout of a request including all retries.
    public var requestTimeout: Duration
    /// The limit for open requests. More fail with ``KVClientError/Code/overloaded``.
    public var pendingRequestsMax: Int
    /// `nil`: no TLS.
    public var tls: TLS?
    /// The user for the login; `nil`: `default`.
    public var user: String?
    /// The password for the login; `nil`: no login.
    public var password: String?
    /// Replaces both, for a password that need not be text.
    package var login: Credentials?

    public init(
      requestTimeout: Duration = .seconds(5), pendingRequestsMax: Int = 65_536,
      user: String? = nil, password: String? = nil
    ) {
      self.requestTimeout = requestTimeout
      self.pendingRequestsMax = pendingRequestsMax
      self.user = user
      self.password = password
    }

    fileprivate var credentials: Credentials? {
      login
        ?? password.map { Credentials(user: user.map { Array($0.utf8) }, password: Array($0.utf8)) }
    }
  }

  private let configuration: Configuration
  /// The error of all requests, because no endpoint or certificate can be used.
  private let flaw: KVClientError?
  private let mailbox = Mailbox<ThreadCommand>()
  private let state = Mutex(State())

  private struct State {
    var nextNumber: UInt64 = 0
    var isClosed = false
  }

  /// Starts the client's thread. Connections are opened on demand.
  ///
  /// - Parameter endpoints: `host:port` of some controllers or of any other nodes, which know the
  ///   controllers. If none is a valid address, or ``Configuration/tls`` cannot be used, every
  ///   request fails with ``KVClientError/Code/invalid``.
  public init(endpoints: [String], configuration: Configuration = Configuration()) {
    self.configuration = configuration
    let mailbox = mailbox
    let pendingMax = configuration.pendingRequestsMax
    let items = endpoints.flatMap { Endpoint.items(typed: $0) }
    var addresses: [String] = []
    var flaw: KVClientError? = KVClientError(
      .invalid, "no endpoint was given: name the controllers as HOST:PORT")
    for item in items {
      do {
        addresses.append(try Endpoint.address(typed: item))
      } catch {
        flaw = KVClientError(.invalid, "\(error)")
      }
    }
    if !addresses.isEmpty { flaw = nil }
    var certificates: ClientCertificates?
    do {
      certificates = try configuration.tls.map { try ClientCertificates($0) }
    } catch {
      flaw = KVClientError(.invalid, "\(error)")
    }
    self.flaw = flaw
    let credentials = configuration.credentials
    startThread { [addresses, certificates] in
      ClientThread(
        endpoints: addresses, mailbox: mailbox, pendingMax: pendingMax, certificates: certificates,
        credentials
      ).run()
    }
  }

  deinit { close() }

  /// Closes the client without waiting. Open and later requests fail with
  /// ``KVClientError/Code/shutDown``.
  public func close() {
    state.withLock { state in
      if state.isClosed { return }
      state.isClosed = true
      mailbox.send(.close)
    }
  }

  /// The value of a key; `nil`: the key does not exist. The read is linearizable: it sees all
  /// writes that were acknowledged before it began.
  ///
  /// - Parameter source: which replica answers. ``KVReadSource/anyReplica`` spreads the load over
  ///   the group.
  public func get(
    _ key: some KVBytes, from source: KVReadSource = .leader
  ) async throws(KVClientError) -> KVValue? {
    try await read(
      key.storedBytes, source == .leader ? .linearizable : .linearizableAnywhere, until: deadline)
  }

  func read(
    _ key: [UInt8], _ consistency: ReadConsistency, until deadline: UInt64
  ) async throws(KVClientError) -> KVValue? {
    switch try await ask(.get(key: key, consistency), isWrite: false, until: deadline) {
    case .value(let bytes, let version, let revision):
      return KVValue(bytes: bytes, version: version, revision: revision)
    case .noKey: return nil
    case let body: throw unexpected(body, isWrite: false)
    }
  }

  /// The value of a key from any replica, with its maximum age. Followers also answer while the
  /// group has no leader; a replica that has never followed one since its start refuses.
  ///
  /// - Returns: the value, or `nil` if the key did not exist, and its age: all writes that were
  ///   acknowledged earlier are included.
  public func getStale(
    _ key: some KVBytes
  ) async throws(KVClientError) -> (value: KVValue?, age: Duration) {
    let key = key.storedBytes
    switch try await ask(.get(key: key, .stale), isWrite: false) {
    case .stale(let answer):
      let value = answer.value.map { KVValue(bytes: $0, version: answer.version) }
      return (value, .milliseconds(Int64(clamping: answer.age)))
    case let body: throw unexpected(body, isWrite: false)
    }
  }

  /// Sets a key's value.
  ///
  /// - Returns: the key's new version.
  @discardableResult
  public func put(
    _ key: some KVBytes, _ value: some KVBytes
  ) async throws(KVClientError) -> UInt64 {
    try await change(key.storedBytes, .put(value: value.storedBytes)) ?? 0
  }

  /// Appends to a key's value. A missing key counts as empty.
  ///
  /// - Returns: the key's new version.
  @discardableResult
  public func append(
    _ key: some KVBytes, _ value: some KVBytes
  ) async throws(KVClientError) -> UInt64 {
    try await change(key.storedBytes, .append(value: value.storedBytes)) ?? 0
  }

  /// Deletes a key.
  ///
  /// - Returns: whether it existed.
  @discardableResult
  public func delete(_ key: some KVBytes) async throws(KVClientError) -> Bool {
    try await change(key.storedBytes, .delete) != nil
  }

  /// Sets a key's value if it is exactly `expected`.
  ///
  /// - Returns: the key's new version; `nil`: the key is missing or has another value, and nothing
  ///   was changed.
  public func compareAndSet(
    _ key: some KVBytes, expected: some KVBytes, _ value: some KVBytes
  ) async throws(KVClientError) -> UInt64? {
    let operation = WriteOperation.compareAndSet(
      expected: expected.storedBytes, value: value.storedBytes)
    return try await change(key.storedBytes, operation)
  }

  /// Sets a key's value if the key does not exist.
  ///
  /// - Returns: the key's new version; `nil`: the key existed, and nothing was changed.
  public func putIfAbsent(
    _ key: some KVBytes, _ value: some KVBytes
  ) async throws(KVClientError) -> UInt64? {
    let operation = WriteOperation.compareAndSet(expected: nil, value: value.storedBytes)
    return try await change(key.storedBytes, operation)
  }

  /// The new version; `nil`: the condition was not met.
  private func change(
    _ key: [UInt8], _ operation: WriteOperation
  ) async throws(KVClientError) -> UInt64? {
    switch try await ask(.write(key: key, operation), isWrite: true) {
    case .written(.written(let version)): return version
    case .written(.missing), .written(.compareFailed): return nil
    case let body: throw unexpected(body, isWrite: true)
    }
  }

  func unexpected(_ body: Reply.Body, isWrite: Bool) -> KVClientError {
    KVClientError(
      isWrite ? .outcomeUnknown : .unavailable, "unexpected answer of the server: \(body)",
      mayHaveBeenApplied: isWrite)
  }

  /// The deadline of a new request, in monotonic nanoseconds.
  var deadline: UInt64 { Loop.now().monotonic &+ configuration.requestTimeout.nanoseconds }

  /// Sends a request to the thread and waits for its result or the task's cancellation.
  ///
  /// - Parameter deadline: `nil`: ``deadline``.
  func ask(
    _ operation: ClerkOperation, isWrite: Bool, until deadline: UInt64? = nil
  ) async throws(KVClientError) -> Reply.Body {
    if let flaw { throw flaw }
    let deadline = deadline ?? self.deadline
    let gate = RequestGate()
    let result = await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        if !gate.open(
          submitting: { number in
            submit(
              ThreadRequest(
                number: number, operation: operation, isWrite: isWrite, deadline: deadline,
                continuation: continuation))
          }, number: nextNumber())
        {
          continuation.resume(
            returning: .failure(KVClientError(.cancelled, "the task was already cancelled")))
        }
      }
    } onCancel: {
      if let number = gate.cancel() { mailbox.send(.cancel(number)) }
    }
    return try result.get()
  }

  private func nextNumber() -> UInt64 {
    state.withLock { state in
      state.nextNumber += 1
      return state.nextNumber
    }
  }

  private func submit(_ request: ThreadRequest) {
    // The lock ensures that nothing follows the command that ends the thread.
    let isClosed = state.withLock { state in
      if !state.isClosed { mailbox.send(.submit(request)) }
      return state.isClosed
    }
    if isClosed {
      request.continuation.resume(
        returning: .failure(KVClientError(.shutDown, "the client is closed")))
    }
  }
}

/// Orders a request and its cancellation, so that no request is submitted after its cancellation.
private final class RequestGate: Sendable {
  private enum Phase {
    case waiting
    case submitted(UInt64)
    case cancelled
  }
  private let phase = Mutex(Phase.waiting)

  /// Submits the request unless it was cancelled. Returns whether it did.
  func open(submitting: (UInt64) -> Void, number: UInt64) -> Bool {
    phase.withLock { phase in
      if case .cancelled = phase { return false }
      phase = .submitted(number)
      submitting(number)
      return true
    }
  }

  /// The number of the submitted request to cancel.
  func cancel() -> UInt64? {
    phase.withLock { phase in
      defer { phase = .cancelled }
      if case .submitted(let number) = phase { return number }
      return nil
    }
  }
}

extension Duration {
  /// Clamped to 0 to 100 years.
  fileprivate var nanoseconds: UInt64 {
    let (seconds, attoseconds) = components
    if seconds < 0 || attoseconds < 0 { return 0 }
    return UInt64(min(seconds, 3_155_760_000)) * 1_000_000_000
      + UInt64(attoseconds) / 1_000_000_000
  }
}
