import KVKeyspace
import KVNamespaces

/// Reads the content of a value that a backup has in parts.
package enum SavedValue {
  /// A hash of the content, which does not depend on how it is divided into parts. It leaves out
  /// what ends by itself: expired fields, and the leases of a namespace with their keys.
  /// - Parameter time: milliseconds since 1970.
  /// - Returns: `nil` if all fields have expired at that time.
  package static func hash(of parts: [[UInt8]], _ kind: ValueKind, at time: UInt64) -> UInt64? {
    if kind == .string { return hash(parts.first ?? []) }
    let hasValues = kind == .hash || kind == .stream || kind == .namespace
    let hasHead = kind == .stream || kind == .namespace
    let runs = parts.dropFirst(hasHead ? 1 : 0).map { Run($0, hasValues: hasValues) }
    let expired = kind == .hash ? expiredFields(in: runs, at: time) : []
    var sum = kind == .stream ? hash(Array(parts[0].dropFirst(CollectionValue.headBytes))) : 0
    var count: UInt64 = 0
    for run in runs {
      let order = UInt64(run.flags >= ElementOrder.entries.number ? run.flags : 0)
      for element in run.elements {
        let (name, value) = (run.name(element), run.value(element))
        if kind == .namespace, !isPermanentKey(name, value) { continue }
        if !expired.isEmpty, expired.contains(Array(name)) { continue }
        let named = ShardDigest.mix(
          name.withUnsafeBytes { ElementOrder.hash($0) }, kind == .list ? count : order)
        sum &+= ShardDigest.mix(named, value.withUnsafeBytes { ElementOrder.hash($0) })
        count += 1
      }
    }
    return count > 0 || hasHead ? sum : nil
  }

  /// A hash of bytes that is the same in every process.
  package static func hash(_ bytes: [UInt8]) -> UInt64 {
    bytes.withUnsafeBytes { ElementOrder.hash($0) }
  }

  /// How many rows must follow this first part of a namespace. If fewer do, it was saved while its
  /// restore was unfinished.
  package static func rows(ofNamespace firstPart: UnsafeRawBufferPointer) -> Int {
    Int(firstPart.number(at: Run.headBytes + 8))
  }

  private static func expiredFields(in runs: [Run], at time: UInt64) -> Set<[UInt8]> {
    var names: Set<[UInt8]> = []
    for run in runs where run.flags == ElementOrder.deadlines.number {
      for element in run.elements where StreamState.number(run.value(element)) < time {
        names.insert(Array(run.name(element)))
      }
    }
    return names
  }

  private static func isPermanentKey(_ row: RunBytes, _ content: RunBytes) -> Bool {
    row.first == Namespace.Table.keys.rawValue
      && content.withUnsafeBytes { KeyRecord(key: KeyRecord.missing, content: $0).lease == 0 }
  }
}
