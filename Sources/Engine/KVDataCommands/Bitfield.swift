import KVRESP
import KVRedisCommands
import KVShardMap

/// BITFIELD: operations on integers of up to 64 bits at any position of a value, carried out in
/// order.
struct Bitfield {
  private enum Action: Equatable {
    case get
    case set(Int64)
    case increment(Int64)
  }

  /// What happens to a number that does not fit into its field.
  private enum Overflow: String {
    case wrap
    /// It becomes the nearest number that fits.
    case saturate = "sat"
    /// The field does not change, and the answer is null.
    case fail
  }

  private struct Operation {
    let action: Action
    let field: Field
    let overflow: Overflow
  }

  private var operations: [Operation] = []

  /// Reads the arguments of BITFIELD or BITFIELD_RO.
  init(_ call: CommandCall) throws(CommandError) {
    var overflow = Overflow.wrap
    var index = 2
    while index < call.count {
      guard let part = Part(rawValue: call.option(index)), index + part.length <= call.count else {
        throw .syntax
      }
      if part == .overflow {
        guard let named = Overflow(rawValue: call.option(index + 1)) else {
          throw CommandError("ERR Invalid OVERFLOW type specified")
        }
        overflow = named
      } else {
        let field = try Field(
          type: Array(call[index + 1]), offset: Array(call[index + 2]),
          bytesMax: part == .get && call.rules.correctsCommands
            ? CommandCall.readBytesMax : call.valueBytesMax)
        let action: Action =
          switch part {
          case .set: .set(try call.integer(index + 3))
          case .increment: .increment(try call.integer(index + 3))
          case .get, .overflow: .get
          }
        operations.append(Operation(action: action, field: field, overflow: overflow))
      }
      index += part.length
    }
    if call.description.name == "bitfield_ro", highestWritten != nil {
      throw CommandError("ERR BITFIELD_RO only supports the GET subcommand")
    }
  }

  private enum Part: String {
    case get, set, overflow
    case increment = "incrby"

    /// The number of arguments, including the name.
    var length: Int {
      switch self {
      case .overflow: 2
      case .get: 3
      case .set, .increment: 4
      }
    }
  }

  /// The last bit that may be written.
  private var highestWritten: Int64? {
    operations.lazy.filter { $0.action != .get }.map(\.field.end).max()
  }

  /// As in Redis, the value is extended to the last field that may be written, even if nothing is
  /// written.
  func run(_ call: inout CommandCall) throws(CommandError) -> RESPReply {
    let countMin = highestWritten.map { Int($0 >> 3) + 1 } ?? 0
    try call.checkValue(bytes: countMin)
    let (count, (replies, written)) =
      try call.readString(1) { ($0.count, run(on: $0)) }
      ?? (0, run(on: UnsafeRawBufferPointer(start: nil, count: 0)))
    if !written.isEmpty || countMin > count {
      call.edit(1, countMin: countMin) { value in
        for place in written.keys.sorted() { value[place] = written[place] ?? 0 }
      }
    }
    return .array(replies)
  }

  /// The replies, and the bytes of the value that were written.
  private func run(on value: UnsafeRawBufferPointer) -> ([RESPReply], [Int: UInt8]) {
    var written: [Int: UInt8] = [:]
    func byte(_ place: Int) -> UInt8 {
      written[place] ?? (place < value.count ? value[place] : 0)
    }
    let replies = operations.map { operation -> RESPReply in
      let field = operation.field
      let old = field.value(byte)
      let new: Int64?
      switch operation.action {
      case .get: return .integer(old)
      case .set(let number): new = field.sum(number, 0, operation.overflow)
      case .increment(let amount): new = field.sum(old, amount, operation.overflow)
      }
      guard let new else { return .null }
      if new != old {
        for bit in field.offset...field.end {
          let (place, mask) = (Int(bit >> 3), 0x80 >> UInt8(bit & 7) as UInt8)
          let isOn = new >> (field.end - bit) & 1 == 1
          written[place] = isOn ? byte(place) | mask : byte(place) & ~mask
        }
      }
      if case .set = operation.action { return .integer(old) }
      return .integer(new)
    }
    return (replies, written)
  }

  /// The position and type of a number.
  private struct Field {
    let isSigned: Bool
    /// The width in bits: up to 64, or 63 for unsigned numbers.
    let width: Int64
    /// The position of the highest bit; bit 0 is the highest bit of the first byte.
    let offset: Int64

    /// The position of the lowest bit.
    var end: Int64 { offset + width - 1 }

    /// Reads a type, `i5` or `u5`, and an offset in bits, or after `#` in fields of this width.
    /// - Parameter bytesMax: how many bytes before the field are allowed.
    init(type: [UInt8], offset text: [UInt8], bytesMax: Int) throws(CommandError) {
      let name = Array(type.prefix { $0 != 0 })
      let letter = name.first
      guard letter == UInt8(ascii: "i") || letter == UInt8(ascii: "u"),
        let width = strictInteger(Array(name.dropFirst())),
        1...(letter == UInt8(ascii: "i") ? 64 : 63) ~= width
      else {
        throw CommandError(
          "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported "
            + "but i64 is.")
      }
      let isCounted = text.first == UInt8(ascii: "#")
      guard let number = strictInteger(isCounted ? Array(text.dropFirst()) : text) else {
        throw .bitOffset
      }
      // Redis multiplies without checking for an overflow.
      let offset = isCounted ? number &* width : number
      guard offset >= 0, offset >> 3 < bytesMax else { throw .bitOffset }
      self.isSigned = letter == UInt8(ascii: "i")
      self.width = width
      self.offset = offset
    }

    /// The value of the field in these bytes.
    func value(_ byte: (Int) -> UInt8) -> Int64 {
      var bits: UInt64 = 0
      for place in offset...end {
        bits = bits << 1 | UInt64(byte(Int(place >> 3)) >> UInt8(7 - place & 7) & 1)
      }
      return number(bits)
    }

    /// The lowest ``width`` bits as a number.
    private func number(_ bits: UInt64) -> Int64 {
      let free = 64 - width
      let high = bits << free
      return isSigned ? Int64(bitPattern: high) >> free : Int64(high >> free)
    }

    /// `value + amount` as the field stores it; `nil`: it does not fit, and the operation must
    /// fail.
    ///
    /// The bounds are computed as in Redis, where a number far below the minimum counts as too
    /// large.
    func sum(_ value: Int64, _ amount: Int64, _ overflow: Overflow) -> Int64? {
      let isAbove: Bool
      let isBelow: Bool
      let range: ClosedRange<Int64>
      if isSigned {
        let greatest = Int64.max >> (64 - width)
        range = ~greatest...greatest
        let (room, fall) = (greatest &- value, ~greatest &- value)
        isAbove = value > greatest || amount > room && (width < 64 || value >= 0 && amount > 0)
        isBelow = value < ~greatest || amount < fall && (width < 64 || value < 0 && amount < 0)
      } else {
        range = 0...Int64.max >> (63 - width)
        // As unsigned numbers, negative ones are greater than all others.
        isAbove = !range.contains(value) || amount > 0 && amount > range.upperBound - value
        isBelow = amount < 0 && amount < 0 &- value
      }
      guard isAbove || isBelow else { return value + amount }
      switch overflow {
      case .wrap: return number(UInt64(bitPattern: value &+ amount))
      case .saturate: return isAbove ? range.upperBound : range.lowerBound
      case .fail: return nil
      }
    }
  }
}
