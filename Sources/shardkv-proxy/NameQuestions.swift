import KVBasics
import KVDaemon
import KVEventLoop
import KVProxy

/// Resolves the names of backends for all loops of the process. Each lookup has its own thread,
/// which ends with the answer.
struct NameQuestions {
  private struct Answer: Sendable {
    let name: String
    let found: Result<[String], LoopError>
  }

  private var names = BackendNames()
  private let answers = Mailbox<Answer>()

  /// How long the start waits for names, so that the first requests can use all backends.
  private static let patience: UInt64 = 1_000 * nanosecondsPerMillisecond

  /// Starts to resolve the names in these pools, and waits briefly for the answers.
  init(_ pools: [PoolSettings], _ log: EventLog) {
    let end = Loop.now().monotonic + Self.patience
    update(pools)
    while names.isIncomplete, Loop.now().monotonic < end {
      _ = turn(log)
      if names.isIncomplete { answers.wakeup.wait(until: end) }
    }
  }

  /// The loop that calls ``turn(_:)`` must watch this.
  var wakeup: Wakeup { answers.wakeup }
  /// When ``turn(_:)`` must be called even without an answer, in monotonic nanoseconds; `.max`:
  /// never.
  var deadline: UInt64 { names.deadline }
  /// The names that have resolved.
  var known: [ResolvedName] { names.known }

  mutating func update(_ pools: [PoolSettings]) {
    names.update(pools, now: Loop.now().monotonic)
  }

  /// Takes the answers, and starts the lookups that are due.
  /// - Returns: the changes that the loops must know.
  mutating func turn(_ log: EventLog) -> [ResolvedName] {
    let now = Loop.now().monotonic
    var news: [ResolvedName] = []
    for answer in answers.takeAll() {
      var addresses: [String] = []
      var problem: String?
      switch answer.found {
      case .success(let found): addresses = found
      case .failure(let error): problem = error.description
      }
      if let name = names.take(addresses, of: answer.name, problem: problem, now: now) {
        news.append(name)
      }
    }
    for name in names.due(now: now) {
      Loop.resolve(name) { [answers] in answers.send(Answer(name: name, found: $0)) }
    }
    log.write(names.takeEvents())
    return news
  }
}
