import KVBasics
import KVDataCommands
import KVKeyspace
import KVPorts
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVWire
import ShardKV

/// A leader's reads over several groups, which need neither locks nor entries of the log. All
/// groups are read at once, and then asked whether the keys are unchanged. If so, all results were
/// true together between the two rounds. Other requests go on as transactions.
struct OptimisticReads: Sendable {
  private struct Read: Sendable {
    let jobs: [TransactionJob]
    let commands: KeyedCommands
    let configuration: Configuration
    var planner: TransactionPlanner
    var keys: [GroupID: [[UInt8]]] = [:]
    var witnesses: [GroupID: Witness] = [:]
    var shown: [[UInt8]: FoundKey] = [:]
    var validity = Prepared.Validity()
    var holds = true
    var isChecking = false
    var rounds = 1
    var awaited = 0
    var setback: Setback?
    /// The size of the answers so far, in bytes.
    var bytes = 0

    /// Only a job that is alone has more than commands.
    var job: TransactionJob { jobs[0] }
  }

  /// Why a read has no result, from the most harmless reason on.
  private enum Setback: Comparable, Sendable {
    case changed, needsLocks, tooLong, notReady, unanswered
  }

  private struct Call: Sendable {
    let read: UInt64
    let group: GroupID
    let question: GroupRead
    /// What it has reserved in the window, in bytes.
    let reserved: Int
  }

  /// The pause after a group has not answered, in nanoseconds.
  private static let pause = 10 * nanosecondsPerMillisecond
  /// After this time a read whose keys are busy locks them.
  private static let patience = 500 * nanosecondsPerMillisecond

  /// The time between two looks at jobs that wait for room.
  private static let lookPause = 20 * nanosecondsPerMillisecond
  /// The rounds before the check. An intersection needs three.
  private static let roundsMax = 3

  /// How often a read finds its keys changed before it locks them.
  private let triesMax: Int
  private var waiting = Backlog<TransactionJob>()
  /// When a waiting job may be able to begin.
  private var nextLook = UInt64.max
  /// The groups that have not answered their latest question.
  private var silent: Set<GroupID> = []
  var window = ReadWindow()
  private var reads: [UInt64: Read] = [:]
  private var nextNumber: UInt64 = 0
  private var calls = OpenCalls<Call>(.reader)
  private var answers = Queue<(Call, TransactionAnswer)>()
  var actions = Queue<TransactionAction>()
  /// The jobs that the coordinator must take over.
  var handedOn = Queue<TransactionJob>()

  init(triesMax: Int) { self.triesMax = triesMax }

  var isBusy: Bool { count > 0 || !actions.isEmpty }
  var count: Int { waiting.count + reads.count }

  /// When ``advance(_:_:)`` has something to do, in monotonic nanoseconds.
  var deadline: UInt64 { answers.isEmpty ? nextLook : 0 }

  /// - Returns: `false` if the job needs a transaction.
  mutating func add(_ job: TransactionJob) -> Bool {
    guard triesMax > 0, job.mayOnlyRead else { return false }
    waiting.append(job)
    nextLook = 0
    return true
  }

  /// What this group must answer for a requester of ``TransactionAction/observe(_:_:_:_:)``.
  func question(of requester: Requester) -> GroupRead? { calls[requester]?.question }

  mutating func take(_ answer: TransactionAnswer, for requester: Requester) {
    if let call = calls.take(requester) { answers.append((call, answer)) }
  }

  /// Does everything that is possible now.
  mutating func advance(
    _ machine: ShardGroupMachine, _ context: TransactionContext, _ withdrawals: Withdrawals
  ) {
    while let (call, answer) = answers.popFirst() {
      window.reserve(-call.reserved, in: [call.group])
      if case .unanswered = answer { silent.insert(call.group) } else { silent.remove(call.group) }
      guard var read = reads.removeValue(forKey: call.read) else { continue }
      window.hold(-read.bytes)
      Self.take(answer, from: call.group, into: &read)
      if read.awaited > 0 { keep(read, as: call.read) } else { proceed(read, context) }
    }
    let (configuration, now) = (machine.configuration, context.now.monotonic)
    var batches = ReadBatches(window, configuration)
    var next = UInt64.max
    waiting.visit(now: now) { [silent] job in
      if withdrawals.contains(waiting: job, now: now) {
        batches.failed.append((job, .withdrawn))
        return .abandoned
      }
      let lacksRoom =
        job.isLargeRead && batches.window.room == 0
        && now < job.arrivedAt + MemoryAllowance.answerTimeout
      if now >= job.notBefore, !lacksRoom, batches.add(job) { return .taken }
      if now >= job.arrivedAt + TransactionJob.patience,
        !silent.isDisjoint(with: job.groups(in: configuration))
      {
        batches.failed.append((job, .conflict))
        return .taken
      }
      next = min(next, now < job.notBefore ? job.notBefore : now + Self.lookPause)
      return .waits
    }
    nextLook = next
    for (job, failure) in batches.failed {
      actions.append(.answer(job.requester, job.answer(failure)))
    }
    for batch in batches.all { begin(batch, configuration) }
  }

