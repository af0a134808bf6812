import KVBasics

/// Finds requests that are complete and have exactly the form that libraries write. Everything else
/// is left to ``RequestParser``, which reads it more slowly, or refuses it.
struct RequestScan: Sendable {
  private struct Found: Sendable {
    let whole: RESPRequest.Place
    let arguments: Range<UInt32>
  }

  /// The arguments of all found requests.
  private var places: [RESPRequest.Place] = []
  private var found: [Found] = []
  private var next = 0

  /// So many requests are found at a time, and their arguments are kept together.
  private static let requestsMax = 64
  /// An idle client keeps memory for so many arguments.
  private static let placesKept = 16

  /// Takes the next request that ``find(in:from:_:)`` has found in `bytes`.
  /// - Returns: also where it ends.
  @inline(__always)
  mutating func take(from bytes: [UInt8]) -> (request: RESPRequest, end: Int)? {
    guard next < found.count else { return nil }
    let one = found[next]
    next += 1
    let arguments = Int(one.arguments.lowerBound)..<Int(one.arguments.upperBound)
    return (
      RESPRequest(bytes, places, arguments, whole: one.whole), one.whole.range.upperBound
    )
  }

  /// Forgets what was found and not taken.
  mutating func clear() {
    if found.isEmpty { return }
    // Requests may still use the places, so emptying them now would need new memory.
    if places.count <= Self.placesKept { found.removeEach() } else { (places, found) = ([], []) }
    next = 0
  }

  /// Finds the requests that follow each other from a position on.
  /// - Returns: whether there is one.
  mutating func find(in bytes: [UInt8], from start: Int, _ limits: RequestLimits) -> Bool {
    // Requests that were taken may still use the old places.
    let capacity = min(places.capacity, 128)
    places.removeAll(keepingUpTo: .max)
    places.reserveCapacity(capacity)
    found.removeAll(keepingUpTo: .max)
    next = 0
    bytes.withUnsafeBytes { bytes in
      var start = start
      while start < bytes.count, found.count < Self.requestsMax {
        let first = places.count
        guard let end = cut(bytes, from: start, limits) else {
          places.removeLast(places.count - first)
          return
        }
        if found.isEmpty, end < bytes.count { reserve(for: (bytes.count - start) / (end - start)) }
        found.append(
          Found(
            whole: RESPRequest.Place(start..<end),
            arguments: UInt32(first)..<UInt32(places.count)))
        start = end
      }
    }
    return !found.isEmpty
  }

  /// Makes room for about so many requests like the first, so that the arrays grow only once.
  private mutating func reserve(for count: Int) {
    let count = min(count + 1, Self.requestsMax)
    found.reserveCapacity(count)
    places.reserveCapacity(count * min(places.count, Self.placesKept))
  }

  /// Notes the arguments of one request, and returns where it ends.
  private mutating func cut(
    _ bytes: UnsafeRawBufferPointer, from start: Int, _ limits: RequestLimits
  ) -> Int? {
    var place = start
    guard let count = Self.number(bytes, UInt8(ascii: "*"), &place),
      1...limits.argumentsMax ~= count
    else { return nil }
    var cost = 0
    for _ in 0..<count {
      guard let length = Self.number(bytes, UInt8(ascii: "$"), &place),
        length <= limits.argumentBytesMax, length <= bytes.count - place - 2,
        Self.isLineEnd(bytes, at: place + length)
      else { return nil }
      cost += length + RequestLimits.argumentUpkeepBytes
      guard cost <= limits.requestBytesMax else { return nil }
      places.append(RESPRequest.Place(place..<place + length))
      place += length + 2
    }
    return place
  }

  /// Reads a line with a type and a number without sign or leading zeros, and moves behind it.
  @inline(__always)
  private static func number(
    _ bytes: UnsafeRawBufferPointer, _ kind: UInt8, _ place: inout Int
  ) -> Int? {
    guard place + 3 < bytes.count, bytes[place] == kind else { return nil }
    var index = place + 1
    var value = Int(bytes[index] &- 0x30)
    guard value < 10 else { return nil }
    // Most lines have one digit.
    if isLineEnd(bytes, at: index + 1) {
      place = index + 3
      return value
    }
    index += 1
    while index < bytes.count, case let digit = bytes[index] &- 0x30, digit < 10 {
      guard value > 0, value < 1 << 40 else { return nil }
      value = value &* 10 &+ Int(digit)
      index += 1
    }
    guard index + 1 < bytes.count, isLineEnd(bytes, at: index) else { return nil }
    place = index + 2
    return value
  }

  @inline(__always)
  private static func isLineEnd(_ bytes: UnsafeRawBufferPointer, at place: Int) -> Bool {
    bytes[place] == 0x0D && bytes[place + 1] == 0x0A
  }
}
