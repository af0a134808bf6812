import KVKeyspace
import KVRDB
import KVRESP
import KVRedisCommands
import KVShardMap

extension CommandFunction {
  /// Values in the form that Redis gives them outside.
  static let dumps = [
    CommandFunction("dump") { call in
      guard call.exists(1) else { return .null }
      let size = call.read(1) { element in
        element.marks.kind == .string ? element.value.count : CollectionValue.count(element.value)
      }
      // Each element has at least a length.
      guard size ?? 0 <= call.replyBytesMax, let value = try call.portableValue(1) else {
        return call.refuseReply()
      }
      // All its fields have expired.
      if value.isEmpty { return .null }
      let bytes = RDBPayload.bytes(value)
      guard bytes.count <= Limits.payloadBytesMax else {
        throw CommandError("ERR the payload would be longer than \(Limits.payloadBytesMax) bytes")
      }
      var reply = BoundedReply(call)
      reply.add(bytes)
      return call.finish(reply) { $0.first ?? .null }
    },
    CommandFunction("restore") { call in
      let options = try RestoreOptions(call)
      if !options.replaces, call.exists(1) {
        throw CommandError("BUSYKEY Target key name already exists.")
      }
      let life = try call.integer(2)
      if life < 0 { throw CommandError("ERR Invalid TTL value, must be >= 0") }
      let payload = Array(call[3])
      let isNewer: Bool = call.rules.hasNewerRedis
      let newest =
        call.rules.allowsNewerSources
        ? RDBInput.versionMax : isNewer ? RDBInput.levelSixVersionMax : RDBInput.formerVersionMax
      guard
        RDBPayload.isWhole(
          payload, acceptsValkey: call.rules.correctsCommands, versionMax: newest)
      else {
        let version: Int? = isNewer ? RDBPayload.checkedVersion(of: payload) : nil
        let reason =
          version.map { " (\(RDBError.tooNew("it", $0, versionMax: newest).text))" } ?? ""
        throw CommandError("ERR DUMP payload version or checksum are wrong\(reason)")
      }
      let expandable =
        call.rules.allowsLargeValues
        ? RDBPayload.expandedBytesMax : RDBPayload.formerExpandedBytesMax
      guard
        let whole = try? RDBPayload.value(
          payload, expandedBytesMax: expandable, readsNewerTypes: isNewer), !whole.isEmpty
      else { throw CommandError("ERR Bad data format") }
      try call.checkValue(bytes: whole.longest)
      let value: RDBValue = whole.alive(at: call.now)
      let deadline =
        life == 0 ? 0 : options.isAbsolute ? UInt64(life) : call.clock &+ UInt64(life)
      // As in Redis, a time that is too far away is over.
      if value.isEmpty || deadline != 0 && !(call.now + 1...UInt64(Int64.max) ~= deadline) {
        call.remove(1)
        return .ok
      }
      try call.restore(value, deadline: deadline)
      return .ok
    },
  ]
}

private struct RestoreOptions {
  private(set) var replaces = false
  private(set) var isAbsolute = false

  /// How often and when the key was used is checked and ignored.
  init(_ call: CommandCall) throws(CommandError) {
    var (place, hasIdle, hasFrequency) = (4, false, false)
    while place < call.count {
      let hasMore = place + 1 < call.count
      switch call.option(place) {
      case "replace": replaces = true
      case "absttl": isAbsolute = true
      case "idletime" where hasMore && !hasFrequency:
        if try call.integer(place + 1) < 0 {
          throw CommandError("ERR Invalid IDLETIME value, must be >= 0")
        }
        (hasIdle, place) = (true, place + 1)
      case "freq" where hasMore && !hasIdle:
        guard 0...255 ~= (try call.integer(place + 1)) else {
          throw CommandError("ERR Invalid FREQ value, must be >= 0 and <= 255")
        }
        (hasFrequency, place) = (true, place + 1)
      default: throw .syntax
      }
      place += 1
    }
  }
}

extension CommandCall {
  /// A key's value as Redis would store it; `nil`: it does not exist.
  fileprivate func portableValue(_ key: Int) throws(CommandError) -> RDBValue? {
    guard let kind = read(key, { $0.marks.kind }) else { return nil }
    if kind == .string { return try readString(key) { .string(Array($0)) } }
    return try collection(key, kind).map { RDBValue($0) }
  }

  fileprivate mutating func restore(
    _ value: RDBValue, deadline: UInt64
  ) throws(CommandError) {
    if case .string(let text) = value { return try put(1, text, deadline: deadline) }
    let now = now
    let existed = change(1) { $0.remove($1, now: now) }
    try change(1, value.kind, replaces: existed) { $0.fill(with: value) }
    note(.general, "restore", 1)
    if deadline != 0 { change(1) { $0.edit($1, deadline: deadline, now: now) { _ in } } }
  }
}
