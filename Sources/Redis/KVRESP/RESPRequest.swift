import KVBasics

/// A request: bytes, and where its arguments are in them. The bytes usually contain others, too:
/// requests that arrive together, or are in one entry of the log, need no memory of their own.
package struct RESPRequest: RandomAccessCollection, Sendable {
  /// A part of the bytes.
  package struct Place: Sendable {
    fileprivate let start: UInt32
    fileprivate let end: UInt32

    @inline(__always)
    package init(_ range: Range<Int>) {
      start = UInt32(truncatingIfNeeded: range.lowerBound)
      end = UInt32(truncatingIfNeeded: range.upperBound)
    }

    @inline(__always)
    package var range: Range<Int> { Int(start)..<Int(end) }
    @inline(__always)
    package var count: Int { Int(end) - Int(start) }
  }

  /// Contains the arguments, and perhaps much else.
  package private(set) var bytes: [UInt8]
  /// The arguments of all requests that share ``bytes``.
  private var places: [Place]
  private let first: UInt32
  private var end: UInt32
  private var frame: Place

  /// The request in the protocol's form, as a part of ``bytes``. Every server reads the same
  /// arguments from it. Empty if the request comes from an entry of the log.
  package var whole: Range<Int> { frame.range }

  /// - Parameters:
  ///   - arguments: the request's part of `places`, which are positions in `bytes`.
  ///   - whole: see ``whole``.
  @inline(__always)
  package init(
    _ bytes: [UInt8], _ places: [Place], _ arguments: Range<Int>, whole: Place = Place(0..<0)
  ) {
    self.bytes = bytes
    self.places = places
    first = UInt32(truncatingIfNeeded: arguments.lowerBound)
    end = UInt32(truncatingIfNeeded: arguments.upperBound)
    frame = whole
  }

  /// Begins a request with so many arguments; ``append(_:)`` adds them.
  init(announcing count: Int) {
    var writer = ReplyWriter()
    writer.array(count: count)
    self.init(writer.bytes, [], 0..<0)
  }

  package init(_ arguments: some Collection<[UInt8]>) {
    self.init(announcing: arguments.count)
    bytes.reserveCapacity(arguments.reduce(bytes.count) { $0 + $1.count + Self.lengthBytesMax })
    for argument in arguments { argument.withUnsafeBytes { append($0) } }
  }

  private static let lengthBytesMax = 16

  mutating func append(_ argument: UnsafeRawBufferPointer) {
    var writer = ReplyWriter()
    swap(&writer.bytes, &bytes)
    writer.bulk(argument)
    swap(&writer.bytes, &bytes)
    let last = bytes.count - 2
    places.append(Place(last - argument.count..<last))
    end += 1
    frame = Place(0..<bytes.count)
  }

  /// Begins an argument whose bytes arrive in pieces. ``extend(by:)`` adds them, and
  /// ``endArgument(count:)`` follows the last.
  mutating func beginArgument(count: Int) {
    // Memory that is reserved and not written takes no space.
    let needed = bytes.count + count + Self.lengthBytesMax + Self.restBytes
    if needed > bytes.capacity { bytes.reserveToFill(Swift.max(needed, 2 * bytes.count)) }
    bytes += "$\(count)\r\n".utf8
  }

  /// Room for the short arguments that usually follow a long one.
  private static let restBytes = 1 << 10

  mutating func extend(by piece: UnsafeRawBufferPointer) { bytes.append(contentsOf: piece) }

  mutating func endArgument(count: Int) {
    places.append(Place(bytes.count - count..<bytes.count))
    bytes += "\r\n".utf8
    end += 1
    frame = Place(0..<bytes.count)
  }

  /// Reserves memory for arguments of so many more bytes, which ``include(_:)`` will copy.
  package mutating func reserve(_ count: Int) { bytes.reserveToFill(bytes.count + count) }

  package var startIndex: Int { 0 }
  @inline(__always)
  package var endIndex: Int { Int(end) - Int(first) }

  /// A copy of an argument; the first is the command's name.
  package subscript(place: Int) -> [UInt8] { Array(bytes[range(place)]) }

  /// Where an argument is in ``bytes``.
  @inline(__always)
  package func range(_ place: Int) -> Range<Int> { places[Int(first) + place].range }

  /// The size of all arguments in bytes.
  package var argumentBytes: Int {
    var sum = 0
    for place in Int(first)..<Int(end) { sum += places[place].count }
    return sum
  }

  /// What the request counts in limits for memory, in bytes.
  package var cost: Int { argumentBytes + count * RequestLimits.argumentUpkeepBytes }

  /// Whether an argument is this word, ignoring case.
  /// - Parameter word: in upper case.
  @inline(__always)
  package func isWord(_ word: StaticString, at place: Int) -> Bool {
    guard place < count, case let range = range(place), range.count == word.utf8CodeUnitCount else {
      return false
    }
    for index in 0..<range.count {
      let (byte, wanted) = (bytes[range.lowerBound + index], word.utf8Start[index])
      guard byte == wanted || byte == wanted | 0x20 && wanted & 0x40 != 0 else { return false }
    }
    return true
  }

  /// Reads the arguments where they are: those at ``positions`` in the given places, among those of
  /// other requests. The pointers are valid only during the call.
  @inline(__always)
  package func withMemory<Result>(
    _ body: (UnsafeRawBufferPointer, UnsafeBufferPointer<Place>) throws -> Result
  ) rethrows -> Result {
    try bytes.withUnsafeBytes { bytes in
      try places.withUnsafeBufferPointer { try body(bytes, $0) }
    }
  }

  /// Where this request's arguments are among those of all requests that share its memory.
  @inline(__always)
  package var positions: Range<Int> { Int(first)..<Int(end) }

  /// The arguments at these ``positions``, which are in the same memory.
  @inline(__always)
  package func part(_ positions: Range<Int>) -> RESPRequest {
    RESPRequest(bytes, places, positions)
  }

  /// Takes the arguments of another request into the same memory, where they usually are already.
  /// - Returns: their ``positions`` there.
  @inline(__always)
  package mutating func include(_ other: RESPRequest) -> Range<Int> {
    if places.isEmpty {
      self = RESPRequest(other.bytes, other.places, 0..<other.places.count)
      return other.positions
    }
    let hasSameBytes =
      bytes.withUnsafeBytes(\.baseAddress) == other.bytes.withUnsafeBytes(\.baseAddress)
    let hasSamePlaces =
      places.withUnsafeBytes(\.baseAddress) == other.places.withUnsafeBytes(\.baseAddress)
    return hasSameBytes && hasSamePlaces
      ? other.positions : copy(other, withBytes: !hasSameBytes)
  }

  private mutating func copy(_ other: RESPRequest, withBytes: Bool) -> Range<Int> {
    let start = places.count
    for place in other.indices {
      let range = other.range(place)
      places.append(
        withBytes
          ? Place(bytes.count..<bytes.count + range.count) : other.places[Int(other.first) + place])
      if withBytes { bytes += other.bytes[range] }
    }
    end = UInt32(places.count)
    return start..<places.count
  }

  /// A copy of some arguments, which has no ``whole``.
  package func selecting(_ selection: [Int]) -> RESPRequest {
    var (copied, spans) = ([UInt8](), [Place]())
    copied.reserveCapacity(selection.reduce(0) { $0 + range($1).count })
    spans.reserveCapacity(selection.count)
    bytes.withUnsafeBufferPointer { bytes in
      for place in selection {
        let start = copied.count
        copied += UnsafeBufferPointer(rebasing: bytes[range(place)])
        spans.append(Place(start..<copied.count))
      }
    }
    return RESPRequest(copied, spans, spans.indices)
  }

  /// The same request without the bytes of others, for keeping it long.
  package var alone: RESPRequest {
    bytes.count > 2 * argumentBytes + Self.strangeBytesMax ? RESPRequest(Array(self)) : self
  }

  private static let strangeBytesMax = 256
}

extension RESPRequest: Equatable {
  package static func == (one: RESPRequest, other: RESPRequest) -> Bool {
    one.count == other.count
      && one.indices.allSatisfy {
        one.bytes[one.range($0)].elementsEqual(other.bytes[other.range($0)])
      }
  }
}

extension RESPRequest: ExpressibleByArrayLiteral {
  package init(arrayLiteral arguments: [UInt8]...) { self.init(arguments) }
}
