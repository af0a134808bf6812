/// Reads the header blocks of one connection, in their order (HPACK, RFC 7541).
package struct HeaderDecoder: Sendable {
  /// The default of SETTINGS_HEADER_TABLE_SIZE, which this side does not change.
  private static let tableBytesMax: Int = 4_096

  /// The dynamic table, the oldest entry first.
  private var table: [HeaderField] = []
  private var tableBytes: Int = 0
  private var tableLimit: Int = tableBytesMax

  package init() {}

  /// After an error, no further block of the connection can be read.
  /// - Parameter bytesMax: the limit for all fields, each with 32 bytes more.
  package mutating func decode(_ block: ArraySlice<UInt8>, bytesMax: Int) throws(HTTP2Error)
    -> [HeaderField]
  {
    var (rest, room): (ArraySlice<UInt8>, Int) = (block, bytesMax)
    var fields: [HeaderField] = []
    fields.reserveCapacity(12)
    while let first = rest.first {
      let field: HeaderField
      switch first {
      case 0x80...: field = try entry(try Self.number(&rest, bits: 7))
      case 0x40...:
        field = try literal(&rest, bits: 6)
        table.append(field)
        tableBytes += field.size
        evict()
      case 0x20...:
        tableLimit = try Self.number(&rest, bits: 5)
        guard tableLimit <= Self.tableBytesMax, fields.isEmpty else {
          throw HTTP2Error(.compression, "an invalid update of the table's size")
        }
        evict()
        continue
      default: field = try literal(&rest, bits: 4)
      }
      room -= field.size
      guard room >= 0 else {
        throw HTTP2Error(.enhanceYourCalm, "the fields have more than \(bytesMax) bytes")
      }
      fields.append(field)
    }
    return fields
  }

  private mutating func evict() {
    while tableBytes > tableLimit { tableBytes -= table.removeFirst().size }
  }

  private func entry(_ index: Int) throws(HTTP2Error) -> HeaderField {
    let age: Int = index - 1 - HeaderField.staticTable.count
    guard index > 0, age < table.count else {
      throw HTTP2Error(.compression, "the table has no entry \(index)")
    }
    return age < 0 ? HeaderField.staticTable[index - 1] : table[table.count - 1 - age]
  }

  private func literal(_ rest: inout ArraySlice<UInt8>, bits: Int) throws(HTTP2Error) -> HeaderField
  {
    let index: Int = try Self.number(&rest, bits: bits)
    let name: [UInt8] = index == 0 ? try Self.string(&rest) : try entry(index).name
    return HeaderField(name: name, value: try Self.string(&rest))
  }

  private static var truncated: HTTP2Error {
    HTTP2Error(.compression, "a header block ends within a field")
  }

  private static func number(_ rest: inout ArraySlice<UInt8>, bits: Int) throws(HTTP2Error) -> Int {
    guard let first = rest.popFirst() else { throw truncated }
    var number: Int = Int(first) & (1 << bits - 1)
    guard number == 1 << bits - 1 else { return number }
    for shift in stride(from: 0, through: 28, by: 7) {
      guard let byte = rest.popFirst() else { throw truncated }
      number += Int(byte & 0x7F) << shift
      if byte < 0x80 { return number }
    }
    throw HTTP2Error(.compression, "a number in a header block is too long")
  }

  private static func string(_ rest: inout ArraySlice<UInt8>) throws(HTTP2Error) -> [UInt8] {
    let isCoded: Bool = rest.first ?? 0 >= 0x80
    let count: Int = try number(&rest, bits: 7)
    guard count <= rest.count else { throw truncated }
    defer { rest = rest.dropFirst(count) }
    return isCoded ? try HuffmanCode.decode(rest.prefix(count)) : Array(rest.prefix(count))
  }
}
