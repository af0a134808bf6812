/// The result of one run.
package struct SwarmResult: Sendable {
  package var seed: UInt64
  package var failure: SimulationFailure?
  package var traceHash: UInt64 = 0
  package var totals = SwarmTotals()
}

extension SwarmResult {
  /// The result of a run with several clusters.
  package init(seed: UInt64, of simulators: [Simulator]) {
    self.init(seed: seed, failure: simulators.compactMap(\.failure).first)
    for simulator in simulators {
      traceHash ^= simulator.traceHash
      totals[.events] += simulator.eventCount
    }
  }
}
