import KVBasics
import KVClerk
import KVShardMap
import KVStoreRequests

/// A client that reads and writes a few keys all the time and records the results.
final class SwarmClient: SwarmUser {
  /// The history that all clients share.
  final class Notes {
    var history = History()
  }

  private let number: Int
  private let notes: Notes
  private var written = 0
  /// The last value that the client read from each key: a good guess for compare-and-set.
  private var seen: [[UInt8]: [UInt8]] = [:]
  /// The active operation.
  private var open: (operation: RegisterOperation, key: [UInt8])? {
    didSet { isBusy = open != nil }
  }

  init(
    number: Int, cluster: SimulatedCluster, options: SwarmOptions, notes: Notes,
    generator: SeededGenerator
  ) {
    self.number = number
    self.notes = notes
    var settings = ClerkSettings()
    if number <= options.patientClients {
      settings.attemptTimeout = UInt64(options.patience) * nanosecondsPerMillisecond
    }
    if number > options.clients - options.impatientClients {
      settings.attemptTimeout = UInt64(options.impatience) * nanosecondsPerMillisecond
    }
    super.init(cluster, options, generator: generator, settings: settings)
  }

  static func key(_ number: Int) -> [UInt8] { Array("\(number)".utf8) }

  func begin() { pause() }

  private func pause() {
    after(milliseconds: generator.next(in: options.thinkTime)) { [unowned self] in
      if !isStopping { next() }
    }
  }

  private func next() {
    let key = Self.key(generator.next(in: 0..<options.keys))
    let input = input(for: key)
    run(
      input, key: key, as: transaction(for: input, key: key), timeout: Self.patience
    ) { [unowned self] _ in pause() }
  }

  /// Appends to a random key.
  func write(timeout: UInt64, then: @escaping (ClerkOutcome) -> Void) {
    let key = Self.key(generator.next(in: 0..<options.keys))
    run(.append(value()), key: key, timeout: timeout, then: then)
  }

  /// Runs one operation and records it.
  /// - Parameter transaction: what is sent instead of the plain operation.
  func run(
    _ input: RegisterOperation.Input, key: [UInt8], as transaction: ClerkOperation? = nil,
    timeout: UInt64,
    then: @escaping (ClerkOutcome) -> Void
  ) {
    let call = cluster.simulator.now
    open = (RegisterOperation(client: number, call: call, input: input), key)
    let operation =
      transaction
      ?? input.clerkOperation(key: key, anywhere: number <= options.anywhereClients)
    cluster.submit(operation, by: client, timeout: timeout) {
      [unowned self] outcome in
      let outcome = plain(outcome)
      open = nil
      note(outcome, of: input, key: key, since: call)
      then(outcome)
    }
  }

  /// An append as a transaction, now and then.
  private func transaction(
    for input: RegisterOperation.Input, key: [UInt8]
  ) -> ClerkOperation? {
    guard case .append(let value) = input, options.transactionShare > 0,
      generator.chance(options.transactionShare)
    else { return nil }
    let request = TransactRequest(
      commands: [[Array("APPEND".utf8), key, value]], answersVersion: true)
    return .transact(cluster.plan.layout.shard(of: key), request)
  }

  /// The outcome of a transaction as that of the write in it.
  private func plain(_ outcome: ClerkOutcome) -> ClerkOutcome {
    guard case .reply(.redis(let bytes)) = outcome,
      case .nativeTransaction(.applied(let version))? = try? StoreResult(encoded: bytes)
    else { return outcome }
    counters[.transactions] += 1
    return .reply(.written(.written(version: version)))
  }

  /// Stops waiting for the active operation. Its outcome stays unknown.
  func giveUp() {
    guard let open else { return }
    counters[.unknownOutcomes] += 1
    notes.history.add(open.operation, key: open.key)
  }

  private func note(
    _ outcome: ClerkOutcome, of input: RegisterOperation.Input, key: [UInt8], since call: UInt64
  ) {
    var operation = RegisterOperation(client: number, call: call, input: input)
    switch Observed(outcome) {
    case .happened(var output):
      if options.bugs.contains(.canary), number == 1, case .value(.some, let version) = output {
        output = .value(nil, version: version)
      }
      operation.return = cluster.simulator.now
      operation.output = output
      if case .value(let value, _) = output { seen[key] = value }
      counters[.operations] += 1
    case .unknown: counters[.unknownOutcomes] += 1
    case .didNotHappen:
      counters[.unavailable] += 1
      return
    // A group that is not upgraded yet does nothing with a transaction.
    case .nonsense where options.upgradePause > 0 && Self.isRefused(outcome):
      counters[.unavailable] += 1
      return
    case .nonsense(let text):
      cluster.simulator.fail(.wrongResult, "client \(number) received \(text) for \(input)")
      return
    }
    cluster.simulator.trace("key \(RegisterOperation.text(key)) \(operation)")
    notes.history.add(operation, key: key)
  }

  private static func isRefused(_ outcome: ClerkOutcome) -> Bool {
    if case .failed(let error) = outcome { error.code == .invalid } else { false }
  }

  private func input(for key: [UInt8]) -> RegisterOperation.Input {
    switch generator.next(in: 0..<10) {
    case 0...3: .get
    case 4, 5: .put(value())
    case 6, 7: .append(value())
    case 8: .compareAndSet(expected: generator.chance(0.8) ? seen[key] : nil, value: value())
    default: .delete
    }
  }

  /// A value that is written only once in the whole run.
  private func value() -> [UInt8] {
    written += 1
    let mark = Array("\(number).\(written) ".utf8)
    let padding = max(0, generator.next(in: options.valueBytes) - mark.count)
    return mark + repeatElement(UInt8(ascii: "x"), count: padding)
  }
}
