import KVBasics
import KVRedisCommands

/// Collections, and the runs of large ones.
extension Keyspace {
  /// Reads a collection; `nil`: the key does not exist at `now`.
  package func collection(
    _ key: UnsafeRawBufferPointer, _ kind: ValueKind, now: UInt64, rules: FeatureLevel
  ) throws(CommandError) -> CollectionValue? {
    let found = read(key, now: now) { element -> CollectionValue? in
      guard element.marks.kind == kind else { return nil }
      var collection: CollectionValue = CollectionValue(element.value, kind, runs, rules: rules)
      collection.now = now
      return collection
    }
    if case .some(nil) = found { throw .wrongType }
    return found ?? nil
  }

  /// Lets `body` change a collection, which is new if the key does not exist. A collection without
  /// elements is removed.
  /// - Parameter version: the key's version afterwards; `nil`: one more than before.
  /// - Returns: what `body` returned, and whether the key exists afterwards.
  package mutating func change<Result>(
    _ key: UnsafeRawBufferPointer, _ kind: ValueKind, now: UInt64, version: UInt64? = nil,
    rules: FeatureLevel,
    _ body: (inout CollectionValue) throws(CommandError) -> Result
  ) throws(CommandError) -> (result: Result, exists: Bool) {
    var found = try collection(key, kind, now: now, rules: rules)
    // The key may have expired.
    if found == nil { discardRuns(of: key) }
    runs.changes = changes
    var collection = found ?? CollectionValue(kind, runs, rules: rules)
    // Only one of them may refer to the runs, or all that changes would be copied.
    found = nil
    runs = RunStore()
    collection.store.changes = changes
    collection.store.notes = lending == nil ? nil : []
    let result = Swift.Result { () throws(CommandError) in try body(&collection) }
    let exists: Bool = collection.count > collection.expiredCount || kind == .stream
    take(&collection.store)
    if collection.hasChanged {
      if !exists {
        _ = remove(key, now: now)
      } else {
        collection.takeHead().withUnsafeBytes {
          _ = putHead(key, $0, deadline: nil, kind: kind, version: version, now: now)
        }
      }
    }
    return (try result.get(), exists)
  }

  /// Takes the runs back after a change.
  private mutating func take(_ store: inout RunStore) {
    changes = store.changes
    for note in store.notes ?? [] {
      lending?.note(
        note.key, note.number, after: note.old, isRemoval: note.isRemoval, isRun: true)
    }
    store.notes = nil
    swap(&runs, &store)
  }

  /// Gives up the runs of a key whose value is replaced or removed.
  package mutating func discardRuns(of key: UnsafeRawBufferPointer) {
    if runs.map.isEmpty { return }
    discardRuns(of: map.find(key))
  }

  /// The same for the entry of such a key.
  mutating func discardRuns(of entry: KeyEntry?) {
    guard !runs.map.isEmpty, let number = entry?.collectionNumber else { return }
    changeRuns { $0.discard(number) }
    hasWaste = true
  }

  mutating func removeWaste(max: Int) {
    changeRuns { $0.removeWaste(max: max) }
    hasWaste = runs.hasWaste
  }

  package mutating func changeRuns(_ body: (inout RunStore) -> Void) {
    var store = RunStore()
    swap(&runs, &store)
    store.changes = changes
    store.notes = lending == nil ? nil : []
    body(&store)
    take(&store)
  }
}
