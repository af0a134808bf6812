/// The key of an entry of a shard: a key of clients, or that of a run of a collection. In
/// snapshots and chunks the runs follow the keys.
package struct EntryKey: Hashable, Sendable {
  package var bytes: [UInt8]
  package var isRun: Bool

  package init(_ bytes: [UInt8], isRun: Bool = false) {
    self.bytes = bytes
    self.isRun = isRun
  }

  package init(_ bytes: UnsafeRawBufferPointer, isRun: Bool) {
    self.init(Array(bytes), isRun: isRun)
  }
}

extension Keyspace {
  /// For planted bugs: removes the runs of some orders without a trace.
  package mutating func loseRuns(_ isLost: (_ order: UInt8) -> Bool) {
    var kept = RunStore()
    runs.map.forEach { element in
      if element.key.count >= RunStore.prefixBytes, !isLost(element.key[8]) {
        _ = kept.put(Array(element.key), Array(element.value), ByteMap.Update(element.marks))
      }
      return true
    }
    runs = kept
  }

  /// Visits the keys and then the runs, both in ascending order, until `body` returns `false`; with
  /// a cursor only those after it.
  package func forEachEntry(
    after cursor: EntryKey?, _ body: (_ element: ByteMap.Element, _ isRun: Bool) -> Bool
  ) {
    var goesOn = true
    if cursor?.isRun != true {
      map.forEach(after: cursor?.bytes) { element in
        goesOn = body(element, false)
        return goesOn
      }
    }
    guard goesOn else { return }
    runs.map.forEach(after: cursor?.isRun == true ? cursor?.bytes : nil) { body($0, true) }
  }

  package func withEntry<Result>(of key: EntryKey, _ body: (ByteMap.Element) -> Result) -> Result? {
    (key.isRun ? runs.map : map).withElement(of: key.bytes, body)
  }
}

extension ByteMap.Update {
  /// An update that sets exactly these marks.
  package init(_ marks: EntryMarks) {
    self.init(
      version: marks.version, modified: marks.modified, deadline: marks.deadline, kind: marks.kind)
  }
}
