import KVBasics
import KVKeyspace

/// A count and a digest of keys, by which a copy is compared with its source. It covers names,
/// types, deadlines, revisions and lengths, in any order. Manifests store it, so it never changes.
package struct ShardDigest: Hashable, Sendable, CustomStringConvertible {
  package internal(set) var keys: Int
  /// The number of elements of all collections.
  package private(set) var elements: Int
  package private(set) var sum: UInt64

  package init(keys: Int = 0, elements: Int = 0, sum: UInt64 = 0) {
    (self.keys, self.elements, self.sum) = (keys, elements, sum)
  }

  /// - Parameter length: the bytes of a string, or the elements of a collection.
  package mutating func add(_ key: UnsafeRawBufferPointer, _ marks: EntryMarks, length: Int) {
    let name = ElementOrder.hash(key)
    let kind = UInt64(marks.kind.rawValue)
    sum &+= Self.mix(Self.mix(Self.mix(name, kind), marks.deadline), marks.modified)
    sum &+= (name | 1) &* UInt64(truncatingIfNeeded: length)
    keys &+= 1
    if marks.kind != .string { elements &+= length }
  }

  /// Adds further elements of a collection.
  package mutating func add(elements count: Int, of key: UnsafeRawBufferPointer) {
    sum &+= (ElementOrder.hash(key) | 1) &* UInt64(truncatingIfNeeded: count)
    elements &+= count
  }

  package mutating func add(_ other: ShardDigest) {
    (keys, elements, sum) = (keys &+ other.keys, elements &+ other.elements, sum &+ other.sum)
  }

  /// The number of elements in a part of a collection as backups have it. Deadlines of fields, and
  /// the groups, consumers and pending entries of a stream count as elements.
  package static func elements(inPart part: UnsafeRawBufferPointer) -> Int { Run.count(part) }

  /// Describes how a copy differs from this digest of its source; `nil`: it does not.
  package func difference(to copy: ShardDigest) -> String? {
    if self == copy { return nil }
    return keys == copy.keys && elements == copy.elements
      ? "both have \(self), but not the same ones" : "the source has \(self), and the copy \(copy)"
  }

  package var description: String {
    "\(counted(keys)) with \(grouped(elements)) elements of collections"
  }

  static func mix(_ hash: UInt64, _ number: UInt64) -> UInt64 {
    var generator = SeededGenerator(seed: hash ^ number)
    return generator.next()
  }

  package func write(into writer: inout ByteWriter) {
    writer.varint(max(0, keys))
    writer.varint(max(0, elements))
    writer.u64(sum)
  }

  package init(from reader: inout ByteReader) throws(ByteError) {
    self.init(
      keys: try reader.count("keys"), elements: try reader.count("elements"),
      sum: try reader.u64("digest"))
  }
}
