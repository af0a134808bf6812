import KVBasics
import KVEtcdMessages

/// Decides where the answer to a range ends.
struct RangePart {
  let request: RangeRequest
  /// Without the keys.
  var response = RangeResponse()
  /// The bytes that the answer may still have; negative: it is too large.
  private(set) var room: Int
  /// The first key of the next page; `nil`: there is none.
  private(set) var next: [UInt8]?
  /// The ``room`` at which the page ends.
  private let pageEnd: Int
  private var count = 0

  /// - Parameter bytesMax: after so many bytes, the rest is left for the next page; `nil`: never.
  init(_ request: RangeRequest, room: Int, bytesMax: Int?) {
    (self.request, self.room) = (request, room)
    pageEnd = bytesMax.map { room - $0 } ?? .min
  }

  /// Passes the next key on to `body` if it is a part of the answer.
  /// - Returns: whether another may follow.
  mutating func add(_ record: KeyRecord, _ body: (KeyRecord) -> Void) -> Bool {
    response.hasMore = request.limit > 0 && count >= request.limit
    if response.hasMore { return false }
    if room <= pageEnd {
      next = Array(record.key)
      return false
    }
    room -= record.bytes(withValue: !request.isKeysOnly)
    count += 1
    body(record)
    return room >= 0
  }
}

extension KeyRecord {
  func encodedBytesMax(withValue: Bool) -> Int { key.count + (withValue ? value.count : 0) + 64 }

  /// Writes the bytes that ``message(withValue:)`` has in a `RangeResponse`, without copying the
  /// key and the value first.
  func appendToRangeResponse(_ bytes: inout [UInt8], withValue: Bool) {
    let value = withValue ? value : Self.missing
    let length =
      Self.size(of: key) + Self.size(of: created) + Self.size(of: modified)
      + Self.size(of: version) + Self.size(of: value) + Self.size(of: lease)
    bytes.append(addingCapacity: 6 + length) { out in
      out.append(2 << 3 | 2)
      out.append(varint: length)
      out.append(field: 1, key)
      out.append(field: 2, created)
      out.append(field: 3, modified)
      out.append(field: 4, version)
      out.append(field: 5, value)
      out.append(field: 6, lease)
    }
  }

  /// The bytes of a field with its tag. Defaults are not written.
  private static func size(of number: Int64) -> Int {
    number == 0 ? 0 : 1 + (70 - number.leadingZeroBitCount) / 7
  }

  private static func size(of content: UnsafeRawBufferPointer) -> Int {
    size(of: Int64(content.count)) + content.count
  }
}

extension OutputSpan where Element == UInt8 {
  fileprivate mutating func append(field: UInt8, _ number: Int64) {
    if number == 0 { return }
    append(field << 3)
    var rest = UInt64(bitPattern: number)
    while rest >= 0x80 {
      append(UInt8(truncatingIfNeeded: rest) | 0x80)
      rest >>= 7
    }
    append(UInt8(truncatingIfNeeded: rest))
  }

  fileprivate mutating func append(field: UInt8, _ content: UnsafeRawBufferPointer) {
    if content.isEmpty { return }
    append(field << 3 | 2)
    append(varint: content.count)
    append(copying: content)
  }
}
