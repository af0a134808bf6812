import KVBasics
import KVClerk
import KVJSON
import KVRedisCommands
import KVShardMap

/// Executes a command on one key at most once, even if its answer is lost.
///
/// The answer to a numbered request does not contain the command's reply. So the key is read first,
/// and the command is executed only if the key has not changed since then. The reply follows from
/// the value that was read.
struct NumberedChange {
  enum Progress: Equatable {
    /// Send ``NumberedChange/operation``.
    case goesOn
    /// The command was executed, or there was no key to change. Contains the previous state.
    case done(before: FoundKey)
    /// The group is not upgraded, or the key keeps changing. Nothing was changed.
    case notPossible
  }

  private static let attemptsMax = 16

  private let key: [UInt8]
  private let command: [[UInt8]]
  private let createsKey: Bool
  private var before: FoundKey?
  private var attempts = 0

  /// - Parameter createsKey: whether the command has an effect if the key does not exist.
  init(_ command: [[UInt8]], key: [UInt8], createsKey: Bool) {
    self.command = command
    self.key = key
    self.createsKey = createsKey
  }

  /// The next request.
  var operation: ClerkOperation {
    guard let before else { return .values(ValuesRequest(keys: [key])) }
    let state = KeyCondition(key: key, revision: before.version > 0 ? before.revision : nil)
    return .transact(nil, TransactRequest(conditions: [state], commands: [command]))
  }

  /// Processes the result of ``operation``. Throws if the command failed, or its outcome is
  /// unknown.
  mutating func take(_ outcome: ClerkOutcome) throws(Failure) -> Progress {
    switch outcome {
    case .failed(let error) where error.needsUpgrade: return .notPossible
    case .failed(let error): throw App.failure(error, .no)
    case .reply(.redis(let bytes)):
      if let before { return try take(bytes, before: before) }
      if let found = try? ValuesRequest.answer(bytes).first { return look(at: found) }
    case .reply: break
    }
    throw Failure(.internalError, "unexpected answer of the store")
  }

  private mutating func take(_ answer: [UInt8], before: FoundKey) throws(Failure) -> Progress {
    switch try? TransactAnswer(encoded: answer) {
    case .applied: return .done(before: before)
    case .refused(let found):
      attempts += 1
      guard attempts < Self.attemptsMax, let found = found.first else { return .notPossible }
      return look(at: found)
    case .failed(let text): throw Failure(.no, "key \(shown(key)): \(reason(text))")
    case nil:
      throw Failure(
        .outcomeUnknown, "unexpected answer of the store: the command may have been applied")
    }
  }

  private mutating func look(at found: FoundKey) -> Progress {
    before = found
    return found.version > 0 || createsKey ? .goesOn : .done(before: found)
  }
}

extension App {
  /// Executes a command at most once and returns the previous state of the key; `nil`: this is not
  /// possible, and nothing was changed.
  func change(
    _ key: [UInt8], _ name: String, _ argument: String? = nil, createsKey: Bool = false
  ) throws(Failure) -> FoundKey? {
    let words = [Array(name.utf8), key] + [argument].compactMap { $0.map { Array($0.utf8) } }
    var change = NumberedChange(words, key: key, createsKey: createsKey)
    // Throws with the reason if no node answers.
    _ = try configuration()
    while true {
      switch try change.take(clients.run(change.operation, timeout: timeout)) {
      case .goesOn: break
      case .done(let before): return before
      case .notPossible: return nil
      }
    }
  }
}
