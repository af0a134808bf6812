/// The payload of DUMP and RESTORE: a type, the value, the version of the format, and a checksum.
package enum RDBPayload {
  /// The version of Redis 7.0. Values but streams use the plainest encodings, which older versions
  /// read, too.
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
    guard isWhole(bytes) else { return nil }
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
  /// - Parameter acceptsValkey: whether the payload may have the version of Valkey 9.
  package static func isWhole(_ bytes: [UInt8], acceptsValkey: Bool = false) -> Bool {
    guard bytes.count >= footBytes else { return false }
    var checksum = CRC64()
    checksum.add(bytes.dropLast(8))
    let found = bytes.suffix(8).reversed().reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
    let version = version(of: bytes)
    return checksum.value == found
      && (version <= RDBInput.versionMax || acceptsValkey && version == RDBInput.valkeyVersion)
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

  private static let compressedMark: UInt8 = 0xC3

  /// The value in a payload that ``isWhole(_:)``.
  package static func value(
    _ bytes: [UInt8], expandedBytesMax: Int = expandedBytesMax
  ) throws(RDBError) -> RDBValue {
    var input = RDBInput(
      Array(bytes.dropLast(footBytes)), expandedBytesMax: expandedBytesMax)
    input.isOfValkey = version(of: bytes) == RDBInput.valkeyVersion
    let value = try input.value(try input.byte())
    guard input.offset == UInt64(bytes.count - footBytes) else {
      throw input.fault("there is more than one value")
    }
    return value
  }
}

/// Writes values in the form of RDB files.
struct RDBOutput {
  private(set) var bytes: [UInt8] = []

  mutating func little(_ value: UInt64, _ count: Int) {
    for index in 0..<count { bytes.append(UInt8(truncatingIfNeeded: value >> UInt64(8 * index))) }
  }

  mutating func length(_ value: UInt64) {
    switch value {
    case ..<0x40: bytes.append(UInt8(value))
    case ..<0x4000:
      bytes.append(UInt8(value >> 8) | 0x40)
      bytes.append(UInt8(truncatingIfNeeded: value))
    case ...0xFFFF_FFFF:
      bytes.append(0x80)
      withUnsafeBytes(of: UInt32(value).bigEndian) { bytes.append(contentsOf: $0) }
    default:
      bytes.append(0x81)
      withUnsafeBytes(of: value.bigEndian) { bytes.append(contentsOf: $0) }
    }
  }

  mutating func string(_ text: [UInt8]) {
    length(UInt64(text.count))
    bytes += text
  }

  mutating func library(_ code: [UInt8]) {
    bytes.append(0xF5)
    string(code)
  }

  /// A value after its type.
  mutating func value(_ value: RDBValue) {
    switch value {
    case .string(let text):
      bytes.append(0)
      string(text)
    case .list(let elements), .set(let elements):
      let isList = if case .list = value { true } else { false }
      bytes.append(isList ? 1 : 2)
      length(UInt64(elements.count))
      for element in elements { string(element) }
    case .hash(let fields):
      bytes.append(4)
      length(UInt64(fields.count))
      for field in fields {
        string(field.name)
        string(field.value)
      }
    case .sortedSet(let members):
      bytes.append(5)
      length(UInt64(members.count))
      for member in members {
        string(member.name)
        little(member.score.bitPattern, 8)
      }
    case .stream(let stream): self.stream(stream)
    }
  }

  private mutating func id(_ id: RDBStream.ID) {
    length(id.time)
    length(id.number)
  }

  private mutating func rawID(_ id: RDBStream.ID) {
    withUnsafeBytes(of: (id.time.bigEndian, id.number.bigEndian)) { bytes.append(contentsOf: $0) }
  }

  private mutating func stream(_ stream: RDBStream) {
    bytes.append(19)
    // As many entries as Redis itself has in a node.
    let nodes = stride(from: 0, to: stream.entries.count, by: 100).map {
      stream.entries[$0..<min($0 + 100, stream.entries.count)]
    }
    length(UInt64(nodes.count))
    for node in nodes { self.node(node) }
    length(UInt64(stream.entries.count))
    id(stream.last)
    id(stream.entries.first?.id ?? .init(0, 0))
    id(stream.deleted)
    length(stream.added)
    length(UInt64(stream.groups.count))
    for group in stream.groups { self.group(group) }
  }

  private mutating func node(_ entries: ArraySlice<RDBStream.Entry>) {
    guard let first = entries.first else { return }
    length(16)
    rawID(first.id)
    func text(_ number: Int) -> [UInt8] { Array(String(number).utf8) }
    // The node has no common field names, so each entry has its own.
    var elements = [text(entries.count), text(0), text(0), text(0)]
    for entry in entries {
      let time = Int(truncatingIfNeeded: entry.id.time &- first.id.time)
      let number = Int(truncatingIfNeeded: entry.id.number &- first.id.number)
      elements += [text(0), text(time), text(number), text(entry.fields.count / 2)]
      elements += entry.fields
      elements.append(text(entry.fields.count + 4))
    }
    string(PackedElements.listpack(of: elements))
  }

  private mutating func group(_ group: RDBStream.Group) {
    string(group.name)
    id(group.last)
    length(group.read ?? .max)
    length(UInt64(group.pending.count))
    for delivery in group.pending {
      rawID(delivery.id)
      little(delivery.time, 8)
      length(delivery.count)
    }
    length(UInt64(group.consumers.count))
    for consumer in group.consumers {
      string(consumer.name)
      little(consumer.seen, 8)
      let own = group.pending.filter { $0.consumer == consumer.name }
      length(UInt64(own.count))
      for delivery in own { rawID(delivery.id) }
    }
  }
}
