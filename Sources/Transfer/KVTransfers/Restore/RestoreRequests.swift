import KVBasics
import KVClerk
import KVKeyFiles
import KVShardCommands
import KVShardMap
import KVStoreRequests

/// Sends the entries of a restore, and repeats them until they are stored. The shards recognize
/// repetitions by their numbers.
struct RestoreRequests {
  enum Question {
    case store(RestoreQueue.Entry)
    /// Requests a new session.
    case renew(ShardID)
  }

  var queue: RestoreQueue
  /// Nanoseconds without success after which the restore fails.
  private let patience: UInt64
  /// Bytes per second; 0: no limit.
  private let rate: Int
  /// The last error; `nil`: the last request succeeded.
  private(set) var problem: ClerkError?
  private(set) var openCount = 0

  /// Requests to repeat later.
  private var resting: [(at: UInt64, question: Question)] = []
  /// Entries that wait for a new session.
  private var withoutSession: [RestoreQueue.Entry] = []
  private let begin: UInt64
  private var problemSince: UInt64
  private var sentBytes = 0

  private static let restNanoseconds = 50 * nanosecondsPerMillisecond
  /// For groups without free disk space or memory.
  private static let longRestNanoseconds = 500 * nanosecondsPerMillisecond

  /// Times are monotonic nanoseconds.
  init(_ queue: RestoreQueue, patience: UInt64, rate: Int = 0, now: UInt64) {
    self.queue = queue
    self.patience = patience
    self.rate = rate
    (begin, problemSince) = (now, now)
  }

  /// The time of the next possible request.
  func nextLook(_ now: UInt64) -> UInt64 {
    resting.reduce(now + 100 * nanosecondsPerMillisecond) { min($0, $1.at) }
  }

  /// The next request; `nil`: none now.
  mutating func next(_ now: UInt64) throws(Failure) -> (Question, ClerkOperation)? {
    let question: Question
    if let place = resting.firstIndex(where: { $0.at <= now }) {
      question = resting.remove(at: place).question
    } else if isWithinRate(now), let entry = queue.next() {
      sentBytes += entry.bytes
      question = .store(entry)
    } else {
      return nil
    }
    openCount += 1
    switch question {
    case .renew(let shard): return (question, .keyspace(.restoreTicket, of: shard))
    case .store(let entry):
      do {
        return (question, .store(try queue.request(entry), at: entry.shard))
      } catch {
        throw Failure(.internalError, "keys of the backup cannot be sent: \(error)")
      }
    }
  }

  private func isWithinRate(_ now: UInt64) -> Bool {
    rate == 0 || Double(sentBytes) <= Double(rate) * Double(now - begin) / 1e9
  }

  /// Processes the outcome of a request. Throws if repeating is useless, or has failed for too
  /// long.
  mutating func take(_ outcome: ClerkOutcome, of question: Question, now: UInt64) throws(Failure) {
    openCount -= 1
    let result: StoreResult
    switch try outcome.storeResult() {
    case .success(let answer): result = answer
    case .failure(let error):
      let pause = try rest(after: error, now)
      resting.append((now + pause, question))
      return
    }
    switch (question, result) {
    case (.store(let entry), .restore(.done(let counts))):
      queue.done(entry, counts)
      problem = nil
    case (.store(let entry), .restore(.expired)):
      if !withoutSession.contains(where: { $0.shard == entry.shard }) {
        resting.append((now, .renew(entry.shard)))
      }
      withoutSession.append(entry)
    case (.renew(let shard), .restore(.ticket(let ticket))):
      queue.renew(shard, from: ticket)
      for entry in withoutSession where entry.shard == shard {
        resting.append((now, .store(entry)))
      }
      withoutSession.removeAll { $0.shard == shard }
    // The shard has moved.
    case (_, .elsewhere), (_, .restore(.elsewhere)):
      resting.append((now + Self.restNanoseconds, question))
    default: throw Failure(.internalError, "unexpected answer of the store")
    }
  }

  private mutating func rest(after error: ClerkError, _ now: UInt64) throws(Failure) -> UInt64 {
    if error.code == .invalid { throw Failure(.no, error.message, because: error.reason) }
    if problem == nil { problemSince = now }
    problem = error
    guard now < problemSince + patience else {
      throw Failure(
        error.code == .noRoom ? .noRoom : .unavailable, error.message + error.lastAsked,
        because: error.reason)
    }
    return error.code == .noRoom ? Self.longRestNanoseconds : Self.restNanoseconds
  }
}
