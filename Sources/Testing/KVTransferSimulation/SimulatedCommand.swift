import KVBackup
import KVBasics
import KVClerk
import KVSimulation
import KVStoreRequests
import KVTransfers

/// One process of `shardkv-cli`. While it waits, the simulated cluster runs.
final class SimulatedCommand: TransferHost {
  /// Runs before each wait.
  var disturb: (SimulatedCommand) -> Void = { _ in }
  /// The milliseconds that the reader of its output needs for the next write.
  var outputDelay: () -> Int = { 0 }
  var isInterrupted = false
  private(set) var isKilled = false
  private(set) var messages: [String] = []
  /// How often a node has answered that it no longer holds a shard.
  private(set) var lostShards = 0

  private let world: TransferWorld
  private let client: SimulatedCluster.Client
  private var finished: [Finished] = []
  private var count: UInt64 = 0
  private var writes: Set<OperationID> = []
  /// The result of the running output, and the simulator's time at which it ends.
  private var output: (result: Result<Void, Failure>, endsAt: UInt64)?

  init(_ world: TransferWorld) { (self.world, client) = (world, world.lab.cluster.addClient()) }

  private var simulator: Simulator { world.lab.simulator }
  var now: Moment { client.host.clock.moment(at: simulator.now) }
  /// Whether it waits for keys to be stored, so that its last check is still to come.
  var isStoring: Bool { !writes.isEmpty }

  func kill() {
    if !isKilled { simulator.crash(client.host, losesUnsynced: false, silently: false) }
    isKilled = true
  }

  func submit(_ operation: ClerkOperation, timeout: UInt64) -> OperationID {
    count += 1
    let id = OperationID(rawValue: count)
    if isKilled { return id }
    if case .redis(_, let work, _) = operation,
      (try? StoreRequest(encoded: work))?.growsData == true
    {
      writes.insert(id)
    }
    world.lab.cluster.submit(operation, by: client, timeout: timeout) { [weak self] in
      self?.finished.append((id, $0))
    }
    return id
  }

  func turn(until deadline: UInt64) throws(Failure) -> [Finished] {
    if !isKilled { disturb(self) }
    let limit = simulator.now + 600_000 * nanosecondsPerMillisecond
    repeat {
      if simulator.now > limit { simulator.fail(.noProgress, "a command waits for nothing") }
      guard !isKilled, simulator.failure == nil else { throw Failure(.interrupted, "killed") }
      simulator.run(until: simulator.now + 500_000)
    } while finished.isEmpty && !isInterrupted && !hasOutputEnded && now.monotonic < deadline
    defer { finished = [] }
    writes.subtract(finished.map(\.operation))
    lostShards += finished.count { (try? $0.outcome.storeResult().get()) == .backup(.lost) }
    return finished
  }

  private var hasOutputEnded: Bool { output.map { simulator.now >= $0.endsAt } ?? false }

  func beginOutput(_ write: @escaping () throws(Failure) -> Void) {
    let delay = UInt64(outputDelay()) * nanosecondsPerMillisecond
    output = (Result(catching: write), simulator.now + delay)
  }

  func takeOutputResult() -> Result<Void, Failure>? {
    hasOutputEnded ? output.take()?.result : nil
  }

  func takeInterruption() -> Bool {
    defer { isInterrupted = false }
    return isInterrupted
  }

  func randomNumber() -> UInt64 { world.random.next() }

  func say(_ message: String) {
    simulator.trace("the command says: \(message)")
    messages.append(message)
  }

  func show(progress: () -> String) {}
}

/// A progress file, which a killed command no longer changes.
final class SimulatedProgress: RestoreProgress {
  let path = "progress"
  var writer: SimulatedCommand?
  private var bytes: [UInt8]?

  func read() -> [UInt8]? { bytes }
  func write(_ new: [UInt8]) { if writer?.isKilled == false { bytes = new } }
  func remove() { if writer?.isKilled == false { bytes = nil } }
}

/// The folder of a backup.
struct SimulatedBackupFolder: BackupFiles {
  let place = ""
  var files: [String: [UInt8]] = [:]

  func read(_ name: String, at offset: Int, count: Int) throws(BackupFault) -> [UInt8] {
    guard let bytes = files[name] else { throw BackupFault(name, "the file is missing") }
    return Array(bytes.dropFirst(offset).prefix(count))
  }
}

/// A file that `import` reads in small pieces.
struct SimulatedInput: ImportInput {
  let name = "export"
  let isStalled = false
  let share: Double? = nil
  private(set) var isAtEnd = false
  var rest: ArraySlice<UInt8>

  mutating func read(patience: Int32) -> [UInt8]? {
    isAtEnd = rest.isEmpty
    defer { rest = rest.dropFirst(8_192) }
    return Array(rest.prefix(8_192))
  }
}
