import KVShardCommands

/// The replies to the latest shares of pipelines that a replica has applied. With them it answers a
/// repeated request, also as the next leader. They are not in snapshots.
package struct PipelineReplies: Sendable {
  private static let sharesMax = 32
  private static let repliesMax = 16_384

  private var shares: [(id: TransactionID, outcomes: [CommandOutcome])] = []
  private var count = 0

  package init() {}

  package mutating func add(_ outcomes: [CommandOutcome], of id: TransactionID) {
    while shares.count >= Self.sharesMax || count > Self.repliesMax {
      count -= shares.removeFirst().outcomes.count
    }
    shares.append((id, outcomes))
    count += outcomes.count
  }

  package subscript(id: TransactionID) -> [CommandOutcome]? {
    shares.last { $0.id == id }?.outcomes
  }
}