  private mutating func keep(_ read: consuming Read, as number: UInt64) {
    window.hold(read.bytes)
    reads[number] = read
  }

  private mutating func begin(_ jobs: [TransactionJob], _ configuration: Configuration) {
    let (job, all) = (jobs[0], jobs.commands)
    var planner = TransactionPlanner(configuration, speculates: false)
    planner.advance(all, mayWait: job.isOfCommands)
    var parts: [GroupID: GroupRead] = [:]
    for (group, commands) in planner.missing.sorted(by: { $0.key < $1.key }) {
      parts[group, default: GroupRead()].commands = commands
      parts[group]?.commands.isTouching = job.request.keyedCommands?.isTouching ?? true
      parts[group]?.keys = commands.flatMap(\.keys)
    }
    for condition in job.transaction.conditions {
      parts[planner.owner(of: condition.key), default: GroupRead()].conditions.append(condition)
    }
    for key in job.shown { parts[planner.owner(of: key), default: GroupRead()].shown.append(key) }
    var read = Read(jobs: jobs, commands: all, configuration: configuration, planner: planner)
    let questions = parts.sorted { $0.key < $1.key }.map { group, part in
      var part = part
      part.keys += part.conditions.map(\.key) + part.shown
      (part.showsValues, part.isRun) = (job.showsValues, !job.isLargeRead)
      read.keys[group] = part.keys
      return (group, part)
    }
    let isPossible = questions.allSatisfy { group, part in
      configuration.groups[group] != nil && part.keys.allSatisfy { $0.count <= Limits.keyBytesMax }
    }
    guard isPossible, !questions.isEmpty else { return divideOrHandOn(jobs) }
    ask(questions, for: read)
  }

  private mutating func ask(_ questions: [(GroupID, GroupRead)], for read: consuming Read) {
    nextNumber += 1
    for (group, question) in questions {
      guard let record = read.configuration.groups[group] else { continue }
      read.awaited += 1
      let bytes = read.isChecking ? 0 : read.job.answerBytesMax
      window.reserve(bytes, in: [group])
      let requester = calls.add(
        Call(read: nextNumber, group: group, question: question, reserved: bytes))
      actions.append(.observe(requester, group, record, question))
    }
    keep(read, as: nextNumber)
  }

  private static func take(_ answer: TransactionAnswer, from group: GroupID, into read: inout Read)
  {
    read.awaited -= 1
    let setback: Setback
    switch answer {
    case .result(.observed(.seen(let trial, let witness))) where !read.isChecking:
      // The check then covers the time of all rounds.
      if read.witnesses[group] == nil { read.witnesses[group] = witness }
      read.holds = read.holds && trial.holds
      read.bytes += trial.replies.reduce(0) { $0 + ReplyBudget.bytes(of: $1) }
      for key in trial.shown { read.shown[key.key] = key }
      if let found = trial.validity { read.validity.formIntersection(found) }
      if !trial.holds || read.planner.learn(trial.replies, from: group) { return }
      setback = .needsLocks
    case .result(.observed(.unchanged)) where read.isChecking: return
    case .result(.observed(.changed)): setback = .changed
    case .result(.observed(.tooLong)): setback = .tooLong
    case .refused(.notReady): setback = .notReady
    case .unanswered, .refused(.wrongLeader): setback = .unanswered
    // Among these are the programs that do not know the question.
    case .result, .refused, .resumed: setback = .needsLocks
    }
    read.setback = max(read.setback ?? setback, setback)
  }

