import KVBasics
import KVClerk

/// A client, operator or administrator that acts during a run, one step after the other.
class SwarmUser {
  let cluster: SimulatedCluster
  let client: SimulatedCluster.Client
  let options: SwarmOptions
  var generator: SeededGenerator
  var counters = SwarmTotals()
  var isBusy = false
  var isStopping = false

  /// The time limit of one request during faults, in nanoseconds.
  static let patience: UInt64 = 5_000_000_000

  init(
    _ cluster: SimulatedCluster, _ options: SwarmOptions, generator: SeededGenerator,
    settings: ClerkSettings = ClerkSettings()
  ) {
    self.cluster = cluster
    self.options = options
    self.generator = generator
    client = cluster.addClient(settings)
  }

  func after(milliseconds: Int, _ act: @escaping () -> Void) {
    cluster.simulator.after(UInt64(milliseconds) * nanosecondsPerMillisecond, act)
  }

  /// Continues after about this time, in milliseconds, unless the run is ending.
  func pause(_ pause: Int, then: @escaping () -> Void) {
    after(milliseconds: generator.next(in: pause / 2...pause * 3 / 2)) { [unowned self] in
      if !isStopping { then() }
    }
  }

  func ask(
    _ operation: ClerkOperation, timeout: UInt64 = SwarmUser.patience,
    _ then: @escaping (ClerkOutcome) -> Void
  ) {
    isBusy = true
    cluster.submit(operation, by: client, timeout: timeout) { [unowned self] outcome in
      isBusy = false
      then(outcome)
    }
  }
}
