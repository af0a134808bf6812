import KVKeyspace
import KVRESP

/// A text of an answer that is written in parts. A long one is read where it is stored.
package enum StoredText: Sendable {
  case null
  case short([UInt8])
  /// These bytes of a key's value in a map, of which so many were written.
  case stored(ByteMap, key: [UInt8], Range<Int>, written: Int = 0)

  /// Writes the next part, which has at most `bytesMax` bytes unless the text is short.
  /// - Returns: what is left; `nil`: nothing.
  func write(bytesMax: Int, into writer: inout ReplyWriter) -> StoredText? {
    switch self {
    case .null: writer.null()
    case .short(let text): writer.bulk(text)
    case .stored(let map, let key, let range, let written):
      let end = min(range.count, written + bytesMax)
      _ = map.withElement(of: key) {
        writer.bulk(UnsafeRawBufferPointer(rebasing: $0.value[range]), part: written..<end)
      }
      if end < range.count { return .stored(map, key: key, range, written: end) }
    }
    return nil
  }
}

extension CollectionValue {
  /// These bytes of the run at a spot.
  package func text(_ range: Range<Int>, at spot: Spot) -> StoredText {
    spot.key.map { .stored(store.map, key: $0, range) } ?? .short(Array(spot.run.bytes[range]))
  }

  /// The value of a field of a hash.
  func text(of field: UnsafeRawBufferPointer) -> StoredText {
    if hasExpired(field) { return .null }
    let (spot, element) = find(field, .fields)
    return element.map { text($0.value, at: spot) } ?? .null
  }
}

extension CommandCall {
  /// Whether the command must call ``answer(inParts:isArray:)`` instead of making its answer.
  var wantsLongAnswer: Bool { if case .wanted = longAnswer { true } else { false } }

  /// Leaves the texts for a ``StreamedReply``.
  mutating func answer(inParts texts: [StoredText], isArray: Bool = false) -> RESPReply {
    longAnswer = .found(.list(texts, isArray: isArray))
    return .null
  }

  /// A string, or a range of it.
  func text(of key: Int, _ range: Range<Int>? = nil) -> StoredText {
    guard let count = (try? readString(key) { $0.count }) ?? nil else { return .null }
    return .stored(keyspace(key).map, key: Array(self[key]), range ?? 0..<count)
  }
}

extension ElementRange {
  /// The texts with these indices, which belong to the element that was taken last.
  func texts(ofLastTaken ranges: [Range<Int>]) -> [StoredText] {
    let spot = collection.spot(isReversed ? numbers.upperBound : numbers.lowerBound - 1, order)
    return ranges.map { collection.text($0, at: spot) }
  }
}
