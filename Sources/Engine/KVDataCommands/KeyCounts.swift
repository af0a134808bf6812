/// How many keys commands have found, and how many not, as INFO shows them.
package struct KeyCounts: Hashable, Sendable {
  package var hits: Int64 = 0
  package var misses: Int64 = 0
  /// How many keys were removed because their time was over.
  package var expired: Int64 = 0
  /// The same for fields of hashes.
  package var expiredFields: Int64 = 0
  /// How many keys were deleted because memory ran out.
  package var evicted: Int64 = 0

  package init(hits: Int64 = 0, misses: Int64 = 0) {
    self.hits = hits
    self.misses = misses
  }

  package static func += (counts: inout KeyCounts, more: KeyCounts) {
    counts.hits += more.hits
    counts.misses += more.misses
    counts.expired += more.expired
    counts.expiredFields += more.expiredFields
    counts.evicted += more.evicted
  }

  mutating func note(isFound: Bool) { if isFound { hits += 1 } else { misses += 1 } }
}

extension CommandCall {
  /// How many keys of the command exist now.
  var keyCounts: KeyCounts {
    var counts = KeyCounts()
    for key in keys { counts.note(isFound: exists(key)) }
    return counts
  }
}
