/// A list of rules for keys. A key is only compared with the patterns that begin like it, because
/// KEYS checks every key of a database.
package struct KeyPermissions: Hashable, Sendable {
  private struct Entry: Hashable, Sendable {
    /// The bytes of its pattern before the first wildcard or escape.
    let prefix: [UInt8]
    /// Its position in ``KeyPermissions/all``.
    let rule: Int
    /// The nearest earlier entry with whose prefix this one begins.
    var parent: Int?
  }

  /// In the order of their rules.
  package let all: [KeyPermission]
  /// In the order of their prefixes.
  private var entries: [Entry]

  package init(_ all: [KeyPermission] = []) {
    self.all = all
    entries = all.enumerated().map { place, rule in
      Entry(prefix: Array(rule.pattern.text.prefix { !"*?[\\".utf8.contains($0) }), rule: place)
    }.sorted { $0.prefix.lexicographicallyPrecedes($1.prefix) }
    for place in entries.indices.dropFirst() {
      var parent: Int? = place - 1
      while let other = parent, !entries[place].prefix.starts(with: entries[other].prefix) {
        parent = entries[other].parent
      }
      entries[place].parent = parent
    }
  }

  /// Whether one rule allows all of this access to the key.
  package func allows(_ key: [UInt8], _ access: KeyAccess) -> Bool {
    position(ofRuleFor: key, access) != nil
  }

  /// The position in ``all`` of any such rule.
  package func position(ofRuleFor key: [UInt8], _ access: KeyAccess) -> Int? {
    var (low, high) = (0, entries.count)
    while low < high {
      let middle = (low + high) / 2
      if key.lexicographicallyPrecedes(entries[middle].prefix) {
        high = middle
      } else {
        low = middle + 1
      }
    }
    // All prefixes of the key are also prefixes of the last entry that is not above it.
    var next = low > 0 ? low - 1 : nil
    while let place = next {
      let rule = entries[place].rule
      if all[rule].access.isSuperset(of: access), all[rule].pattern.matches(key) { return rule }
      next = entries[place].parent
    }
    return nil
  }
}
