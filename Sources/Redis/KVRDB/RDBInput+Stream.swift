/// Streams in RDB files.
extension RDBInput {
  private mutating func id() throws(RDBError) -> RDBStream.ID {
    RDBStream.ID(try length(), try length())
  }

  /// An ID with its highest bytes first.
  private static func id(_ bytes: [UInt8]) -> RDBStream.ID {
    func part(_ bytes: ArraySlice<UInt8>) -> UInt64 { bytes.reduce(0) { $0 << 8 | UInt64($1) } }
    return RDBStream.ID(part(bytes.prefix(8)), part(bytes.dropFirst(8)))
  }

  /// The entries of the next node.
  mutating func streamNode() throws(RDBError) -> [RDBStream.Entry] {
    let first: [UInt8] = try string()
    guard first.count == 16, let entries = Self.entries(try packed(PackedElements.listpack), first)
    else { throw fault("the entries of a stream are damaged") }
    return entries
  }

  /// What follows the nodes of a stream, which had so many entries.
  mutating func streamEnd(_ type: UInt8, entries: Int) throws(RDBError) -> RDBStream {
    var stream: RDBStream = RDBStream()
    let count: UInt64 = try length()
    guard count == UInt64(entries) else {
      throw fault("a stream has \(entries) entries instead of \(count)")
    }
    stream.last = try id()
    stream.added = count
    if type >= 19 {
      _ = try id()
      stream.deleted = try id()
      stream.added = try length()
    }
    var released: Int = 0
    for _ in 0..<(try self.count()) { stream.groups.append(try group(type, &released)) }
    if type >= 26 { try skipProducers() }
    guard released == 0 else { throw foreign("it has pending entries that XNACK has released") }
    return stream
  }

  /// Reads past what Redis 8.6 remembers for XADD with IDMP: two limits, the producers with their
  /// latest IDs, and two counters.
  private mutating func skipProducers() throws(RDBError) {
    _ = (try length(), try length())
    for _ in 0..<(try count()) {
      _ = try string()
      for _ in 0..<(try count()) { _ = (try string(), try id()) }
    }
    _ = (try length(), try length())
  }

  /// - Parameter released: the number of pending entries without a consumer is added to it.
  private mutating func group(_ type: UInt8, _ released: inout Int) throws(RDBError)
    -> RDBStream.Group
  {
    let name = try string()
    let last = try id()
    let read = type >= 19 ? try length() : .max
    var group = RDBStream.Group(name, last: last, read: read == .max ? nil : read)
    var places: [RDBStream.ID: Int] = [:]
    for place in 0..<(try count()) {
      let id = Self.id(try raw(16))
      guard places.updateValue(place, forKey: id) == nil else {
        throw fault("a group has an entry twice")
      }
      group.pending.append(
        .init(id, consumer: [], time: try little(8), count: try length()))
    }
    var names: Set<[UInt8]> = []
    for _ in 0..<(try count()) {
      let name = try string()
      guard names.insert(name).inserted else { throw fault("a group has a consumer twice") }
      let seen = try little(8)
      let active: UInt64? = type >= 21 ? UInt64(clamping: Int64(bitPattern: try little(8))) : nil
      group.consumers.append(.init(name, seen: seen, active: active))
      for _ in 0..<(try count()) {
        guard let place = places.removeValue(forKey: Self.id(try raw(16))) else {
          throw fault("a consumer has an entry that its group does not have")
        }
        group.pending[place].consumer = name
      }
    }
    for _ in 0..<(type >= 27 ? try count() : 0) {
      places[Self.id(try raw(16))] = nil
      released += 1
    }
    guard places.isEmpty else { throw fault("a group has an entry that no consumer has") }
    return group
  }

  /// The entries of a node of a stream; `nil`: it is damaged.
  ///
  /// It begins with the numbers of entries and of deleted ones, the field names of its first entry
  /// after their number, and a zero. Each entry has flags, the difference of its ID to that of the
  /// node, its fields, and how many elements these were.
  private static func entries(_ elements: [[UInt8]], _ first: [UInt8]) -> [RDBStream.Entry]? {
    var rest = elements[...]
    func number() -> Int? {
      rest.popFirst().flatMap { Int(String(decoding: $0, as: UTF8.self)) }
    }
    func take(_ count: Int?) -> [[UInt8]]? {
      guard let count, count >= 0, count <= rest.count else { return nil }
      defer { rest = rest.dropFirst(count) }
      return Array(rest.prefix(count))
    }
    let base = id(first)
    guard let count = number(), let deleted = number(), let names = take(number()),
      number() == 0, count >= 0, deleted >= 0
    else { return nil }
    var entries: [RDBStream.Entry] = []
    while !rest.isEmpty {
      guard let flags = number(), let time = number(), let place = number() else { return nil }
      let id = RDBStream.ID(
        base.time &+ UInt64(bitPattern: Int64(time)),
        base.number &+ UInt64(bitPattern: Int64(place)))
      var fields: [[UInt8]] = []
      if flags & 2 != 0 {
        guard let values = take(names.count) else { return nil }
        for (name, value) in zip(names, values) { fields += [name, value] }
      } else {
        guard let size = number(), size < 1 << 32, let found = take(2 * size) else { return nil }
        fields = found
      }
      guard number() != nil else { return nil }
      if flags & 1 == 0 { entries.append(.init(id, fields)) }
    }
    return entries.count == count ? entries : nil
  }
}
