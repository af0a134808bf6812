import Basics
import Clerk
import Fronts
import Links
import Raft
import StoreRequests

/// The requests with scripts that a leader has, from when they arrive until they are answered.
///
/// Scripts run in batches, one batch at a time, in another thread. Meanwhile the leader proposes no
/// writes of clients, so that the copy on which the scripts run stays right.
struct ScriptDesk: Sendable {
  struct Job: Sendable {
    let requester: Requester
    let request: StoreRequest
    /// When its writes were first refused, in monotonic nanoseconds.
    var refusedAt: UInt64?
  }

  /// A batch that the thread has.
  struct Running: Sendable {
    let number: UInt64
    let jobs: [Job]
    /// Monotonic nanoseconds.
    let since: UInt64
    /// The last entry that the scripts can see.
    let seen: LogIndex
    /// Since when the thread has an order to stop.
    var stoppedAt: UInt64?
  }

  /// A batch whose results are known, but do not count yet.
  struct Ran: Sendable {
    let jobs: [Job]
    let seen: LogIndex
    var results: ScriptResults
  }

  /// The question for the text of a script.
  private struct Search: Sendable {
    /// How many groups have not answered yet; `nil`: none was asked.
    var awaited: Int?
  }

  /// The number of requests that run together.
  static let batchMax = 256
  /// After this time clients learn that a script keeps the group busy, as from Redis.
  static let busyAfter = 5_000 * nanosecondsPerMillisecond
  /// For this time a script runs again whose writes are refused.
  static let repeatFor = 2_000 * nanosecondsPerMillisecond
  /// After this time a script is ended.
  static let stopAfter = 60_000 * nanosecondsPerMillisecond
  /// How long the thread may then take.
  static let lostAfter = 5_000 * nanosecondsPerMillisecond

  /// The longest time until the answer to a script.
  static let longestNanoseconds = stopAfter + 2 * lostAfter

  private var waiting: [Job] = []
  private(set) var running: Running?
  /// Batches whose results must be proposed, or confirmed if nothing was written.
  private var ran: [Ran] = []
  /// Batches whose entry or read is under way, by number.
  private var unconfirmed: [UInt64: Ran] = [:]
  private var nextNumber: UInt64 = 1
  /// Scripts that other groups may know, by their SHA-1.
  private var searches: [[UInt8]: Search] = [:]
  /// Requests that wait for searches, each with the scripts that are still sought.
  private var lacking: [(job: Job, digests: Set<[UInt8]>)] = []
  /// Questions to other groups.
  private var questions: [OperationID: [UInt8]] = [:]
  /// Writes of other clients that wait for the end of the batch.
  private var held = Queue<ServiceOrder>()
  /// Whether the entry of a batch is being proposed in parts. Writes and batches wait for it.
  var isInParts = false
  /// Whether the thread does not answer, so that no script can run.
  private(set) var isLost = false
  /// How many scripts have run to their end, and how many were ended.
  private(set) var finishedCount: UInt64 = 0
  private(set) var endedCount: UInt64 = 0

  /// The client of a batch towards the replica. Real connections have numbers from 1 on.
  static func requester(_ number: UInt64) -> Requester {
    Requester(connection: ConnectionID(.redis, 0), request: number)
  }

  static func isBatch(_ requester: Requester) -> Bool {
    requester.connection == ConnectionID(.redis, 0)
  }

  var isRunning: Bool { running != nil || isInParts }
  /// Whether a batch can start.
  var isReady: Bool { !isRunning && !waiting.isEmpty }
  /// Whether a request waits for an answer.
  var isBusy: Bool {
    running != nil || !waiting.isEmpty || !held.isEmpty || !ran.isEmpty || !unconfirmed.isEmpty
      || !searches.isEmpty
  }
  /// How many requests wait until the present scripts have ended.
  var waitingCount: Int { waiting.count + held.count }

  /// When to look at the running scripts again, in monotonic nanoseconds.
  var deadline: UInt64 {
    guard let running else { return .max }
    let limit = running.stoppedAt.map { $0 + Self.lostAfter } ?? running.since + Self.stopAfter
    return waitingCount > 0 ? min(limit, running.since + Self.busyAfter) : limit
  }

  /// How long the present scripts have run.
  func seconds(_ now: UInt64) -> Double {
    running.map { Double(now - min(now, $0.since)) / 1e9 } ?? 0
  }

  /// Whether writes are refused, because the present scripts take too long.
  func refusesWrites(_ now: UInt64) -> Bool {
    running.map { now >= $0.since + Self.busyAfter } ?? false
  }

  // Requests.

  mutating func add(_ request: StoreRequest, of requester: Requester) {
    waiting.append(Job(requester: requester, request: request))
  }

  /// Lets a request wait until other groups were asked for all of these scripts.
  mutating func search(_ scripts: [[UInt8]], for request: StoreRequest, of requester: Requester) {
    lacking.append((Job(requester: requester, request: request), Set(scripts)))
    for digest in scripts where searches[digest] == nil { searches[digest] = Search() }
  }

  /// The next script to ask for.
  var wanted: [UInt8]? {
    searches.filter { $0.value.awaited == nil }.keys.min { $0.lexicographicallyPrecedes($1) }
  }

