/// A value as Redis stores it in RDB files and in payloads of DUMP. It may have been read from a
/// damaged source, so elements can be repeated.
package enum RDBValue: Hashable, Sendable {
  case string([UInt8])
  case list([[UInt8]])
  case set([[UInt8]])
  case hash([Field])
  case sortedSet([Member])
  case stream(RDBStream)

  package struct Field: Hashable, Sendable {
    package let name: [UInt8]
    package let value: [UInt8]
    /// The last millisecond since 1970 in which the field exists; 0: it has no deadline.
    package let deadline: UInt64

    package init(_ name: [UInt8], _ value: [UInt8], deadline: UInt64 = 0) {
      self.name = name
      self.value = value
      self.deadline = deadline
    }
  }

  package struct Member: Hashable, Sendable {
    package let name: [UInt8]
    package let score: Double

    package init(_ name: [UInt8], _ score: Double) {
      self.name = name
      self.score = score
    }
  }

  /// Whether it is a collection without elements, which Redis never has; a stream may have none.
  package var isEmpty: Bool {
    switch self {
    case .string, .stream: false
    case .list(let elements), .set(let elements): elements.isEmpty
    case .hash(let fields): fields.isEmpty
    case .sortedSet(let members): members.isEmpty
    }
  }

  /// Whether it is a hash with a field that expires.
  package var hasFieldDeadlines: Bool {
    if case .hash(let fields) = self { fields.contains { $0.deadline != 0 } } else { false }
  }

  /// The value without the fields that have expired at this time, in milliseconds since 1970.
  package func alive(at now: UInt64) -> RDBValue {
    guard case .hash(let fields) = self, hasFieldDeadlines else { return self }
    return .hash(fields.filter { $0.deadline == 0 || $0.deadline >= now })
  }

  /// The size of the longest string in the value, in bytes.
  package var longest: Int {
    switch self {
    case .string(let bytes): bytes.count
    case .list(let elements), .set(let elements): elements.reduce(0) { max($0, $1.count) }
    case .hash(let fields): fields.reduce(0) { max($0, $1.name.count, $1.value.count) }
    case .sortedSet(let members): members.reduce(0) { max($0, $1.name.count) }
    case .stream(let stream): stream.entries.reduce(0) { max($0, $1.bytes) }
    }
  }
}

/// A stream with its groups.
package struct RDBStream: Hashable, Sendable {
  package struct ID: Hashable, Comparable, Sendable {
    /// Milliseconds since 1970.
    package let time: UInt64
    package let number: UInt64

    package init(_ time: UInt64, _ number: UInt64) {
      self.time = time
      self.number = number
    }

    package static func < (one: ID, other: ID) -> Bool {
      (one.time, one.number) < (other.time, other.number)
    }
  }

  package struct Entry: Hashable, Sendable {
    package let id: ID
    /// Names and values in turn.
    package let fields: [[UInt8]]

    package init(_ id: ID, _ fields: [[UInt8]]) {
      self.id = id
      self.fields = fields
    }

    package var bytes: Int { fields.reduce(0) { $0 + $1.count } }
  }

  package struct Group: Hashable, Sendable {
    package let name: [UInt8]
    package let last: ID
    /// How many entries the group has read, counted from the first one ever; `nil`: unknown.
    package let read: UInt64?
    /// Entries that were delivered and not acknowledged.
    package var pending: [Delivery] = []
    package var consumers: [Consumer] = []

    package init(_ name: [UInt8], last: ID, read: UInt64?) {
      self.name = name
      self.last = last
      self.read = read
    }
  }

  package struct Consumer: Hashable, Sendable {
    package let name: [UInt8]
    /// When it last asked for entries, and when it last got one, in milliseconds since 1970; 0:
    /// never.
    package let seen: UInt64
    package let active: UInt64

    /// - Parameter active: `nil`: unknown, as in the formats before Redis 7.2.
    package init(_ name: [UInt8], seen: UInt64, active: UInt64? = nil) {
      self.name = name
      self.seen = seen
      self.active = active ?? seen
    }
  }

  package struct Delivery: Hashable, Sendable {
    package let id: ID
    /// The name of the consumer.
    package var consumer: [UInt8]
    /// In milliseconds since 1970.
    package let time: UInt64
    package let count: UInt64

    package init(_ id: ID, consumer: [UInt8], time: UInt64, count: UInt64) {
      self.id = id
      self.consumer = consumer
      self.time = time
      self.count = count
    }
  }

  package var entries: [Entry] = []
  package var last = ID(0, 0)
  /// The highest ID that was deleted.
  package var deleted = ID(0, 0)
  /// How many entries were ever added.
  package var added: UInt64 = 0
  package var groups: [Group] = []

  package init() {}
}
