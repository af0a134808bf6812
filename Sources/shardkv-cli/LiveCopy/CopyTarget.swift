import KVBasics
import KVClerk
import KVJSON
import KVLiveCopy
import KVRESP
import KVRedisCommands
import KVShardMap
import KVStoreRequests
import KVTransfers
import KVWire

/// The cluster as a live copy uses it. All its requests may be repeated, so they are sent until
/// they succeed.
struct CopyTarget {
  /// The record is not the one that this command has last seen.
  struct Displaced: Error {}

  /// The record was deleted while this command waited for the copy.
  struct Ended: Error {}

  /// Why the commands of a transaction were not applied.
  struct Refusal: Error {
    let reason: String
  }

  private let app: App
  let configuration: Configuration
  let cluster: ClusterID
  /// How long requests are repeated while the cluster does not take them.
  var outageNanosecondsMax: UInt64 = .max

  init(_ app: App) throws(Failure) {
    self.app = app
    configuration = try app.configurationWithGroups()
    let (cluster, replicas) = try app.survey(configuration)
    self.cluster = cluster
    guard
      !replicas.contains(where: { $0.status.role == .leader && $0.status.level < .suspendedExpiry })
    else {
      throw Failure(
        .no,
        "a live copy needs feature level \(FeatureLevel.suspendedExpiry): 'shardkv-cli upgrade' "
          + "shows what to do"
      )
    }
  }

  /// In monotonic nanoseconds.
  var now: UInt64 { app.clients.now.monotonic }
  private var shards: [ShardID] { (0..<configuration.layout.shardCount).map { ShardID($0) } }

  /// Waits. Throws after a signal.
  func pause(milliseconds: UInt64) throws(Failure) {
    let end: UInt64 = app.clients.now.monotonic + milliseconds * nanosecondsPerMillisecond
    try client.pause(until: end)
  }

  var client: TransferClient {
    TransferClient(
      CommandHost(app.clients), configuration, timeout: app.timeout, patience: app.timeout)
  }

  /// The replies to operations, in their order. Those that find no leader are sent again.
  private func replies(to operations: [ClerkOperation]) throws(Failure) -> [Reply.Body] {
    var found: [Reply.Body?] = operations.map { _ in nil }
    var hasTold: Bool = false
    let began = now
    while case let open = found.indices.filter({ found[$0] == nil }), !open.isEmpty {
      guard now - began <= outageNanosecondsMax else {
        throw Failure(.unavailable, "the cluster does not answer: see 'shardkv-cli status'")
      }
      for (place, outcome) in zip(
        open, try client.outcomes(of: open.map { operations[$0] }, timeout: app.timeout))
      {
        switch outcome {
        case .reply(.refused(.invalid(let reason))):
          throw Failure(.no, reason.text, because: reason.code)
        case .reply(.refused): break
        case .reply(let body): found[place] = body
        case .failed(let error) where [.unavailable, .outcomeUnknown].contains(error.code):
          if !hasTold { Console.message("Waiting for the cluster: \(error.message)") }
          hasTold = true
        case .failed(let error): throw App.failure(error, .no)
        }
      }
      if found.contains(where: { $0 == nil }) { try pause(milliseconds: 50) }
    }
    return found.compactMap(\.self)
  }

  /// The results of requests to the owners of shards, in their order.
  func results(of requests: [(StoreRequest, at: ShardID)]) throws(Failure) -> [StoreResult] {
    try replies(to: requests.map { .store($0, at: $1) }).map { body throws(Failure) in
      guard case .redis(let bytes) = body, let result = try? StoreResult(encoded: bytes) else {
        throw app.unexpected(body)
      }
      return result
    }
  }

  /// Asks each shard until nothing is left to do there.
  private func sweep(_ topic: KeyspaceQuestion.Topic) throws(Failure) {
    var open: [ShardID] = shards
    while !open.isEmpty {
      let results: [StoreResult] = try results(
        of: open.map { (Self.request(topic, of: $0), at: $0) })
      open = zip(open, results).filter { $1 != .ok && $1 != .count(0) }.map(\.0)
      if results.contains(.elsewhere) { try pause(milliseconds: 20) }
    }
  }

  // The record.

  /// `nil`: no copy is under way.
  func readRecord() throws(Failure) -> CopyRecord? {
    guard case .value(let bytes, _, _) = try replies(to: [.get(key: DatabaseNames.liveCopy)])[0]
    else { return nil }
    guard let record = CopyRecord(bytes) else {
      throw Failure(
        .damagedData,
        "the key \(shown(DatabaseNames.liveCopy)) is not the position of a copy: "
          + "'import --abandon' deletes it")
    }
    return record
  }