  mutating func noteQuestions(_ operations: [OperationID], _ digest: [UInt8]) {
    searches[digest]?.awaited = operations.count
    for operation in operations { questions[operation] = digest }
  }

  /// Takes an answer; returns the script that was asked for.
  mutating func takeQuestion(_ operation: OperationID) -> [UInt8]? {
    questions.removeValue(forKey: operation)
  }

  /// Counts an answer. If the text is known now, or no group has it, returns the requests that have
  /// waited for nothing else; otherwise `nil`.
  mutating func endSearch(_ digest: [UInt8], isFound: Bool) -> [Job]? {
    guard let awaited = searches[digest]?.awaited else { return nil }
    searches[digest]?.awaited = awaited - 1
    guard isFound || awaited <= 1 else { return nil }
    searches[digest] = nil
    for place in lacking.indices { lacking[place].digests.remove(digest) }
    defer { lacking.removeAll { $0.digests.isEmpty } }
    return lacking.filter(\.digests.isEmpty).map(\.job)
  }

  mutating func hold(_ order: ServiceOrder) { held.append(order) }

  /// The next write that had to wait.
  mutating func takeHeld() -> ServiceOrder? { isRunning ? nil : held.popFirst() }

  /// Everything that waits for the end of the running scripts.
  mutating func takeWaiting() -> (jobs: [Job], orders: [ServiceOrder]) {
    defer { (waiting, held) = ([], Queue()) }
    var orders: [ServiceOrder] = []
    while let order = held.popFirst() { orders.append(order) }
    return (waiting, orders)
  }

  // Batches.

  /// Begins the next batch.
  mutating func begin(seeing seen: LogIndex, now: UInt64) -> (number: UInt64, [Job]) {
    let jobs = Array(waiting.prefix(Self.batchMax))
    waiting.removeFirst(jobs.count)
    defer { nextNumber += 1 }
    running = Running(number: nextNumber, jobs: jobs, since: now, seen: seen)
    return (nextNumber, jobs)
  }

  /// Notes that the thread was told to end the present script; returns the batch.
  mutating func stop(now: UInt64) -> UInt64? {
    guard let running, running.stoppedAt == nil else { return nil }
    self.running?.stoppedAt = now
    return running.number
  }

  /// The thread does not end a script. Its clients get an error, and others can write again.
  mutating func giveUp() -> [Job] {
    defer { (running, isLost) = (nil, true) }
    return running?.jobs ?? []
  }

  /// Takes the results of a batch; those of one that was given up are ignored.
  /// - Returns: the requests that need a transaction over several groups.
  mutating func finished(_ results: ScriptResults) -> [Job] {
    isLost = false
    finishedCount += UInt64(results.counts.finished)
    endedCount += UInt64(results.counts.ended)
    guard let running, running.number == results.number else { return [] }
    self.running = nil
    let places = results.results.indices.filter { !results.handedOn.contains($0) }
    waiting.insert(
      contentsOf: places.filter { results.results[$0] == nil }.map { running.jobs[$0] }, at: 0)
    if !places.isEmpty || results.entry != nil {
      ran.append(Ran(jobs: running.jobs, seen: running.seen, results: results))
    }
    return results.handedOn.map { running.jobs[$0] }.filter { !Transactions.owns($0.requester) }
  }

  /// The next entry to propose or read to confirm.
  mutating func takeOrder(applied: LogIndex) -> ServiceOrder? {
    // What scripts have seen that wrote nothing may still be lost.
    guard let place = ran.firstIndex(where: { $0.results.entry != nil || applied >= $0.seen })
    else { return nil }
    let batch = ran.remove(at: place)
    let requester = Self.requester(batch.results.number)
    unconfirmed[batch.results.number] = batch
    return batch.results.entry.map { .propose(requester, $0) } ?? .read(requester)
  }

  /// Takes a batch whose results count now, or never will.
  mutating func take(_ requester: Requester) -> Ran? {
    unconfirmed.removeValue(forKey: requester.request)
  }

  /// A shard has changed, so the scripts must run again, before all others.
  /// - Returns: the requests that have been repeated for long enough.
  mutating func repeatJobs(_ batch: Ran, now: UInt64) -> [Job] {
    var (again, expired) = ([Job](), [Job]())
    for var job in batch.answered {
      let since = job.refusedAt ?? now
      job.refusedAt = since
      if now < since + Self.repeatFor { again.append(job) } else { expired.append(job) }
    }
    waiting.insert(contentsOf: again, at: 0)
    return expired
  }

  /// This replica no longer leads: returns everything that was certainly not carried out.
  mutating func abandon() -> (jobs: [Job], orders: [ServiceOrder]) {
    var (jobs, orders) = takeWaiting()
    for batch in ran { jobs += batch.answered }
    ran = []
    if let running { jobs += running.jobs }
    jobs += lacking.map(\.job)
    (searches, lacking) = ([:], [])
    running = nil
    return (jobs, orders)
  }
}

extension ScriptDesk.Ran {
  /// The requests that have a result.
  var answered: [ScriptDesk.Job] {
    jobs.indices.filter { results.results[$0] != nil }.map { jobs[$0] }
  }
}
