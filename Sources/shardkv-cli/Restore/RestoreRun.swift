import Backup
import Basics
import Clerk
import KVClient
import KeyFiles
import ShardKV
import ShardMap

/// Reads a backup and stores it, even while groups fail temporarily.
struct RestoreRun {
  private var keys: any RestoreSource
  /// The collection whose parts are being read, and its elements so far.
  private var collection: (entry: BackupEntry, count: Int)?
  private(set) var requests: RestoreRequests
  private let clients: Clients
  /// Keys to restore; others are skipped.
  private let wants: (BackupEntry) -> Bool
  /// The timeout of a request, in nanoseconds.
  private let timeout: UInt64
  private let progress: RestoreProgress
  private(set) var isInterrupted = false
  private var flights: [OperationID: RestoreRequests.Question] = [:]
  private let begin: UInt64
  private var lastSave: UInt64
  private var now: UInt64 { clients.now.monotonic }

  private static let savePause = 1_000 * nanosecondsPerMillisecond
  /// Keys to read between checks for answers.
  private static let keysPerTurn = 512

  init(
    _ keys: any RestoreSource, _ requests: RestoreRequests, _ progress: RestoreProgress,
    clients: Clients, timeout: UInt64, wants: @escaping (BackupEntry) -> Bool
  ) {
    self.keys = keys
    self.requests = requests
    self.progress = progress
    self.clients = clients
    self.wants = wants
    self.timeout = timeout
    begin = clients.now.monotonic
    lastSave = begin
  }

  var totals: RestoreTotals { requests.queue.totals }
  var milliseconds: UInt64 { (now - begin) / nanosecondsPerMillisecond }

  /// Runs until all keys are stored. After an interruption, it only waits for open requests.
  mutating func run(_ show: (RestoreRun, UInt64) -> Void) throws(Failure) {
    do {
      try storeKeys(show)
    } catch {
      try save()
      throw error
    }
    try save()
  }

  private mutating func storeKeys(_ show: (RestoreRun, UInt64) -> Void) throws(Failure) {
    while true {
      let reads = !keys.isAtEnd && !isInterrupted && requests.queue.wantsKeys
      if reads { try read() }
      while !isInterrupted, let (question, operation) = try requests.next(now) {
        flights[clients.submit(operation, timeout: timeout)] = question
      }
      if flights.isEmpty, isInterrupted || keys.isAtEnd && requests.queue.isEmpty { break }
      for end in clients.turn(until: reads ? now : requests.nextLook(now)) {
        guard let question = flights.removeValue(forKey: end.operation) else { continue }
        try requests.take(end.outcome, of: question, now: now)
      }
      if requests.queue.mustSave || now >= lastSave + Self.savePause { try save() }
      if !clients.takeSignals().isEmpty {
        if isInterrupted { break }
        isInterrupted = true
      }
      show(self, now)
    }
  }

  private mutating func save() throws(Failure) {
    try progress.write(requests.queue.states)
    requests.queue.saved()
    lastSave = now
  }

  private mutating func read() throws(Failure) {
    do throws(BackupFault) {
      for _ in 0..<Self.keysPerTurn where requests.queue.wantsKeys {
        if let (entry, count) = collection.take(), let part = try keys.nextPart() {
          add(part, of: entry, after: count)
        } else if let entry = try keys.next() {
          if wants(entry) { add(entry.value, of: entry, after: nil) }
        } else {
          return requests.queue.finish()
        }
      }
    } catch {
      throw Failure(.damagedData, "the keys have changed since the check: \(error)")
    }
  }

  /// - Parameter count: the elements of the key before these; `nil`: this is its value.
  private mutating func add(_ value: [UInt8], of entry: BackupEntry, after count: Int?) {
    requests.queue.add(
      key: entry.key, value: value, version: entry.version, deadline: entry.deadline,
      kind: entry.kind, before: count)
    guard entry.kind != .string else { return }
    collection = (entry, (count ?? 0) + HeldShard.elementCount(ofPart: value))
  }

  /// `1,234,567 keys, 45 %, 98.1 MiB/s`
  var text: String {
    let seconds = Double(now - begin) / 1e9
    let speed = seconds > 0 ? UInt64(Double(requests.queue.doneBytes) / seconds) : 0
    let state = "\(counted(totals.keys)), \(fixed(keys.share * 100, 0)) %, \(sized(speed))/s"
    return requests.problem.map { "\(state), waiting: \($0.message)" } ?? state
  }
}
