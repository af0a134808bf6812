import KVBasics
import KVEtcdMessages
import KVKeyspace

/// A keyspace of etcd's API: keys with revisions, their history, and leases.
///
/// Its rows are runs of its shard, after those of all collections. So snapshots and moves carry it,
/// while no command of Redis or of a native client can name it. While it is changed, it owns the
/// shard's runs.
package struct Namespace: Sendable {
  /// The tables of a namespace. The numbers are part of keys in snapshots, and never change.
  package enum Table: UInt8 {
    /// One row with the ``NamespaceHead``.
    case head = 0
    /// By key: its ``KeyRecord``.
    case keys = 1
    /// By ID: the time to live. The row's change number identifies the last renewal.
    case leases = 2
    /// By lease and key: nothing.
    case attached = 3
    /// By key and revision: the record before this change; empty if the key did not exist.
    case past = 4
    /// By revision and the number of a change within it: the key.
    case changes = 5
    /// By lease: the number of a renewal, and the milliseconds that are known to have passed since.
    case ages = 6
  }

  /// About the memory that a row takes besides its bytes.
  static let rowBytes: Int = 64

  package let name: NamespaceName
  package var rows: RunStore
  package var head: NamespaceHead = NamespaceHead()
  let bugs: PlantedBugs
  private let prefix: [UInt8]
  /// How many more bytes deletions may add to the history. Not part of the state.
  package var historyRoom: Int = .max
  /// Whether the present revision has changes that are not in the history.
  var lacksHistory: Bool = false
  /// Whether all replicas know the table `ages`, so that it may be changed. Not part of the state.
  package var recordsAges = false

  /// A namespace that does not exist is empty.
  /// - Parameter changes: the change number of its shard.
  package init(_ name: NamespaceName, in rows: RunStore, changes: UInt64, bugs: PlantedBugs = []) {
    (self.name, self.rows, self.bugs) = (name, rows, bugs)
    prefix = [NamespaceLayout.mark] + name.bytes + [0]
    if let stored = content(of: row(.head)) { head = NamespaceHead(stored) }
    if !bugs.contains(.namespaceRevisionsRepeat) { head.skipLostRevisions(changes: changes) }
  }

  /// The names of the namespaces in a shard, in ascending order.
  package static func names(in rows: RunStore) -> [NamespaceName] {
    var names: [NamespaceName] = []
    var cursor: [UInt8]? = [NamespaceLayout.mark]
    while let after = cursor.take() {
      rows.map.forEach(after: after) { element in
        guard let name = NamespaceName(element.key.dropFirst().prefix { $0 != 0 }),
          names.last.map({ $0 < name }) ?? true
        else { return false }
        names.append(name)
        cursor = [NamespaceLayout.mark] + name.bytes + [1]
        return false
      }
    }
    return names
  }

  package var revision: Int64 { head.revision }
  /// About how many bytes of memory it takes.
  package var bytes: Int64 { head.keyBytes &+ head.historyBytes }
  /// A number that is another one after each change; 0: it does not exist.
  package var lastChange: UInt64 { changeNumber(of: row(.head)) ?? 0 }

  // Rows. Pointers into them are valid while the namespace is not changed.

  func row(_ table: Table, _ place: some Collection<UInt8> = [UInt8]()) -> [UInt8] {
    var key: [UInt8] = []
    key.reserveCapacity(prefix.count + place.count + 9)
    key += prefix
    key.append(table.rawValue)
    key += place
    return key
  }

  /// The first key after all rows of a table.
  func end(of table: Table) -> [UInt8] { prefix + [table.rawValue + 1] }

  func content(of row: [UInt8]) -> UnsafeRawBufferPointer? {
    rows.map.withElement(of: row) { $0.value.after(Run.headBytes) }
  }

  func changeNumber(of row: [UInt8]) -> UInt64? {
    rows.map.withElement(of: row) { $0.marks.modified }
  }

  /// Visits rows until `body` returns `false`. It gets their keys after the table's number.
  func forEachRow(
    from start: [UInt8], below end: [UInt8],
    _ body: (_ place: UnsafeRawBufferPointer, _ content: UnsafeRawBufferPointer) -> Bool
  ) {
    func visit(_ element: ByteMap.Element) -> Bool {
      end.withUnsafeBytes { compareKeys(element.key, $0, from: 0) < 0 }
        && body(element.key.after(prefix.count + 1), element.value.after(Run.headBytes))
    }
    if rows.map.withElement(of: start, visit) != false { rows.map.forEach(after: start, visit) }
  }

  /// The number of rows in the shard before this one, in logarithmic time.
  func position(of row: [UInt8]) -> Int { row.withUnsafeBytes { rows.map.weight(below: $0) } }

  /// The key of the row at a position.
  func row(at position: Int) -> [UInt8]? {
    rows.map.withEntry(ofElement: position) { element, _ in Array(element.key) }
  }

  /// Sets a row; `nil` removes it.
  mutating func set(_ row: [UInt8], to content: (some Collection<UInt8>)?) {
    let before: Int = rows.map.bytes + Self.rowBytes * rows.map.count
    if let content {
      // As a run with one element, so that the weights of the tree count rows.
      var bytes: [UInt8] = []
      bytes.reserveCapacity(Run.headBytes + content.count)
      bytes += [0, 1, 0]
      bytes += content
      rows.put(row, Run(bytes, hasValues: false))
    } else {
      rows.remove(row)
    }
    let growth: Int64 = Int64(rows.map.bytes + Self.rowBytes * rows.map.count - before)
    let table: UInt8 = row.dropFirst(prefix.count).first ?? 0
    if table < Table.past.rawValue || table == Table.ages.rawValue {
      head.keyBytes &+= growth
    } else {
      head.historyBytes &+= growth
    }
  }

  mutating func remove(_ row: [UInt8]) { set(row, to: [UInt8]?.none) }

  /// Stores the head. Call this after all other changes.
  package mutating func save() {
    head.changes = rows.changes + 1
    rows.put(row(.head), Run([0, 1, 0] + head.bytes, hasValues: false))
  }
}
