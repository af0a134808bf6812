import KVBasics
import KVClerk
import KVKeyFiles
import KVRDB
import KVShardMap
import KVStoreRequests

/// A file or a pipe with lines or commands.
package protocol ImportInput {
  /// Its name in messages.
  var name: String { get }
  var isAtEnd: Bool { get }
  /// Whether the last read returned nothing.
  var isStalled: Bool { get }
  /// The share that was read, from 0 to 1; `nil`: unknown.
  var share: Double? { get }
  /// Returns the next bytes, or none at the end; `nil`: none arrived within `patience`
  /// milliseconds.
  mutating func read(patience: Int32) throws(Failure) -> [UInt8]?
}

/// Reads a file and stores its keys in all shards at the same time.
package struct ImportRun {
  package private(set) var source: any ImportInput
  package private(set) var parser: ImportParser
  package private(set) var queue: ImportQueue
  private let client: TransferClient
  /// The difference between the clock for expiry times and this machine's, in milliseconds.
  private let clockLead: Int64
  /// The first mistake in the file. The rest was not read.
  package private(set) var mistake: ImportError?
  package private(set) var isInterrupted = false
  /// The number of the last line or command.
  package private(set) var lastPlace = 0
  private var isAtBeginning: Bool = true
  private var flights: [OperationID: Flight] = [:]
  /// Batches that were answered.
  private var answers = 0

  /// An open request. A busy cluster may need long for one, so it only fails if `timeout` is over
  /// and no other batch was stored since then.
  private struct Flight {
    var shard: ShardID
    var since: UInt64
    /// The number of answers when it was sent.
    var answers: Int
  }

  package init(
    _ client: TransferClient, source: any ImportInput, parser: ImportParser, clockLead: Int64
  ) {
    (self.client, self.source, self.parser, self.clockLead) = (client, source, parser, clockLead)
    queue = ImportQueue(client.configuration.layout)
  }

  /// Runs until the whole file is stored. After an interruption, everything up to the reported
  /// position is stored. Throws if some of it was flushed meanwhile.
  package mutating func run() throws(Failure) {
    let start = client.now
    var flushes = FlushWatch(client)
    while true {
      let wantsMore = !source.isAtEnd && mistake == nil && !isInterrupted
      let hasRoom = wantsMore && queue.bytes < ImportQueue.bytesMax
      if hasRoom { try read() }
      try flushes.watch(queue.databases)
      for (shard, request) in queue.takeBatches() { send(request, to: shard) }
      if !wantsMore, flights.isEmpty { break }
      // Answers and a slow pipe must not wait for each other.
      let isWaiting = !hasRoom || source.isStalled
      let pause = isWaiting ? (hasRoom ? 5 : 100) * nanosecondsPerMillisecond : 0
      for end in try client.turn(until: client.now + pause) { try finish(end) }
      if let refusal = queue.refusal {
        mistake = ImportError(place: "\(parser.unit) \(refusal.place)", reason: refusal.reason)
      }
      if client.host.takeInterruption() {
        if isInterrupted { throw Failure(.interrupted, "interrupted") }
        isInterrupted = true
      }
      client.host.show { progress(since: start) }
    }
    invariant(queue.count == 0, "\(queue.count) commands of the import have no answer")
    try flushes.finish()
  }

  private mutating func read() throws(Failure) {
    // Without open requests, it can wait for a slow pipe.
    guard let bytes = try source.read(patience: flights.isEmpty ? 100 : 0) else { return }
    defer { isAtBeginning = false }
    if isAtBeginning, let reason = Self.otherKind(ofFileThatBegins: bytes) {
      mistake = ImportError(place: "byte 0", reason: reason)
      return
    }
    parser.now = Int64(clamping: client.host.now.wall) + clockLead
    parser.append(bytes, isLast: source.isAtEnd)
    do throws(ImportError) {
      while let item = try parser.next() {
        lastPlace = item.place
        queue.add(item)
      }
    } catch {
      mistake = error
    }
  }

  /// What to do with a file that has neither lines nor commands.
  private static func otherKind(ofFileThatBegins head: [UInt8]) -> String? {
    if head.starts(with: [0x1F, 0x8B]) { return "it is compressed: unpack it with gunzip" }
    return RDBFile.isOne(head) ? "an RDB file cannot be read from a pipe: save it first" : nil
  }

  private mutating func send(_ request: StoreRequest, to shard: ShardID, since: UInt64? = nil) {
    let id = client.host.submit(.store(request, at: shard), timeout: client.timeout)
    flights[id] = Flight(
      shard: shard, since: since ?? client.now, answers: answers)
  }

  private mutating func finish(_ end: TransferHost.Finished) throws(Failure) {
    guard let flight = flights.removeValue(forKey: end.operation) else { return }
    let shard = flight.shard
    let isGoingOn = answers > flight.answers
    let hasTime = client.now < flight.since + client.timeout
    switch try end.outcome.storeResult() {
    case .success(let result):
      if !result.replies.isEmpty { answers += 1 }
      if let rest = queue.take(result, of: shard) { send(rest, to: shard) }
    case .failure(let error)
    where [.outcomeUnknown, .unavailable].contains(error.code) && (isGoingOn || hasTime):
      send(queue.again(shard), to: shard, since: isGoingOn ? nil : flight.since)
    case .failure(let error):
      var failure = Failure("cannot write to shard \(shard)", error)
      if error.code == .outcomeUnknown, !error.isDenied { failure.code = .outcomeUnknown }
      throw failure
    }
  }

  /// `123,456 keys, 45 % of backup.jsonl, 80,000 keys/s`
  private func progress(since start: UInt64) -> String {
    let seconds = Double(client.now - start) / 1e9
    let share = source.share.map { ", \(fixed($0 * 100, 0)) % of \(source.name)" } ?? ""
    let rate = seconds > 0 ? Int(Double(queue.doneCount) / seconds) : 0
    return "\(counted(queue.doneCount))\(share), \(grouped(rate)) keys/s"
  }
}
