import KVKeyspace
import KVRESP
import KVRedisCommands

extension CommandFunction {
  static let streamGroups = [
    CommandFunction("xgroup|create") { call in try call.createGroup() },
    CommandFunction("xgroup|setid") { call in
      let read = try call.groupOptions(allowsCreation: false).read
      let name = Array(call[3])
      var group = try call.group(2, 3)
      let isLast = call[4].elementsEqual([UInt8(ascii: "$")])
      let last = try call.collection(2, .stream)?.stream.last ?? .zero
      group.last = isLast ? last : try StreamID(text: call[4], allowsEnds: true, rules: call.rules)
      group.read = read
      return try call.set(group, "xgroup-setid")
    },
    CommandFunction("xgroup|destroy") { call in
      guard let stream = try call.collection(2, .stream) else { throw CommandCall.needsKey }
      guard let group = stream.group(Array(call[3])) else { return .integer(0) }
      return try call.removeGroup(group)
    },
    CommandFunction("xgroup|createconsumer", "xgroup|delconsumer") { call in
      let group = try call.group(2, 3)
      return try call.description.name.hasSuffix("createconsumer")
        ? call.createConsumer(of: group) : call.deleteConsumer(of: group)
    },
    CommandFunction("xack") { call in
      guard let group = try call.collection(1, .stream)?.group(Array(call[2])) else {
        return .integer(0)
      }
      var ids: [StreamID] = []
      for place in 3..<call.count { ids.append(try call.streamID(place)) }
      let found = ids
      let removed = try call.change(1, .stream) { stream in
        found.count { stream.removeDelivery($0, of: group) }
      }
      return .integer(Int64(removed))
    },
    CommandFunction("xpending") { call in try call.listPending() },
    CommandFunction("xclaim") { call in
      guard let group = try call.collection(1, .stream)?.group(Array(call[2])) else {
        throw call.missing(1, 2)
      }
      return try call.claim(EntryClaim(call), of: group)
    },
    CommandFunction("xautoclaim") { call in try call.claimOldest() },
    CommandFunction("xinfo|stream") { call in try call.describeStream() },
    CommandFunction("xinfo|groups") { call in
      guard let stream = try call.collection(2, .stream) else { throw CommandError.noSuchKey }
      return .array(stream.groups.map { stream.description(of: $0) })
    },
    CommandFunction("xinfo|consumers") { call in
      guard let stream = try call.collection(2, .stream) else { throw CommandError.noSuchKey }
      let group = try call.group(2, 3)
      let consumers = stream.consumers(of: group)
      return .array(
        zip(consumers, stream.pendingCounts(of: consumers.map(\.name), in: group)).map {
          consumer, pending in
          .map([
            .init(.bulk("name"), .bulk(consumer.name)),
            .init(.bulk("pending"), .integer(Int64(pending))),
            .init(.bulk("idle"), .integer(Int64(call.clock - min(call.clock, consumer.seen)))),
            .init(
              .bulk("inactive"),
              .integer(
                consumer.active == 0 ? -1 : Int64(call.clock - min(call.clock, consumer.active)))),
          ])
        })
    },
  ]
}

extension CommandError {
  func followed(by text: String, _ bytes: [UInt8]) -> CommandError {
    followed(by: Array(text.utf8) + bytes.prefix { $0 != 0 })
  }
}

extension CommandCall {
  static let needsKey = CommandError(
    "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use "
      + "the MKSTREAM option to create an empty stream automatically.")

  /// A group that must exist.
  func group(_ key: Int, _ name: Int) throws(CommandError) -> CollectionValue.Group {
    guard let stream = try collection(key, .stream) else { throw Self.needsKey }
    guard let group = stream.group(Array(self[name])) else {
      throw CommandError("NOGROUP No such consumer group '", bytes: Array(self[name]))
        .followed(by: "' for key name '", self.name(key)).followed(by: "'", [])
    }
    return group
  }

  func missing(_ key: Int, _ group: Int) -> CommandError {
    CommandError("NOGROUP No such key '", bytes: name(key))
      .followed(by: "' or consumer group '", Array(self[group])).followed(by: "'", [])
  }

  /// The options behind the ID.
  fileprivate func groupOptions(
    allowsCreation: Bool
  ) throws(CommandError) -> (creates: Bool, read: UInt64?) {
    var (creates, read) = (false, UInt64?.none)
    var place = 5
    while place < count {
      switch option(place) {
      case "mkstream" where allowsCreation: creates = true
      case "entriesread" where place + 1 < count:
        let number = try integer(place + 1)
        guard number >= -1 else {
          throw CommandError("ERR value for ENTRIESREAD must be positive or -1")
        }
        read = number < 0 ? nil : UInt64(number)
        place += 1
      default:
        throw CommandError(
          "ERR unknown subcommand or wrong number of arguments for '", bytes: Array(self[1])
        )
        .followed(by: "'. Try XGROUP HELP.", [])
      }
      place += 1
    }
    return (creates, read)
  }

