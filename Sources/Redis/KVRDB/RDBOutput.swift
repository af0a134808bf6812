/// Whose form the deadlines of hash fields have. Redis and Valkey do not read each other's.
package enum RDBDialect: UInt8, Sendable, CaseIterable {
  case redis = 1
  case valkey = 2
}

/// Writes values in the form of RDB files.
package struct RDBOutput {
  package private(set) var bytes: [UInt8] = []
  private let dialect: RDBDialect

  package init(_ dialect: RDBDialect = .redis) { self.dialect = dialect }

  /// The types of values that are written.
  package enum Kind: UInt8 {
    case string = 0
    case list = 1
    case set = 2
    case hash = 4
    case sortedSet = 5
    case stream = 19
  }

  // Files.

  /// The first bytes of a file. Valkey refuses the versions of Redis 7.4 and later, and Redis reads
  /// its own deadlines of fields in a file of any version.
  package mutating func beginFile() {
    bytes += (dialect == .redis ? "REDIS0010" : "VALKEY080").utf8
  }

  /// - Parameter checksum: of everything before these bytes.
  package mutating func endFile(_ checksum: CRC64) {
    var all: CRC64 = checksum
    bytes.append(0xFF)
    all.add(bytes)
    little(all.value, 8)
  }

  package mutating func select(_ database: Int) {
    bytes.append(0xFE)
    length(UInt64(database))
  }

  /// What precedes the value of a key.
  /// - Parameter deadline: 0: none.
  package mutating func key(
    _ name: [UInt8], deadline: UInt64, _ kind: Kind, hasFieldDeadlines: Bool
  ) {
    if deadline != 0 {
      bytes.append(0xFC)
      little(deadline, 8)
    }
    type(kind, hasFieldDeadlines: hasFieldDeadlines)
    string(name)
  }

  // Values.

  private mutating func type(_ kind: Kind, hasFieldDeadlines: Bool = false) {
    bytes.append(hasFieldDeadlines ? dialect == .redis ? 24 : 22 : kind.rawValue)
  }

  /// Redis does not start with a file that has a later deadline of a field. Valkey allows them.
  package static let deadlineMax: UInt64 = 1 << 48 - 1

  /// - Parameter firstDeadline: the earliest one of its fields; `nil`: none has one.
  package mutating func beginHash(count: Int, firstDeadline: UInt64?) {
    if let firstDeadline, dialect == .redis { little(min(firstDeadline, Self.deadlineMax), 8) }
    length(UInt64(count))
  }

  /// - Parameter deadline: 0: none.
  package mutating func field(
    _ name: some Collection<UInt8>, _ value: some Collection<UInt8>, deadline: UInt64,
    firstDeadline: UInt64?
  ) {
    if let firstDeadline, dialect == .redis {
      let time: UInt64 = min(deadline, Self.deadlineMax)
      length(time == 0 ? 0 : time - min(time, firstDeadline) + 1)
    }
    string(name)
    string(value)
    if firstDeadline != nil, dialect == .valkey { little(deadline == 0 ? .max : deadline, 8) }
  }

  package mutating func member(_ name: some Collection<UInt8>, _ score: Double) {
    string(name)
    little(score.bitPattern, 8)
  }

  mutating func little(_ value: UInt64, _ count: Int) {
    for index in 0..<count { bytes.append(UInt8(truncatingIfNeeded: value >> UInt64(8 * index))) }
  }

  package mutating func length(_ value: UInt64) {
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

  package mutating func string(_ text: some Collection<UInt8>) {
    length(UInt64(text.count))
    bytes += text
  }

  package mutating func library(_ code: [UInt8]) {
    bytes.append(0xF5)
    string(code)
  }

  /// A value after its type.
  mutating func value(_ value: RDBValue) {
    switch value {
    case .string(let text):
      type(.string)
      string(text)
    case .list(let elements), .set(let elements):
      let isList = if case .list = value { true } else { false }
      type(isList ? .list : .set)
      length(UInt64(elements.count))
      for element in elements { string(element) }
    case .hash(let fields):
      let first: UInt64? = fields.lazy.map(\.deadline).filter { $0 != 0 }.min()
      type(.hash, hasFieldDeadlines: first != nil)
      beginHash(count: fields.count, firstDeadline: first)
      for one in fields { field(one.name, one.value, deadline: one.deadline, firstDeadline: first) }
    case .sortedSet(let members):
      type(.sortedSet)
      length(UInt64(members.count))
      for one in members { member(one.name, one.score) }
    case .stream(let stream): self.stream(stream)
    }
  }

  // Streams.

  private mutating func id(_ id: RDBStream.ID) {
    length(id.time)
    length(id.number)
  }

  private mutating func rawID(_ id: RDBStream.ID) {
    withUnsafeBytes(of: (id.time.bigEndian, id.number.bigEndian)) { bytes.append(contentsOf: $0) }
  }

  private mutating func stream(_ stream: RDBStream) {
    type(.stream)
    // As many entries as Redis itself has in a node.
    let nodes = stride(from: 0, to: stream.entries.count, by: 100).map {
      stream.entries[$0..<min($0 + 100, stream.entries.count)]
    }
    length(UInt64(nodes.count))
    for node in nodes { self.node(node) }
    endEntries(
      of: stream, count: stream.entries.count, first: stream.entries.first?.id,
      groups: stream.groups.count)
    for group in stream.groups {
      beginGroup(group, pending: group.pending.count)
      for one in group.pending { delivery(one) }
      length(UInt64(group.consumers.count))
      let owned: [[UInt8]: [RDBStream.Delivery]] = Dictionary(
        grouping: group.pending, by: \.consumer)
      for one in group.consumers { consumer(one, pending: owned[one.name]?.map(\.id) ?? []) }
    }
  }

  /// What stands between the nodes and the groups.
  package mutating func endEntries(
    of stream: RDBStream, count: Int, first: RDBStream.ID?, groups: Int
  ) {
    length(UInt64(count))
    id(stream.last)
    id(first ?? .init(0, 0))
    id(stream.deleted)
    length(stream.added)
    length(UInt64(groups))
  }

  package mutating func node(_ entries: ArraySlice<RDBStream.Entry>) {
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

  /// So many deliveries follow, then the number of consumers, and these.
  package mutating func beginGroup(_ group: RDBStream.Group, pending: Int) {
    string(group.name)
    id(group.last)
    length(group.read ?? .max)
    length(UInt64(pending))
  }

  package mutating func delivery(_ delivery: RDBStream.Delivery) {
    rawID(delivery.id)
    little(delivery.time, 8)
    length(delivery.count)
  }

  package mutating func consumer(_ consumer: RDBStream.Consumer, pending: [RDBStream.ID]) {
    string(consumer.name)
    little(consumer.seen, 8)
    length(UInt64(pending.count))
    for id in pending { rawID(id) }
  }
}
