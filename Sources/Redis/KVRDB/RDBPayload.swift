/// The payload of DUMP and RESTORE: a type, the value, the version of the format, and a checksum.
package enum RDBPayload {
  /// The version of Redis 7.0. Values but streams use the plainest encodings, which older versions
  /// read, too. Deadlines of fields need Redis 7.4.
  private static let (version, oldVersion): (UInt16, UInt16) = (10, 8)
  private static let footBytes = 10
  /// A short payload must not fill the memory.
  package static let expandedBytesMax = 128 << 20
  /// The same in versions that have no feature level 5.
  package static let formerExpandedBytesMax = 32 << 20

  package static func bytes(_ value: RDBValue) -> [UInt8] {
    var output = RDBOutput()
    output.value(value)
    let isStream = if case .stream = value { true } else { false }
    if value.hasFieldDeadlines { return ended(output, UInt16(RDBInput.formerVersionMax)) }
    return ended(output, isStream ? version : oldVersion)
  }

  /// The payload of FUNCTION DUMP with the code of these libraries.
  package static func bytes(libraries: [[UInt8]]) -> [UInt8] {
    var output = RDBOutput()
    for code in libraries { output.library(code) }
    return ended(output, version)
  }

  /// The code of the libraries in a payload of FUNCTION DUMP; `nil`: it is damaged.
  package static func libraries(_ bytes: [UInt8]) -> [[UInt8]]? {
    guard isWhole(bytes, acceptsValkey: true) else { return nil }
    var input = RDBInput(
      Array(bytes.dropLast(footBytes)), expandedBytesMax: formerExpandedBytesMax)
    var libraries: [[UInt8]] = []
    while input.offset < UInt64(bytes.count - footBytes) {
      guard (try? input.byte()) == 0xF5, let code = try? input.string() else { return nil }
      libraries.append(code)
    }
    return libraries
  }

  private static func ended(_ value: RDBOutput, _ version: UInt16) -> [UInt8] {
    var output = value
    output.little(UInt64(version), 2)
    var checksum = CRC64()
    checksum.add(output.bytes)
    output.little(checksum.value, 8)
    return output.bytes
  }

  /// The version of the format in a payload with at least ``footBytes``.
  private static func version(of bytes: [UInt8]) -> Int {
    Int(bytes[bytes.count - 9]) << 8 | Int(bytes[bytes.count - 10])
  }

  /// Whether the checksum is right and the version can be read.
  /// - Parameters:
  ///   - acceptsValkey: whether the payload may have the version of Valkey 9.
  ///   - versionMax: the newest of Redis' versions that it may have.
  package static func isWhole(
    _ bytes: [UInt8], acceptsValkey: Bool = false, versionMax: Int = RDBInput.versionMax
  ) -> Bool {
    guard let version = checkedVersion(of: bytes) else { return false }
    return version <= versionMax || acceptsValkey && version == RDBInput.valkeyVersion
  }

  /// The version of the format; `nil`: the checksum is wrong.
  package static func checkedVersion(of bytes: [UInt8]) -> Int? {
    guard bytes.count >= footBytes else { return nil }
    var checksum: CRC64 = CRC64()
    checksum.add(bytes.dropLast(8))
    let found: UInt64 = bytes.suffix(8).reversed().reduce(0) { $0 << 8 | UInt64($1) }
    return checksum.value == found ? version(of: bytes) : nil
  }

  /// An upper bound for the bytes that the compressed strings of a payload expand to, found
  /// without expanding them. Everything counts that looks like the head of such a string.
  package static func expandedBytes(_ bytes: ArraySlice<UInt8>) -> Int {
    func length(_ rest: inout ArraySlice<UInt8>) -> Int? {
      guard let first = rest.popFirst(), first <= 0x80 else { return nil }
      let count = first == 0x80 ? 4 : Int(first >> 6)
      defer { rest = rest.dropFirst(count) }
      return rest.prefix(count).reduce(Int(first & 0x3F)) { $0 << 8 | Int($1) }
    }
    // A plain string has only one.
    let places = bytes.first == 0 ? bytes.indices.prefix(2) : bytes.indices
    var sum = 0
    for place in places where bytes[place] == compressedMark {
      var rest = bytes[(place + 1)...]
      // Three bytes expand to at most 264, and the first ones are literal.
      guard let packed = length(&rest), let size = length(&rest), packed <= rest.count,
        size <= packed * 88, rest.first ?? .max < 32
      else { continue }
      sum = min(sum + size, expandedBytesMax)
    }
    return sum
  }

  /// About how many texts the value in a payload has, counted without keeping them; 0 for a string.
  package static func textCount(_ bytes: [UInt8]) -> Int {
    guard bytes.count > footBytes, bytes[0] != 0 else { return 0 }
    var input = RDBInput(bytes, expandedBytesMax: expandedBytesMax)
    input.isOfValkey = version(of: bytes) == RDBInput.valkeyVersion
    // In a value of one piece, a text has at least two bytes.
    let most = (bytes.count + expandedBytes(bytes[...])) / 2
    guard let type = try? input.byte(), var rest = try? input.beginElements(of: type) else {
      return most
    }
    // The items of these types are the elements.
    if 1...5 ~= type { return min(most, rest.left * (type == 4 ? 2 : 1)) }
    var count = 0
    while rest.left > 0, let slice = try? input.slice(&rest, bytesMax: RDBSlices.bytesMax) {
      switch slice {
      case .list(let elements): count += elements.count
      case .hash(let fields): count += 2 * fields.count
      case .stream(let stream): count += stream.entries.reduce(0) { $0 + 1 + $1.fields.count }
      case .string, .set, .sortedSet: break
      }
    }
    return count
  }

  private static let compressedMark: UInt8 = 0xC3

  /// The value in a payload that ``isWhole(_:)``.
  /// - Parameter readsNewerTypes: whether it may have deadlines of fields, or a stream of Redis 8.
  package static func value(
    _ bytes: [UInt8], expandedBytesMax: Int = expandedBytesMax, readsNewerTypes: Bool = true
  ) throws(RDBError) -> RDBValue {
    var input = RDBInput(
      Array(bytes.dropLast(footBytes)), expandedBytesMax: expandedBytesMax)
    input.isOfValkey = version(of: bytes) == RDBInput.valkeyVersion
    input.readsNewerTypes = readsNewerTypes
    let value = try input.value(try input.byte())
    guard input.offset == UInt64(bytes.count - footBytes) else {
      throw input.fault("there is more than one value")
    }
    return value
  }
}
