import KVAdmin

/// What a replica measures while it works, since its process started. Recording allocates no
/// memory, except for a new follower.
package struct NodeMeasures: Sendable {
  package var requests = RequestMeasures()
  /// Times from the proposal of a client's command until the leader has applied it.
  package var commits = LatencyHistogram()
  /// Times of the journal's syncs, from the order to the receipt.
  package var syncs = LatencyHistogram()
  /// Times from the request for a read index until reads know it.
  package var readIndexes = LatencyHistogram()
  package var roundTrips = RoundTrips()
  /// Provided by the program that runs the node.
  package var program = ProgramReading()

  package init() {}
}
