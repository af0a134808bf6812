import KVKeyspace
import KVRESP
import KVRedisCommands

extension CommandCall {
  func streamReadOptions() throws(CommandError) -> StreamReadOptions {
    try StreamReadOptions(isForGroup: description.name == "xreadgroup", count) { Array(self[$0]) }
  }

  /// XREAD.
  mutating func read(_ question: StreamReadOptions) throws(CommandError) -> RESPReply {
    var starts: [StreamID] = []
    for key in question.keys {
      let stream = try collection(key, .stream)
      switch Array(self[question.id(key)]) {
      case [UInt8(ascii: "$")]: starts.append(stream?.stream.last ?? .zero)
      case [UInt8(ascii: "+")] where rules.hasNewerRedis:
        let last: StreamID? = stream.flatMap { $0.count > 0 ? $0.entryID($0.count - 1) : nil }
        starts.append(last?.previous ?? .zero)
      case [UInt8(ascii: ">")]:
        throw CommandError(
          "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> "
            + "<consumer> option.")
      default: starts.append(try streamID(question.id(key)))
      }
    }
    var (found, room) = ([RESPReply.Pair](), EntryRoom(replyBytesMax, meter: meter))
    for (key, start) in zip(question.keys, starts) {
      guard let stream = try collection(key, .stream), let next = start.next else { continue }
      var range = stream.entries(next, .most)
      if range.isEmpty { continue }
      if question.most > 0 {
        range = range.lowerBound..<range.lowerBound + min(question.most, range.count)
      }
      var replies: [RESPReply] = []
      stream.forEachEntry(range) { id, fields in room.add(id, fields, to: &replies) }
      if room.isExceeded { return refuseReply() }
      found.append(.init(.bulk(name(key)), .array(replies)))
    }
    if !found.isEmpty { return .table(found) }
    // Who waits after "$" must not miss what comes before the next attempt.
    return mayWait && question.timeout != nil ? .push(starts.map(\.reply)) : .nullArray
  }

  /// The room for entries that a command delivers. If it stops early, its reply is too long and its
  /// changes are undone. Lower levels keep the changes, so there it must not stop.
  var deliveryRoom: EntryRoom { EntryRoom(rules.undoesLongReplies ? replyBytesMax : .max) }

  /// XREADGROUP.
  mutating func readForGroup(_ question: StreamReadOptions) throws(CommandError) -> RESPReply {
    guard let reader = question.group else { return .nullArray }
    var starts: [StreamID?] = []
    for key in question.keys {
      guard try collection(key, .stream)?.group(reader.name) != nil else {
        throw CommandError("NOGROUP No such key '", bytes: name(key))
          .followed(by: "' or consumer group '", reader.name)
          .followed(by: "' in XREADGROUP with GROUP option", [])
      }
      switch Array(self[question.id(key)]) {
      case [UInt8(ascii: ">")]: starts.append(nil)
      case [UInt8(ascii: "$")], [UInt8(ascii: "+")]:
        let id: String = String(decoding: self[question.id(key)], as: UTF8.self)
        throw CommandError(
          "ERR The \(id) ID is meaningless in the context of XREADGROUP: you want to read the "
            + "history of this consumer by specifying a proper ID, or use the > ID to get new "
            + "messages. The \(id) ID would just return an empty result set.")
      default: starts.append(try streamID(question.id(key)))
      }
    }
    var (found, room) = ([RESPReply.Pair](), deliveryRoom)
    for (key, start) in zip(question.keys, starts) where !room.isExceeded {
      let entries = try read(key, question, reader, from: start, &room)
      if let entries { found.append(.init(.bulk(name(key)), .array(entries))) }
    }
    return found.isEmpty ? .nullArray : .table(found)
  }

