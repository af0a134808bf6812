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
