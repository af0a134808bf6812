import KVBasics
import KVEtcdMessages
import KVKeyspace

extension Keyspace {
  package mutating func change(
    namespace name: NamespaceName, bugs: PlantedBugs, _ body: (inout Namespace) -> Void
  ) {
    let before: UInt64 = changes
    changeRuns { store in
      var namespace: Namespace = Namespace(name, in: store, changes: before, bugs: bugs)
      // Only one of them may refer to the runs, or all that changes would be copied.
      store = RunStore()
      body(&namespace)
      swap(&store, &namespace.rows)
    }
    if changes != before { noteNamespace() }
  }

  /// Stores a part of a namespace from a backup; see ``RestoredKeys``.
  /// - Parameter isReplacing: also if it has changed since the restore began, which it does by
  ///   itself when leases end. One that is not completely restored is always replaced.
  /// - Returns: whether it has begun to replace the namespace.
  package mutating func restore(
    namespace name: NamespaceName, part: UnsafeRawBufferPointer, before: Int?,
    isReplacing: Bool, clock: UInt64, rules: FeatureLevel, bugs: PlantedBugs
  ) -> Bool {
    var isStored: Bool = false
    change(namespace: name, bugs: bugs) { namespace in
      namespace.recordsAges = rules.allowsLargeNamespaces
      if let before {
        _ = namespace.restore(part: part, before: before)
        return
      }
      isStored = isReplacing || namespace.lastChange == 0 || namespace.head.missingRows > 0
      if isStored { namespace.restore(firstPart: part, clock: clock) }
    }
    return isStored
  }

  /// Removes all keys but not the namespaces, and returns what takes long to free.
  package mutating func removeKeys() -> [ByteMap] {
    guard level.allowsNamespaces, !Namespace.names(in: runs).isEmpty else { return removeAll() }
    endRestores { _, _ in true }
    var kept: RunStore = RunStore()
    swap(&kept, &runs)
    let removed: [ByteMap] = removeAll()
    swap(&kept, &runs)
    changeRuns { $0.discardCollections() }
    hasWaste = runs.hasWaste
    return removed
  }
}
