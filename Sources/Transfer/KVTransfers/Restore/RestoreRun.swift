import KVBackup
import KVBasics
import KVClerk
import KVKeyFiles
import KVKeyspace
import KVSavedShards
import KVShardMap

/// Reads a backup and stores it, even while groups fail temporarily.
struct RestoreRun {
  private var keys: any RestoreSource
  /// The collection whose parts are being read, its elements so far, and its next part.
  private var collection: (entry: BackupEntry, count: Int, next: [UInt8])?
  /// The keys of the source that are to be restored, as far as it was read.
  private(set) var keyCount = 0
  private(set) var requests: RestoreRequests
  private let client: TransferClient
  /// Keys to restore; others are skipped.
  private let wants: (BackupEntry) -> Bool
  private let progress: any RestoreProgress
  private(set) var isInterrupted = false
  private var flights: [OperationID: RestoreRequests.Question] = [:]
  private let begin: UInt64
  private var lastSave: UInt64
  private var now: UInt64 { client.now }

  private static let savePause = 1_000 * nanosecondsPerMillisecond
  /// Keys to read between checks for answers.
  private static let keysPerTurn = 512

  init(
    _ keys: any RestoreSource, _ requests: RestoreRequests, _ progress: any RestoreProgress,
    _ client: TransferClient, wants: @escaping (BackupEntry) -> Bool
  ) {
    self.keys = keys
    self.requests = requests
    self.progress = progress
    self.client = client
    self.wants = wants
    begin = client.now
    lastSave = begin
  }

  var totals: RestoreTotals { requests.queue.totals }

  /// Runs until all keys are stored. After an interruption, it only waits for open requests.
  mutating func run() throws(Failure) {
    do {
      try storeKeys()
    } catch {
      try save()
      throw error
    }
    try save()
  }

  private mutating func storeKeys() throws(Failure) {
    while true {
      let reads = !keys.isAtEnd && !isInterrupted && requests.queue.wantsKeys
      if reads { try read() }
      while !isInterrupted, let (question, operation) = try requests.next(now) {
        flights[client.host.submit(operation, timeout: client.timeout)] = question
      }
      if flights.isEmpty, isInterrupted || keys.isAtEnd && requests.queue.isEmpty { break }
      for end in try client.turn(until: reads ? now : requests.nextLook(now)) {
        guard let question = flights.removeValue(forKey: end.operation) else { continue }
        try requests.take(end.outcome, of: question, now: now)
      }
      if requests.queue.mustSave || now >= lastSave + Self.savePause { try save() }
      if client.host.takeInterruption() {
        if isInterrupted { break }
        isInterrupted = true
      }
      client.host.show { text }
    }
  }

  private mutating func save() throws(Failure) {
    try progress.save(requests.queue.states)
    requests.queue.saved()
    lastSave = now
  }

  private mutating func read() throws(Failure) {
    do throws(BackupFault) {
      for _ in 0..<Self.keysPerTurn where requests.queue.wantsKeys {
        if let (entry, count, part) = collection.take() {
          try add(part, of: entry, after: count)
        } else if let entry = try keys.next() {
          guard wants(entry) else { continue }
          keyCount += 1
          try add(entry.value, of: entry, after: nil)
        } else {
          return requests.queue.finish()
        }
      }
    } catch {
      throw Failure(.damagedData, "the keys have changed since the check: \(error)")
    }
  }

  /// - Parameter count: the elements of the key before these; `nil`: this is its value.
  private mutating func add(_ value: [UInt8], of entry: BackupEntry, after count: Int?)
    throws(BackupFault)
  {
    let next = entry.kind == .string ? nil : try keys.nextPart()
    requests.queue.add(
      key: entry.key, value: value, version: entry.version, deadline: entry.deadline,
      kind: entry.kind, before: count, isContinued: next != nil)
    guard let next else { return }
    let added =
      requests.queue.isTracked
      ? value.withUnsafeBytes(ShardDigest.elements) : HeldShard.elementCount(ofPart: value)
    collection = (entry, (count ?? 0) + added, next)
  }

  /// `1,234,567 keys, 45 %, 98.1 MiB/s`
  private var text: String {
    let seconds = Double(now - begin) / 1e9
    let speed = seconds > 0 ? UInt64(Double(requests.queue.doneBytes) / seconds) : 0
    let state = "\(counted(totals.keys)), \(fixed(keys.share * 100, 0)) %, \(sized(speed))/s"
    return requests.problem.map { "\(state), waiting: \($0.message)" } ?? state
  }
}