  /// The new entries, or with a `start` those after it that the consumer has not acknowledged;
  /// `nil`: there are no new ones.
  private mutating func read(
    _ key: Int, _ question: StreamReadOptions, _ reader: (name: [UInt8], consumer: [UInt8]),
    from start: StreamID?, _ room: inout EntryRoom
  ) throws(CommandError) -> [RESPReply]? {
    let now = clock
    let most = question.most == 0 ? Int.max : question.most
    guard let stream = try collection(key, .stream), let group = stream.group(reader.name) else {
      return nil
    }
    let isNew = stream.consumer(reader.consumer, of: group) == nil
    let finds: Bool =
      start == nil && group.last.next.map { !stream.entries($0, .most).isEmpty } ?? false
    // A known consumer that finds nothing changes nothing, so that waiting needs no entries.
    guard start != nil || finds || isNew && rules.hasNewerRedis else { return nil }
    defer { if isNew { noteConsumer(reader.consumer, of: group, key) } }
    return try change(key, .stream) { stream in
      guard var group = stream.group(reader.name) else { return nil }
      stream.see(reader.consumer, of: group, at: now, isServed: finds && !question.isForgotten)
      var replies: [RESPReply] = []
      if let start {
        return stream.deliverAgain(
          to: reader.consumer, of: group, after: start, most, now: now, &room)
      }
      guard finds, let next = group.last.next else { return nil }
      var range = stream.entries(next, .most)
      range = range.lowerBound..<range.lowerBound + min(most, range.count)
      var ids: [StreamID] = []
      stream.forEachEntry(range) { id, fields in
        ids.append(id)
        return room.add(id, fields, to: &replies)
      }
      for id in ids {
        group.read = stream.read(after: group, id)
        group.last = id
        if question.isForgotten { continue }
        stream.set(
          CollectionValue.Delivery(id: id, consumer: reader.consumer, time: now, count: 1),
          of: group)
      }
      stream.set(group)
      return replies
    }
  }
}

extension CollectionValue {
  /// The entries after `start` that a consumer has not acknowledged. Reading them again counts as
  /// a delivery.
  fileprivate mutating func deliverAgain(
    to consumer: [UInt8], of group: Group, after start: StreamID, _ most: Int, now: UInt64,
    _ room: inout EntryRoom
  ) -> [RESPReply] {
    guard let next = start.next else { return [] }
    var (replies, again) = ([RESPReply](), [Delivery]())
    forEachDelivery(to: consumer, of: group, from: next) { delivery in
      if let fields = fields(of: delivery.id) {
        room.add(delivery.id, RunBytes(fields), to: &replies)
        again.append(delivery)
      } else {
        replies.append(.array([delivery.id.reply, .nullArray]))
      }
      return replies.count < most && !room.isExceeded
    }
    for var delivery in again {
      delivery.time = now
      delivery.count += 1
      set(delivery, of: group)
    }
    return replies
  }

  /// How many entries a group has read once it has got this one; `nil`: unknown.
  fileprivate func read(after group: Group, _ id: StreamID) -> UInt64? {
    let isNext: Bool =
      rules.hasNewerRedis
      ? group.last >= entryID(0) ?? .zero && !hasGap(from: group.last) : !hasGap(from: id)
    if let read = group.read, isNext { return read + 1 }
    return stream.added > 0 ? position(of: id) : nil
  }

  /// Whether entries from this ID on may have been deleted between others.
  func hasGap(from id: StreamID) -> Bool {
    guard let first = entryID(0), stream.deleted != .zero else { return false }
    return (rules.hasNewerRedis || first <= stream.deleted) && id <= stream.deleted
  }

  /// The number of an ID, counted from the first entry ever; `nil`: unknown.
  func position(of id: StreamID) -> UInt64? {
    if stream.added == 0 { return 0 }
    if count == 0, id <= stream.last { return stream.added }
    if rules.hasNewerRedis, id != .zero, id < stream.deleted { return nil }
    if id == stream.last { return stream.added }
    guard id < stream.last, let first = entryID(0),
      stream.deleted == .zero || stream.deleted < first
    else { return nil }
    let gone = stream.added - min(stream.added, UInt64(count))
    return id < first ? gone : id == first ? gone + 1 : nil
  }

  /// How many entries a group has not read yet; `nil`: unknown. It is negative if a client has said
  /// that the group has read more than there were.
  func lag(of group: Group) -> Int64? {
    if stream.added == 0 { return 0 }
    if rules.hasNewerRedis {
      guard let first = entryID(0) else { return 0 }
      if group.last < first, stream.deleted < first { return Int64(count) }
    }
    let read = hasGap(from: group.last) ? nil : group.read
    return (read ?? position(of: group.last)).map {
      Int64(clamping: stream.added) - Int64(clamping: $0)
    }
  }
}
