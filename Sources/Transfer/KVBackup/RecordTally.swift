import KVBasics
import KVKeyspace
import KVSavedShards

/// Takes the digest of a shard from the records of its backup, in their order.
package struct RecordTally {
  package private(set) var digest = ShardDigest()
  /// The namespaces, with the number of rows that each still lacks.
  private var namespaces: [(key: [UInt8], missingRows: Int)] = []

  package init() {}

  /// The keys of the namespaces that were saved while their own restore was unfinished.
  package var unfinishedNamespaces: [[UInt8]] {
    namespaces.filter { $0.missingRows > 0 }.map(\.key)
  }

  /// Adds the records of a full backup, without copying them.
  package mutating func add(records: [UInt8]) throws(BackupFault) {
    var reader = ByteReader(records)
    do throws(ByteError) {
      while !reader.isAtEnd {
        let (key, marks, value) = try BackupRecord.places(from: &reader)
        records.withUnsafeBytes {
          add(.init(rebasing: $0[key]), marks, .init(rebasing: $0[value]))
        }
      }
    } catch {
      throw BackupFault("the answer of a node", at: reader.offset, "it \(error)")
    }
  }

  mutating func add(_ entry: BackupEntry) {
    entry.key.withUnsafeBytes { key in entry.value.withUnsafeBytes { add(key, entry.marks, $0) } }
    for part in entry.more { add(part: part, of: entry.key) }
  }

  mutating func add(part: [UInt8], of key: [UInt8]) {
    key.withUnsafeBytes { key in part.withUnsafeBytes { add(key, nil, $0) } }
  }

  /// - Parameter marks: `nil`: these are more elements of the last key.
  private mutating func add(
    _ key: UnsafeRawBufferPointer, _ marks: EntryMarks?, _ value: UnsafeRawBufferPointer
  ) {
    let length = marks?.kind == .string ? value.count : ShardDigest.elements(inPart: value)
    if let marks {
      digest.add(key, marks, length: length)
      guard marks.kind == .namespace else { return }
      namespaces.append((Array(key), SavedValue.rows(ofNamespace: value)))
    } else {
      digest.add(elements: length, of: key)
      guard namespaces.last?.key.elementsEqual(key) == true else { return }
      namespaces[namespaces.count - 1].missingRows &-= length
    }
  }
}
