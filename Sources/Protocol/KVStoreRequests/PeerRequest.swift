import KVAccess
import KVBasics
import KVEtcdMessages

/// The content of a request `redis` of the wire protocol, which nodes send to each other and
/// `shardkv-cli` to nodes. Its bytes begin with the dialect and the kind of work.
package enum PeerRequest: Sendable {
  case store(StoreRequest)
  case transaction(TransactionMessage)
  case message(MessageRequest)
  case answerPart(AnswerPartRequest)
  case withdrawal(Withdrawal)
  case changes(ChangesRequest)
  case cut(CutRequest)
  case namespace(NamespaceRequest)
  case waits(WaitReport)

  /// The first byte of every request.
  static let dialect: UInt8 = 1

  /// The second byte. These numbers never change, because nodes are upgraded one by one.
  enum Kind: UInt8 {
    case entry = 1, versions, keyspace, backup, transact, values
    case message = 7
    case prepare = 8, resolve, outcome
    case answerPart = 11
    /// Programs below level 6 answer that they cannot read these.
    case prepareWithTerms = 12, withdrawal, atomicRun, observe, changes, prepareFlush, cut
    case namespace = 19
    /// Programs below level 7 answer that they cannot read these.
    case provenBackup = 24, batch, preparePipeline
    /// Programs below level 8 answer that they cannot read these.
    case waits = 27, attemptOfWaiter
  }

  /// Throws if the kind is unknown, or its fields are invalid.
  package init(encoded bytes: [UInt8]) throws(ByteError) {
    var reader = ByteReader(bytes)
    switch try reader.kindOfWork() {
    case .entry, .versions, .keyspace, .backup, .transact, .values, .atomicRun, .observe,
      .provenBackup, .batch, .attemptOfWaiter:
      self = .store(try StoreRequest(encoded: bytes))
    case .prepare, .prepareWithTerms, .prepareFlush, .preparePipeline, .resolve, .outcome:
      self = .transaction(try TransactionMessage(encoded: bytes))
    case .message: self = .message(try MessageRequest(encoded: bytes))
    case .answerPart: self = .answerPart(try AnswerPartRequest(encoded: bytes))
    case .withdrawal: self = .withdrawal(try Withdrawal(encoded: bytes))
    case .changes: self = .changes(try ChangesRequest(encoded: bytes))
    case .cut: self = .cut(try CutRequest(encoded: bytes))
    case .namespace: self = .namespace(try NamespaceRequest(encoded: bytes))
    case .waits: self = .waits(try WaitReport(encoded: bytes))
    }
  }

  package func encoded() -> [UInt8] {
    switch self {
    case .store(let request): request.encoded()
    case .transaction(let message): message.encoded()
    case .message(let request): request.encoded()
    case .answerPart(let request): request.encoded()
    case .withdrawal(let withdrawal): withdrawal.encoded()
    case .changes(let request): request.encoded()
    case .cut(let request): request.encoded()
    case .namespace(let request): request.encoded()
    case .waits(let report): report.encoded()
    }
  }

  /// The right that the sender needs. Requests that only nodes send need all rights.
  package var right: Right {
    switch self {
    case .store(let request): request.right
    case .cut: .read
    case .namespace(let request): request.isWrite ? .write : .read
    case .transaction, .message, .answerPart, .withdrawal, .changes, .waits: .administer
    }
  }
}

extension ByteWriter {
  /// Writes the first two bytes of a ``PeerRequest``.
  mutating func kindOfWork(_ kind: PeerRequest.Kind) {
    u8(PeerRequest.dialect)
    u8(kind.rawValue)
  }
}

extension ByteReader {
  /// Reads the first two bytes of a ``PeerRequest``.
  mutating func kindOfWork() throws(ByteError) -> PeerRequest.Kind {
    guard try u8("dialect") == PeerRequest.dialect else {
      throw .malformed(field: "dialect", offset: offset)
    }
    guard let kind = PeerRequest.Kind(rawValue: try u8("kind of work")) else { throw wrongKind }
    return kind
  }

  /// The error for a request of another kind than expected.
  var wrongKind: ByteError { .malformed(field: "kind of work", offset: offset) }
}
