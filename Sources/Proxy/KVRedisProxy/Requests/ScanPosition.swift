import KVBalancing
import KVBasics
import KVRESP

/// The position of a SCAN over all masters: the master, and that master's cursor.
///
/// A client's cursor contains the master's cursor above 12 bits. The lower ones of these 12 bits
/// are the number of the master in the order of their slots, in as many bits as the number of
/// masters needs. The others are a check that shows whether the same node still has this number. If
/// not, the cursor means nothing to the new node, so the scan of that master starts again. All
/// workers and proxies read cursors in the same way.
struct ScanPosition: Hashable, Sendable {
  private static let bits: UInt64 = 12
  /// The highest cursor of a master. Some clients store cursors as floating-point numbers.
  private static let cursorMax = UInt64.max >> bits

  /// The master's number.
  let number: Int
  /// The master's cursor.
  let cursor: UInt64
  private let nodes: [String]

  /// Reads a client's cursor.
  /// - Parameter nodes: ids of the masters, at least one.
  init(_ cursor: UInt64, nodes: [String]) {
    self.nodes = nodes
    if nodes.count == 1 {
      (number, self.cursor) = (0, cursor)
      return
    }
    let low = cursor & (1 << Self.bits - 1)
    let numberBits = Self.numberBits(nodes.count)
    let number = Int(low & (1 << numberBits - 1))
    self.number = min(number, nodes.count - 1)
    let isSame = number < nodes.count && low == Self.low(number, nodes)
    self.cursor = isSame ? cursor >> Self.bits : 0
  }

  private static func numberBits(_ count: Int) -> UInt64 {
    min(bits, UInt64(Int.bitWidth - (count - 1).leadingZeroBitCount))
  }

  private static func low(_ number: Int, _ nodes: [String]) -> UInt64 {
    let numberBits = numberBits(nodes.count)
    var hash = StableHash()
    hash.add(Array(nodes[number].utf8))
    let check = (hash.value ^ hash.value >> 32) & (1 << (bits - numberBits) - 1)
    return check << numberBits | UInt64(number)
  }

  /// The master's answer with the client's next cursor in it; `nil` if the answer is invalid.
  func translate(_ reply: [UInt8]) -> [UInt8]? {
    guard let elements = ReplyElements(reply), elements.places.count == 2,
      let next = Self.cursor(of: reply, elements.places[0])
    else { return nil }
    if nodes.count == 1 { return reply }
    guard next <= Self.cursorMax else { return nil }
    var cursor: UInt64 = 0
    if next > 0 {
      cursor = next << Self.bits | Self.low(number, nodes)
    } else if number + 1 < nodes.count {
      cursor = Self.low(number + 1, nodes)
    }
    let digits = String(cursor)
    return Array("*2\r\n$\(digits.utf8.count)\r\n\(digits)\r\n".utf8) + reply[elements.places[1]]
  }

  private static func cursor(of reply: [UInt8], _ range: Range<Int>) -> UInt64? {
    guard let line = reply[range].firstIndex(of: 0x0A), line + 1 < range.upperBound - 2 else {
      return nil
    }
    return UInt64(String(decoding: reply[line + 1..<range.upperBound - 2], as: UTF8.self))
  }
}
