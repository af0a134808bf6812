// All ids of a cluster are derived from its name, so other controllers may look like those that a
// group knows. Only their history shows the difference.
extension Configuration {
  /// Whether `next`, the configuration after this one, leaves each shard at its group or moves it
  /// from there. For configurations of other controllers this is usually false, unless no relevant
  /// part differs.
  package func isContinued(by next: Configuration) -> Bool {
    next.number == number.next && next.layout == layout && next.shards.count == shards.count
      && zip(shards, next.shards).allSatisfy { now, later in
        later == now.handedOver(to: later.owner, in: next.number)
      }
  }

  /// Whether this can be an earlier configuration of the history that led to `later`: all shards
  /// that have not moved since have the same owner here.
  package func isPast(of later: Configuration) -> Bool {
    later.number >= number && later.layout == layout && later.shards.count == shards.count
      && zip(shards, later.shards).allSatisfy { now, later in
        now == later || max(later.since, later.left) > number
      }
  }
}
