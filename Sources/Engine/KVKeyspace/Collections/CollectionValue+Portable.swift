import KVRDB

/// Collections in the form of Redis' own files.
extension RDBValue {
  package var kind: ValueKind {
    switch self {
    case .string: .string
    case .list: .list
    case .set: .set
    case .hash: .hash
    case .sortedSet: .sortedSet
    case .stream: .stream
    }
  }

  package init(_ collection: CollectionValue) {
    switch collection.kind {
    case .hash, .string, .namespace:
      var fields: [Field] = []
      collection.unexpired.forEach { name, value in
        fields.append(Field(Array(name), Array(value), deadline: collection.deadline(of: name)))
        return true
      }
      self = .hash(fields)
    case .set:
      var members: [[UInt8]] = []
      collection.forEach { name, _ in
        members.append(Array(name))
        return true
      }
      self = .set(members)
    case .list:
      var elements: [[UInt8]] = []
      collection.forEachElement(0..<collection.count) {
        elements.append(Array($0))
        return true
      }
      self = .list(elements)
    case .sortedSet:
      var members: [Member] = []
      collection.forEachMember(0..<collection.count) { name, score in
        members.append(Member(Array(name), score))
        return true
      }
      self = .sortedSet(members)
    case .stream: self = .stream(RDBStream(collection))
    }
  }
}

extension RDBStream {
  fileprivate init(_ collection: CollectionValue) {
    self.init(collection.stream)
    entries = collection.portableEntries(0..<collection.count)
    for group in collection.groups {
      var found = Group(group.name, last: ID(group.last), read: group.read)
      collection.forEachDelivery(of: group) { delivery in
        found.pending.append(Delivery(delivery))
        return true
      }
      found.consumers = collection.consumers(of: group).map { Consumer($0.name, seen: $0.seen) }
      groups.append(found)
    }
  }

  /// A stream without entries and groups.
  package init(_ state: StreamState) {
    self.init()
    (last, deleted, added) = (ID(state.last), ID(state.deleted), state.added)
  }
}

extension RDBStream.Delivery {
  package init(_ delivery: CollectionValue.Delivery) {
    self.init(
      RDBStream.ID(delivery.id), consumer: delivery.consumer, time: delivery.time,
      count: delivery.count)
  }
}

extension RDBStream.ID {
  package init(_ id: StreamID) { self.init(id.time, id.number) }
}

extension StreamID {
  fileprivate init(_ id: RDBStream.ID) { self.init(time: id.time, number: id.number) }
}

extension CollectionValue {
  /// The entries of a stream with these numbers.
  package func portableEntries(_ numbers: Range<Int>) -> [RDBStream.Entry] {
    var entries: [RDBStream.Entry] = []
    forEachEntry(numbers) { id, bytes in
      let run = Run([0, 0, 0] + bytes, hasValues: false)
      entries.append(RDBStream.Entry(RDBStream.ID(id), run.elements.map { Array(run.name($0)) }))
      return true
    }
    return entries
  }

  /// Adds the elements of a value of the same kind to an empty collection.
  package mutating func fill(with value: RDBValue) {
    switch value {
    case .string: break
    case .list(let elements):
      for element in elements { element.withUnsafeBytes { push($0, at: .right) } }
    case .set(let members): fill(members: members)
    case .hash(let fields):
      for field in fields {
        _ = field.name.withUnsafeBytes { name in
          field.value.withUnsafeBytes { set(name, to: $0) }
        }
        if field.deadline != 0 { setDeadline(of: field.name, to: field.deadline) }
      }
    case .sortedSet(let members): fill(members: members.map(\.name), scores: members.map(\.score))
    case .stream(let stream): fill(with: stream)
    }
  }

  private mutating func fill(with value: RDBStream) {
    for entry in value.entries {
      set(StreamID(entry.id).bytes, to: entry.fields.flatMap { Run.element($0) }, .entries)
    }
    stream.last = StreamID(value.entries.reduce(value.last) { max($0, $1.id) })
    stream.deleted = StreamID(value.deleted)
    stream.added = max(value.added, UInt64(value.entries.count))
    for found in value.groups {
      let group = Group(name: found.name, last: StreamID(found.last), read: found.read)
      set(group)
      for consumer in found.consumers {
        set(Consumer(name: consumer.name, seen: consumer.seen, active: consumer.active), of: group)
      }
      for delivery in found.pending {
        set(
          Delivery(
            id: StreamID(delivery.id), consumer: delivery.consumer, time: delivery.time,
            count: delivery.count), of: group)
      }
    }
  }
}
