import KVKeyspace
import KVRESP
import KVRedisCommands

/// XCLAIM and XAUTOCLAIM.
extension CommandCall {
  mutating func claim(
    _ claim: EntryClaim, of group: CollectionValue.Group
  ) throws(CommandError) -> RESPReply {
    let (now, name) = (clock, Array(self[3]))
    var group = group
    if claim.last > group.last { group.last = claim.last }
    let found = group
    var room = deliveryRoom
    let isNew = try collection(1, .stream)?.consumer(name, of: group) == nil
    defer { if isNew { noteConsumer(name, of: found, 1) } }
    return try change(1, .stream) { stream in
      stream.set(found)
      if stream.rules.hasNewerRedis { stream.see(name, of: found, at: now) }
      var replies: [RESPReply] = []
      for id in claim.ids where !room.isExceeded {
        var delivery = stream.delivery(id, of: found)
        guard let fields = stream.fields(of: id) else {
          if delivery != nil { _ = stream.removeDelivery(id, of: found) }
          continue
        }
        if let delivery, claim.idle > 0, Int64(now) - Int64(delivery.time) < claim.idle { continue }
        if delivery == nil, claim.isForced {
          delivery = .init(id: id, consumer: name, time: now, count: 1)
        }
        guard var delivery else { continue }
        stream.see(name, of: found, at: now, isServed: true)
        delivery.consumer = name
        delivery.time = claim.time ?? now
        if let count = claim.count {
          delivery.count = count
        } else if !claim.onlyIDs {
          delivery.count += 1
        }
        stream.set(delivery, of: found)
        if claim.onlyIDs {
          replies.append(id.reply)
        } else {
          room.add(id, RunBytes(fields), to: &replies)
        }
      }
      return .array(replies)
    }
  }

  mutating func claimOldest() throws(CommandError) -> RESPReply {
    let claim = try OldestClaim(self)
    guard let group = try collection(1, .stream)?.group(Array(self[2])) else {
      throw missing(1, 2)
    }
    let (now, name) = (clock, Array(self[3]))
    var room = deliveryRoom
    let isNew = try collection(1, .stream)?.consumer(name, of: group) == nil
    defer { if isNew { noteConsumer(name, of: group, 1) } }
    return try change(1, .stream) { stream in
      if stream.rules.hasNewerRedis { stream.see(name, of: group, at: now) }
      var (replies, deleted, looked) = ([RESPReply](), [RESPReply](), 0)
      var next = StreamID.zero
      let before = stream
      before.forEachDelivery(of: group, from: claim.start) { delivery in
        guard replies.count + deleted.count < claim.most, looked < claim.looksMax, !room.isExceeded
        else {
          next = delivery.id
          return false
        }
        looked += 1
        guard let fields = stream.fields(of: delivery.id) else {
          _ = stream.removeDelivery(delivery.id, of: group)
          deleted.append(delivery.id.reply)
          return true
        }
        guard claim.isDue(delivery, now: now) else { return true }
        stream.see(name, of: group, at: now, isServed: true)
        let count = delivery.count + (claim.onlyIDs ? 0 : 1)
        stream.set(.init(id: delivery.id, consumer: name, time: now, count: count), of: group)
        if claim.onlyIDs {
          replies.append(delivery.id.reply)
        } else {
          room.add(delivery.id, RunBytes(fields), to: &replies)
        }
        return true
      }
      return .array([next.reply, .array(replies), .array(deleted)])
    }
  }
}

/// The arguments of XAUTOCLAIM.
struct OldestClaim {
  private let idle: Int64
  let start: StreamID
  private(set) var most: Int64 = 100
  private(set) var onlyIDs = false

  /// How many pending entries it looks at, as in Redis.
  var looksMax: Int64 { most * 10 }

  init(_ call: CommandCall) throws(CommandError) {
    guard let idle = strictInteger(call[4]) else {
      throw CommandError("ERR Invalid min-idle-time argument for XAUTOCLAIM")
    }
    self.idle = idle
    start = try call.idRange(5, 5).lowerBound
    var place = 6
    while place < call.count {
      switch call.option(place) {
      case "count" where place + 1 < call.count:
        guard let number = strictInteger(call[place + 1]), number > 0, number <= Int64.max / 16
        else { throw CommandError("ERR COUNT must be > 0") }
        most = number
        place += 1
      case "justid": onlyIDs = true
      default: throw .syntax
      }
      place += 1
    }
  }

  /// Whether a delivery has been idle for long enough.
  func isDue(_ delivery: CollectionValue.Delivery, now: UInt64) -> Bool {
    idle <= 0 || Int64(now) - Int64(delivery.time) >= idle
  }
}

/// The arguments of XCLAIM.
struct EntryClaim {
  let idle: Int64
  private(set) var ids: [StreamID] = []
  private(set) var time: UInt64?
  private(set) var count: UInt64?
  private(set) var isForced = false
  private(set) var onlyIDs = false
  private(set) var last = StreamID.zero

  init(_ call: CommandCall) throws(CommandError) {
    guard let idle = strictInteger(call[4]) else {
      throw CommandError("ERR Invalid min-idle-time argument for XCLAIM")
    }
    self.idle = idle
    var place = 5
    while place < call.count, let id = try? call.streamID(place) {
      ids.append(id)
      place += 1
    }
    func number(_ name: String) throws(CommandError) -> Int64 {
      guard let number = strictInteger(call[place]) else {
        throw CommandError("ERR Invalid \(name) option argument for XCLAIM")
      }
      return number
    }
    while place < call.count {
      let name = call.option(place)
      let hasMore = place + 1 < call.count
      if hasMore, ["idle", "time", "retrycount", "lastid"].contains(name) { place += 1 }
      switch name {
      case "force": isForced = true
      case "justid": onlyIDs = true
      case "idle" where hasMore: setTime(Int64(call.clock) &- (try number("IDLE")), call.clock)
      case "time" where hasMore: setTime(try number("TIME"), call.clock)
      case "retrycount" where hasMore:
        let given = try number("RETRYCOUNT")
        count = given < 0 ? nil : UInt64(given)
      case "lastid" where hasMore: last = try call.streamID(place)
      default:
        throw CommandError("ERR Unrecognized XCLAIM option '", bytes: Array(call[place]))
          .followed(by: "'", [])
      }
      place += 1
    }
  }

  private mutating func setTime(_ given: Int64, _ now: UInt64) {
    time = given < 0 || given > Int64(now) ? now : UInt64(given)
  }
}
