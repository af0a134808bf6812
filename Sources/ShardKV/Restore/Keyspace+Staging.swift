import KVBasics
import KVEtcdMessages
import KVKeyspace
import KVNamespaces
import KVShardCommands

/// One item of a tracked restore, with the terms of its entry.
struct RestoredPart {
  let item: RestoredKeys.Item
  let key: UnsafeRawBufferPointer
  let value: UnsafeRawBufferPointer
  /// See ``RestoredKeys/last``.
  let last: UInt64
  /// The time with which deadlines are compared, and the replicated clock.
  let now: UInt64
  let clock: UInt64
  let rules: FeatureLevel
  let bugs: PlantedBugs
}

/// Collections that arrive in parts are built beside their keys, and replace them in one step.
extension Keyspace {
  /// - Returns: what has become of the key; `nil`: more parts follow, or earlier ones are lost.
  mutating func restore(_ part: RestoredPart, staged: inout RestoreRecord.Staged?) -> Restored? {
    let item = part.item
    if item.before == nil, !item.isContinued, item.kind != .namespace {
      return restore(
        part.key, part.value, version: item.version, deadline: item.deadline, kind: item.kind,
        replacing: part.last, now: part.now)
    }
    let name = ElementOrder.hash(part.key)
    if item.before == nil {
      // An entry with a namespace of one part may overtake those of a staged collection.
      guard item.isContinued else { return begin(part).isEmpty ? .kept : .stored }
      discard(staged)
      staged = RestoreRecord.Staged(
        key: name, kind: item.kind.rawValue, elements: Run.count(part.value), head: begin(part))
      return nil
    }
    guard var collection = staged.take() else { return nil }
    guard collection.key == name, collection.kind == item.kind.rawValue,
      collection.elements == item.before, collection.head.isEmpty || add(part, to: &collection.head)
    else {
      discard(collection)
      return nil
    }
    collection.elements &+= Run.count(part.value)
    guard item.isContinued else { return commit(collection, part) }
    staged = collection
    return nil
  }

  /// - Returns: the head of the staged collection.
  private mutating func begin(_ part: RestoredPart) -> [UInt8] {
    if part.item.kind == .namespace, let name = NamespaceName(key: part.key) {
      let isStored = restore(
        namespace: name, part: part.value, before: nil, isReplacing: part.last > 0,
        clock: part.clock, rules: part.rules, bugs: part.bugs)
      return isStored ? Array(part.value) : []
    }
    guard obstacle(to: part) == nil else { return [] }
    guard part.item.kind == .stream else { return Array(part.value) }
    changes += 1
    return CollectionValue.head(Array(part.value), withNumber: changes)
  }

  /// - Returns: `false` if another restore has replaced the namespace meanwhile.
  private mutating func add(_ part: RestoredPart, to head: inout [UInt8]) -> Bool {
    if part.item.kind == .namespace, let name = NamespaceName(key: part.key) {
      var isAdded = false
      change(namespace: name, bugs: part.bugs) {
        isAdded = $0.restore(part: part.value, before: part.item.before ?? 0)
      }
      return isAdded
    }
    changeRuns { store in
      var collection = head.withUnsafeBytes {
        CollectionValue($0, part.item.kind, RunStore(), rules: part.rules)
      }
      swap(&store, &collection.store)
      collection.add(part: part.value)
      swap(&store, &collection.store)
      head = collection.takeHead()
    }
    return true
  }

  private mutating func commit(_ staged: RestoreRecord.Staged, _ part: RestoredPart) -> Restored {
    if part.item.kind == .namespace { return staged.head.isEmpty ? .kept : .stored }
    if let obstacle = obstacle(to: part) ?? (staged.head.isEmpty ? .kept : nil) {
      discard(staged)
      return obstacle
    }
    discardRuns(of: part.key)
    staged.head.withUnsafeBytes {
      _ = putHead(
        part.key, $0, deadline: part.item.deadline, kind: part.item.kind,
        version: part.item.version, now: part.now)
    }
    return .stored
  }

  private func obstacle(to part: RestoredPart) -> Restored? {
    obstacle(
      toRestoring: part.key, deadline: part.item.deadline, replacing: part.last, now: part.now)
  }
}
