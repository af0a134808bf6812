import KVBasics

/// Everything about a key, for another one. It refers to the stored value instead of copying it.
package struct KeyContent {
  package let value: RunBytes
  package let marks: EntryMarks
  /// The number of a large collection, and the runs of its shard.
  fileprivate let source: (number: UInt64, runs: ByteMap)?

  /// Whether this is a collection with runs of its own, or a stream, which may have none yet.
  package var isLarge: Bool { source != nil }

  /// Whether the collection has at least one run.
  package var hasRuns: Bool {
    var hasRuns = false
    source?.runs.forEachRun(of: source?.number ?? 0) { _, _ in
      hasRuns = true
      return false
    }
    return hasRuns
  }
}

extension Keyspace {
  /// `nil`: the key does not exist at `now`.
  package func content(of key: UnsafeRawBufferPointer, now: UInt64) -> KeyContent? {
    read(key, now: now) { element in
      KeyContent(
        value: RunBytes(retaining: element), marks: element.marks,
        source: element.collectionNumber.map { ($0, runs.map) })
    }
  }

  /// Sets a key to what another one contained, with its deadline.
  /// - Parameter rules: see ``ShardGroupMachine/rules``.
  package mutating func put(
    _ key: UnsafeRawBufferPointer, _ content: KeyContent, now: UInt64, rules: FeatureLevel
  ) {
    var value = content.value
    // A stream without entries has no runs yet, but a number under which it will have them.
    if let source = content.source, rules.correctsCommands || content.hasRuns {
      let number = changes + 1
      changeRuns { store in
        source.runs.forEachRun(of: source.number) { place, run in
          store.put(RunStore.key(number) + place, run)
          return true
        }
      }
      value = RunBytes(CollectionValue.head(value.asArray, withNumber: number))
    }
    value.withUnsafeBytes {
      _ = put(key, $0, deadline: content.marks.deadline, kind: content.marks.kind, now: now)
    }
  }

  /// Renames a key that exists at `now`. A large collection keeps its runs.
  package mutating func rename(
    _ old: UnsafeRawBufferPointer, to new: UnsafeRawBufferPointer, now: UInt64
  ) {
    let found = read(old, now: now) { (RunBytes(retaining: $0), $0.marks) }
    guard let (value, marks) = found else { return }
    value.withUnsafeBytes {
      _ = put(new, $0, deadline: marks.deadline, kind: marks.kind, now: now)
    }
    removeEntry(Array(old))
  }
}

extension Keyspace {
  /// Adds elements from a backup to a collection that was just restored. Does nothing if clients
  /// have changed it since.
  package mutating func restore(
    more elements: UnsafeRawBufferPointer, of key: UnsafeRawBufferPointer, _ kind: ValueKind,
    version: UInt64, before: Int, now: UInt64, rules: FeatureLevel
  ) {
    // Fields may expire between the parts with their deadlines.
    let mayShrink: Bool =
      kind == .hash && rules.hasNewerRedis && CollectionValue.hasDeadlines(part: elements)
    let isWhole = read(key, now: now) { element in
      let count: Int = CollectionValue.count(element.value)
      return element.marks.kind == kind && element.marks.version == version
        && (count == before || mayShrink && count < before)
    }
    guard isWhole == true else { return }
    _ = try? change(key, kind, now: now, version: version, rules: rules) { collection in
      collection.add(part: elements)
    }
  }
}

extension ByteMap {
  /// Visits the runs of a collection, with their keys behind its number, until `body` returns
  /// `false`.
  func forEachRun(of number: UInt64, _ body: (_ place: UnsafeRawBufferPointer, Run) -> Bool) {
    let prefix = RunStore.key(number)
    forEach(after: prefix) { element in
      // Runs are copied as they are, whatever their elements look like.
      element.key.starts(with: prefix)
        && body(element.key.after(prefix.count), Run(stored: element, hasValues: false))
    }
  }
}

extension KeyEntry {
  /// The number under which the key's collection has its runs; `nil`: it has none of its own.
  var collectionNumber: UInt64? {
    marks.kind == .string ? nil : CollectionValue.number(ofLarge: value)
  }
}

extension ByteMap.Element {
  /// See ``KeyEntry/collectionNumber``.
  package var collectionNumber: UInt64? { entry.collectionNumber }
}

extension Keyspace {
  /// The size of an entry's value, with the elements that are stored apart from it. A string has no
  /// elements.
  package func weight(of entry: KeyEntry) -> Weight {
    Weight(
      elements: entry.marks.kind == .string ? 0 : CollectionValue.count(entry.value),
      bytes: entry.value.count + (entry.collectionNumber.map(runs.bytes) ?? 0))
  }
}