  /// Applies commands and replaces the record, all or nothing, and exactly once. Throws
  /// ``Displaced``, a ``Refusal`` or a failure.
  /// - Returns: the record as it is stored.
  func commit(_ next: CopyRecord, after old: CopyRecord?, with commands: [[[UInt8]]] = []) throws
    -> CopyRecord
  {
    var record: CopyRecord = next
    record.stamp = .random(in: .min ... .max)
    let (key, bytes): ([UInt8], [UInt8]) = (DatabaseNames.liveCopy, record.bytes)
    let request: TransactRequest = TransactRequest(
      conditions: [KeyCondition(key: key, old.map { .value($0.bytes) } ?? .absent)],
      commands: [[Array("SET".utf8), key, bytes]] + commands)
    let body: Reply.Body
    do {
      body = try replies(to: [.transact(nil, request)])[0]
    } catch {
      throw error.code == .no ? Refusal(reason: error.message) as any Error : error
    }
    guard case .redis(let encoded) = body, let answer = try? TransactAnswer(encoded: encoded) else {
      throw app.unexpected(body)
    }
    switch answer {
    case .applied: return record
    case .failed(let text): throw Refusal(reason: String(decoding: text, as: UTF8.self))
    case .refused:
      // An earlier attempt may have been applied.
      guard try readRecord() == record else { throw Displaced() }
      return record
    }
  }

  // Changes that are no part of a transaction.

  /// Throws unless every group lets this user begin and end a copy. It makes that request for an
  /// empty range of shards, so nothing changes.
  func checkAccess() throws(Failure) {
    let question = KeyspaceQuestion(topic: .suspendExpiry(true), shards: 0..<0)
    _ = try results(of: configuration.shardOfEachGroup.map { (.keyspace(question), at: $0) })
  }

  /// How often the groups were recovered without their majority.
  func recoveries() throws(Failure) -> UInt64 {
    try app.configurationWithGroups().groups.values.reduce(0) { $0 &+ $1.recoveries }
  }

  func suspendExpiry() throws(Failure) { try sweep(.suspendExpiry(true)) }

  func isExpirySuspended() throws(Failure) -> Bool {
    try app.survey(configuration).replicas.contains { $0.status.notices.contains(.liveCopy) }
  }

  /// Lets keys expire again, and deletes the record, which ends a command that follows.
  func finish() throws(Failure) {
    try sweep(.suspendExpiry(false))
    _ = try replies(to: [
      .transact(nil, TransactRequest(commands: [[Array("DEL".utf8), DatabaseNames.liveCopy]]))
    ])
  }

  /// Deletes all keys and functions, but not the record.
  func clear() throws(Failure) {
    try apply(.flush(database: nil))
    try apply(.functions([.deleteLibrary(nil)]))
  }

  /// The number of keys, without the record and the namespaces.
  func keyCount() throws(Failure) -> Int {
    var count: Int = try readRecord() == nil ? 0 : -1
    for result in try results(of: shards.map { (Self.request(.count, of: $0), at: $0) }) {
      guard case .count(let keys) = result else {
        try pause(milliseconds: 20)
        return try keyCount()
      }
      count += keys
    }
    return count
  }

  private static func request(_ topic: KeyspaceQuestion.Topic, of shard: ShardID) -> StoreRequest {
    .keyspace(KeyspaceQuestion(topic: topic, shards: shard.index..<shard.index + 1))
  }

  func apply(_ change: ChangeTranslation.Sweep) throws(Failure) {
    switch change {
    case .flush(let database):
      // One database after the other, because the record is in none of them.
      for number in database.map({ $0..<$0 + 1 }) ?? 0..<DatabaseNames.count {
        try sweep(.database(number, .flush))
      }
    case .functions(let commands):
      for command in commands { try apply(command) }
    }
  }

  private func apply(_ command: ScriptCommand) throws(Failure) {
    let shards: [ShardID] = try app.configurationWithGroups().shardOfEachGroup
    let questions: [KeyspaceQuestion] = shards.map {
      KeyspaceQuestion(topic: .scripts(command), shards: $0.index..<$0.index + 1)
    }
    let results: [StoreResult] = try results(
      of: zip(questions, shards).map { (.keyspace($0), at: $1) })
    if results.contains(.elsewhere) {
      try pause(milliseconds: 50)
      return try apply(command)
    }
    // A library may be deleted already.
    if case .deleteLibrary = command { return }
    for case .scripts(.error(let text, _)) in results {
      guard case .loadLibrary(let code, _) = command else {
        throw Failure(.no, "cannot copy FUNCTION RESTORE: \(reason(text))")
      }
      throw Failure(
        .no,
        "cannot copy the functions that begin with \(shown(Array(code.prefix { $0 != 0x0A }))): "
          + "\(reason(text))"
      )
    }
  }
}