  fileprivate mutating func createGroup() throws(CommandError) -> RESPReply {
    let options = try groupOptions(allowsCreation: true)
    let stream = try collection(2, .stream)
    guard stream != nil || options.creates else { throw Self.needsKey }
    let isLast = self[4].elementsEqual([UInt8(ascii: "$")])
    let id = isLast ? stream?.stream.last ?? .zero : try streamID(4)
    let name = Array(self[3])
    guard stream?.group(name) == nil else {
      throw CommandError("BUSYGROUP Consumer Group name already exists")
    }
    return try set(
      CollectionValue.Group(name: name, last: id, read: options.read), "xgroup-create")
  }

  fileprivate mutating func set(
    _ group: CollectionValue.Group, _ event: String
  ) throws(CommandError) -> RESPReply {
    try change(2, .stream) { $0.set(group) }
    note(.stream, event, 2)
    return .ok
  }

  fileprivate mutating func removeGroup(
    _ group: CollectionValue.Group
  ) throws(CommandError) -> RESPReply {
    try change(2, .stream) { $0.removeGroup(group) }
    note(.stream, "xgroup-destroy", 2)
    return .integer(1)
  }

  fileprivate mutating func createConsumer(
    of group: CollectionValue.Group
  ) throws(CommandError) -> RESPReply {
    let (name, now) = (Array(self[4]), clock)
    guard try collection(2, .stream)?.consumer(name, of: group) == nil else { return .integer(0) }
    try change(2, .stream) { $0.see(name, of: group, at: now) }
    note(.stream, "xgroup-createconsumer", 2)
    return .integer(1)
  }

  fileprivate mutating func deleteConsumer(
    of group: CollectionValue.Group
  ) throws(CommandError) -> RESPReply {
    let name = Array(self[4])
    guard try collection(2, .stream)?.consumer(name, of: group) != nil else { return .integer(0) }
    let pending = try change(2, .stream) { stream in
      var ids: [StreamID] = []
      stream.forEachDelivery(to: name, of: group) { delivery in
        ids.append(delivery.id)
        return true
      }
      for id in ids { _ = stream.removeDelivery(id, of: group) }
      stream.remove(group.prefix + name, .consumers)
      return ids.count
    }
    note(.stream, "xgroup-delconsumer", 2)
    return .integer(Int64(pending))
  }

  fileprivate mutating func listPending() throws(CommandError) -> RESPReply {
    guard count == 3 || 6...9 ~= count else { throw .syntax }
    var (idle, first) = (Int64(0), 3)
    var range = (lowerBound: StreamID.zero, upperBound: StreamID.most)
    var most = Int64(0)
    if count > 3 {
      if option(3) == "idle" {
        idle = try integer(4)
        guard count >= 8 else { throw .syntax }
        first = 5
      }
      most = max(0, try integer(first + 2))
      range = try idRange(first, first + 1)
    }
    guard let stream = try collection(1, .stream), let group = stream.group(Array(self[2])) else {
      throw missing(1, 2)
    }
    if count == 3 { return stream.summary(ofPending: group) }
    if most == 0 { return .array([]) }
    var reply = BoundedReply(self)
    let now = Int64(clock)
    func list(_ delivery: CollectionValue.Delivery) -> Bool {
      guard delivery.id <= range.upperBound else { return false }
      let age = now - Int64(delivery.time)
      guard idle == 0 || age >= idle else { return true }
      let row = RESPReply.array([
        delivery.id.reply, .bulk(delivery.consumer), .integer(max(0, age)),
        .integer(Int64(delivery.count)),
      ])
      most -= 1
      return reply.add(row, bytes: ReplyBudget.bytes(of: row) - MachineLimits.replyUpkeepBytes)
        && most > 0
    }
    if first + 3 < count {
      stream.forEachDelivery(to: Array(self[first + 3]), of: group, from: range.lowerBound, list)
    } else {
      stream.forEachDelivery(of: group, from: range.lowerBound, list)
    }
    return finish(reply)
  }

  /// Notes a consumer that a command has created, if it has.
  mutating func noteConsumer(_ name: [UInt8], of group: CollectionValue.Group, _ key: Int) {
    guard events != nil, let stream = try? collection(key, .stream),
      stream.consumer(name, of: group) != nil
    else { return }
    note(.stream, "xgroup-createconsumer", key)
  }

  fileprivate func describeStream() throws(CommandError) -> RESPReply {
    guard let stream = try collection(2, .stream) else { throw .noSuchKey }
    return stream.description(entries: try describedCount())
  }

  /// The COUNT of XINFO STREAM with FULL, where 0 is all; `nil` without FULL.
  func describedCount() throws(CommandError) -> Int? {
    guard count > 3 else { return nil }
    guard option(3) == "full", count == 4 || count == 6 && option(4) == "count" else {
      throw CommandError(
        "ERR unknown subcommand or wrong number of arguments for '", bytes: Array(self[1])
      )
      .followed(by: "'. Try XINFO HELP.", [])
    }
    return count == 6 ? Int(max(0, try integer(5))) : 10
  }
}
