import KVBasics
import KVRESP
import KVRedisCommands

/// The ID of an entry of a stream: a time in milliseconds, and a number within it.
package struct StreamID: Comparable, Hashable, Sendable {
  package var time: UInt64
  package var number: UInt64

  package static let zero = StreamID(time: 0, number: 0)
  package static let most = StreamID(time: .max, number: .max)

  package init(time: UInt64, number: UInt64) {
    self.time = time
    self.number = number
  }

  /// Reads 16 bytes, which are in the order of the IDs.
  package init(_ bytes: some Sequence<UInt8>) {
    let bytes = Array(bytes.prefix(Self.byteCount))
    func part(_ range: Range<Int>) -> UInt64 {
      bytes.dropFirst(range.lowerBound).prefix(range.count).reduce(0) { $0 << 8 | UInt64($1) }
    }
    self.init(time: part(0..<8), number: part(8..<16))
  }

  static let byteCount = 16

  package var bytes: [UInt8] {
    withUnsafeBytes(of: (time.bigEndian, number.bigEndian)) { Array($0) }
  }

  var text: String { "\(time)-\(number)" }
  package var reply: RESPReply { .bulk(text) }

  package static func < (left: Self, right: Self) -> Bool {
    (left.time, left.number) < (right.time, right.number)
  }

  /// `nil`: this is the highest one.
  package var next: StreamID? {
    if number < .max { return StreamID(time: time, number: number + 1) }
    return time < .max ? StreamID(time: time + 1, number: 0) : nil
  }

  /// `nil`: this is the lowest one.
  package var previous: StreamID? {
    if number > 0 { return StreamID(time: time, number: number - 1) }
    return time > 0 ? StreamID(time: time - 1, number: .max) : nil
  }

  package static let invalid = CommandError(
    "ERR Invalid stream ID specified as stream command argument")

  /// Reads `time-number` or only a time.
  /// - Parameters:
  ///   - missing: the number of an ID that has only a time.
  ///   - allowsEnds: whether `-` and `+` stand for the lowest and the highest ID.
  package init(
    text: some Collection<UInt8>, missing: UInt64 = 0, allowsEnds: Bool = false,
    rules: FeatureLevel
  ) throws(CommandError) {
    let text = Array(text)
    if allowsEnds, text == [UInt8(ascii: "-")] || text == [UInt8(ascii: "+")] {
      self = text == [UInt8(ascii: "-")] ? .zero : .most
      return
    }
    let dash = text.firstIndex(of: UInt8(ascii: "-"))
    guard text.count < 128, let time = Self.number(text[..<(dash ?? text.count)], rules: rules)
    else {
      throw Self.invalid
    }
    var number = missing
    if let dash {
      guard let given = Self.number(text[(dash + 1)...], rules: rules) else { throw Self.invalid }
      number = given
    }
    self.init(time: time, number: number)
  }

  /// Reads one half of an ID; `nil`: it is invalid.
  package static func number(_ text: ArraySlice<UInt8>, rules: FeatureLevel) -> UInt64? {
    let isLenient = rules.readsStreamIDsLikeRedis
    var digits = isLenient ? text.drop { $0 == 0x20 || (0x09...0x0D) ~= $0 } : text
    let sign = isLenient && [0x2B, 0x2D].contains(digits.first) ? digits.popFirst() : nil
    guard !digits.isEmpty, digits.allSatisfy({ (0x30...0x39) ~= $0 }),
      isLenient || digits.count == 1 || digits.first != 0x30,
      let number = UInt64(String(decoding: digits, as: UTF8.self))
    else { return nil }
    guard sign == UInt8(ascii: "-") else { return number }
    // Redis refuses a negative number in its usual form, and lets C's `strtoull` wrap all others.
    return strictInteger(Array(text)) == nil ? 0 &- number : nil
  }
}

/// What a stream has besides its entries and groups.
package struct StreamState: Hashable, Sendable {
  package var last = StreamID.zero
  /// The highest ID that was deleted.
  package var deleted = StreamID.zero
  /// How many entries were ever added.
  package var added: UInt64 = 0

  static let byteCount = 2 * StreamID.byteCount + 8

  /// A time or number in eight bytes, which a client can be told even if they are damaged.
  package static func number(_ bytes: some Sequence<UInt8>) -> UInt64 {
    min(bytes.prefix(8).reduce(0) { $0 << 8 | UInt64($1) }, UInt64(Int64.max))
  }

  init() {}

  init(_ bytes: some Collection<UInt8>) {
    last = StreamID(bytes)
    deleted = StreamID(bytes.dropFirst(StreamID.byteCount))
    added = Self.number(bytes.dropFirst(2 * StreamID.byteCount))
  }

  var bytes: [UInt8] {
    last.bytes + deleted.bytes + withUnsafeBytes(of: added.bigEndian) { Array($0) }
  }
}