  /// Continues when all groups have answered.
  private mutating func proceed(_ read: consuming Read, _ context: TransactionContext) {
    if let setback = read.setback { return repeatOrHandOn(read.jobs, setback, context) }
    if read.isChecking { return finish(read) }
    guard read.holds else {
      return actions.append(.answer(read.job.requester, .result(.multiExec(.result(.changed)))))
    }
    // WATCH of several keys is the same as WATCH of one after the other.
    if case .versions = read.job.request { return finish(read) }
    // One group has let a key expire whose deadline another one has not reached.
    if read.validity.isEmpty { return repeatOrHandOn(read.jobs, .changed, context) }
    let commands = read.commands
    read.planner.advance(commands, mayWait: read.job.isOfCommands)
    if let questions = Self.nextRound(of: read) {
      read.rounds += 1
      return ask(questions, for: read)
    }
    let bytes = read.planner.replies.reduce(0) { $0 + ReplyBudget.bytes(of: $1) }
    guard read.planner.replies.count == commands.count, read.planner.error == nil,
      !read.planner.hasMissing, bytes <= Limits.commandBytesMax
    else { return divideOrHandOn(read.jobs) }
    if context.bugs.contains(.readsUnchecked) { return finish(read) }
    read.isChecking = true
    let questions = read.witnesses.sorted { $0.key < $1.key }.map { [keys = read.keys] in
      var question = GroupRead()
      (question.keys, question.expected) = (keys[$0.key] ?? [], $0.value)
      return ($0.key, question)
    }
    ask(questions, for: read)
  }

  /// Further reads of the same keys that depend on the replies so far; `nil`: there are none.
  private static func nextRound(of read: Read) -> [(GroupID, GroupRead)]? {
    guard read.planner.hasMissing, read.rounds < roundsMax, !read.commands.isWrite else {
      return nil
    }
    var questions: [(GroupID, GroupRead)] = []
    for (group, commands) in read.planner.missing.sorted(by: { $0.key < $1.key }) {
      var question = GroupRead()
      (question.commands, question.keys) = (commands, commands.flatMap(\.keys))
      question.commands.isTouching = false
      question.isRun = !read.job.isLargeRead
      guard Set(read.keys[group] ?? []).isSuperset(of: question.keys) else { return nil }
      questions.append((group, question))
    }
    return questions
  }

  private mutating func finish(_ read: Read) {
    let found = read.job.shown.compactMap { read.shown[$0] }
    for (job, result) in zip(read.jobs, read.jobs.results(read.planner.replies, found)) {
      actions.append(.answer(job.requester, .result(result)))
    }
  }

  /// Lets the jobs of a batch start again, each alone. A job that was alone needs a transaction,
  /// and pops share one.
  private mutating func divideOrHandOn(_ jobs: [TransactionJob]) {
    guard jobs.count > 1, !jobs.allSatisfy(\.request.isWrite) else {
      return handedOn.append(contentsOf: jobs)
    }
    for var job in jobs.reversed() {
      job.sharesReads = false
      putBack(job)
    }
  }

  private mutating func putBack(_ job: TransactionJob) {
    waiting.putBack([job])
    nextLook = 0
  }

  private mutating func repeatOrHandOn(
    _ jobs: [TransactionJob], _ setback: Setback, _ context: TransactionContext
  ) {
    guard jobs.count == 1 else { return divideOrHandOn(jobs) }
    var job = jobs[0]
    let age: UInt64 = context.now.monotonic - job.arrival.monotonic
    switch setback {
    case .changed where job.changedReads + 1 < triesMax && age < Self.patience:
      job.changedReads += 1
      putBack(job)
    case .tooLong where job.isPipeline:
      actions.append(.answer(job.requester, job.answer(.tooLong)))
    case .tooLong where !job.isLargeRead:
      (job.isLargeRead, job.isAlone) = (true, true)
      putBack(job)
    // A transaction would keep the keys of the other groups locked while it waits for this one.
    case .notReady where age < Self.patience, .unanswered where age < TransactionJob.patience:
      job.notBefore = context.now.monotonic + Self.pause
      putBack(job)
    // Only a transaction learns whether locked keys are just busy.
    case .changed, .needsLocks, .tooLong, .notReady:
      // If it were sent back, it would begin without locks again.
      if !job.request.isWrite { job.extraTime = age }
      handedOn.append(job)
    case .unanswered: actions.append(.answer(job.requester, job.answer(.conflict)))
    }
  }

  /// This replica no longer leads.
  mutating func abandon() {
    let jobs =
      waiting.removeAll() + reads.sorted { $0.key < $1.key }.flatMap(\.value.jobs)
      + handedOn.removeAll()
    for job in jobs { actions.append(.answer(job.requester, .refused(.notReady))) }
    (reads, answers, silent, nextLook) = ([:], Queue(), [], .max)
    window.releaseAll()
    _ = calls.removeAll()
  }
}
