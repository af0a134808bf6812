import KVKeyspace
import KVRESP
import KVRedisCommands
import KVShardMap

extension CommandFunction {
  static let strings = [
    CommandFunction("get") { call in try call.answer(withValueOf: 1) },
    CommandFunction("set") { call in
      guard call.count == 3 else { return try call.set(SetOptions(call)) }
      try call.put(1, call[2])
      return .ok
    },
    CommandFunction("setnx") { call in
      if call.exists(1) { return .integer(0) }
      try call.put(1, call[2])
      return .integer(1)
    },
    CommandFunction("setex", "psetex") { call in
      let unit = call.description.name == "setex" ? "ex" : "px"
      let expiry = ExpiryArgument(option: unit, call[2])
      guard expiry?.amount != nil else { throw CommandError.notAnInteger }
      return try call.set(SetOptions(value: 3, expiry: expiry))
    },
    CommandFunction("getset") { call in
      let old = try call.bulk(1)
      try call.put(1, call[2])
      return old
    },
    CommandFunction("getdel") { call in
      let old = try call.bulk(1)
      call.remove(1)
      return old
    },
    CommandFunction("getex") { call in try call.getAndExpire() },
    CommandFunction("mget") { call in call.answer(withValuesOf: call.keys) },
    CommandFunction("mset") { call in
      try call.setAll()
      return .ok
    },
    CommandFunction("msetnx") { call in
      guard call.count % 2 == 1 else { throw CommandError.arity(call.description.name) }
      if call.keys.contains(where: { call.exists($0) }) { return .integer(0) }
      try call.setAll()
      return .integer(1)
    },
    CommandFunction("msetex") { call in try call.setAllWithOptions() },
    CommandFunction("append") { call in
      let count = try call.length(1) + call[2].count
      try call.checkValue(bytes: count)
      call.append(1, call[2])
      return .integer(Int64(count))
    },
    CommandFunction("strlen") { call in .integer(Int64(try call.length(1))) },
    CommandFunction("getrange", "substr") { call in
      let (start, end) = (try call.integer(2), try call.integer(3))
      let count = try call.length(1)
      guard !(start < 0 && end < 0 && start > end), let part = clamped(start, end, Int64(count))
      else { return .bulk([]) }
      let range = Int(part.lowerBound)..<Int(part.upperBound) + 1
      if call.wantsLongAnswer { return call.answer(inParts: [call.text(of: 1, range)]) }
      if range.count > call.replyBytesMax { return call.refuseReply() }
      return .bulk(try call.readString(1) { Array($0[range]) } ?? [])
    },
    CommandFunction("setrange") { call in
      let offset = try call.integer(2)
      guard offset >= 0 else { throw CommandError("ERR offset is out of range") }
      let (count, part) = (try call.length(1), call[3])
      if part.isEmpty { return .integer(Int64(count)) }
      let (end, overflows) = offset.addingReportingOverflow(Int64(part.count))
      try call.checkValue(bytes: overflows ? .max : end)
      call.edit(1, countMin: Int(end)) { value in
        UnsafeMutableRawBufferPointer(rebasing: value[Int(offset)..<Int(end)]).copyMemory(
          from: part)
      }
      return .integer(max(end, Int64(count)))
    },
    CommandFunction("incr") { call in try call.increment(by: 1) },
    CommandFunction("decr") { call in try call.increment(by: -1) },
    CommandFunction("incrby") { call in try call.increment(by: call.integer(2)) },
    CommandFunction("decrby") { call in
      let amount = try call.integer(2)
      guard amount != .min else { throw CommandError("ERR decrement would overflow") }
      return try call.increment(by: -amount)
    },
    CommandFunction("incrbyfloat") { call in
      // Redis reads the amount after the value.
      let old = try call.readString(1) { LongDouble(Array($0)) } ?? LongDouble([UInt8(ascii: "0")])
      guard let old, let amount = LongDouble(Array(call[2])) else { throw CommandError.notAFloat }
      guard let sum = old.adding(amount) else {
        throw CommandError("ERR increment would produce NaN or Infinity")
      }
      let text = sum.decimalText
      try call.put(1, text, deadline: nil)
      return .bulk(text)
    },
    CommandFunction("lcs") { call in
      let values = try [1, 2].map { key throws(CommandError) in
        guard call.read(key, { $0.marks.kind == .string }) ?? true else {
          throw CommandError("ERR The specified keys must contain string values")
        }
        return try call.readString(key) { Array($0) } ?? []
      }
      return LongestCommon(values[0], values[1]).reply(try LongestCommon.Options(call))
    },
  ]
}

/// Both ends within `0..<count`, where negative ones count from the end; `nil` if nothing is left.
func clamped(_ start: Int64, _ end: Int64, _ count: Int64) -> ClosedRange<Int64>? {
  let first = max(0, start < 0 ? start + count : start)
  let last = min(max(0, end < 0 ? end + count : end), count - 1)
  return count > 0 && first <= last ? first...last : nil
}

/// The positions between both ends within `0..<count`, where negative ones count from the end.
/// Unlike ``clamped(_:_:_:)``, an end before the beginning leaves nothing.
func positions(_ start: Int64, _ end: Int64, _ count: Int) -> Range<Int> {
  let count = Int64(count)
  let first = max(0, start < 0 ? start + count : start)
  let last = min(end < 0 ? end + count : end, count - 1)
  return first <= last ? Int(first)..<Int(last) + 1 : 0..<0
}

/// The options of SET.
struct SetOptions {
  /// The position of the value.
  var value = 2
  var expiry: ExpiryArgument?
  var keepsDeadline = false
  var onlyIfNew = false
  var onlyIfThere = false
  var returnsOld = false
  var condition: ValueCondition?

  init(value: Int, expiry: ExpiryArgument?) {
    self.value = value
    self.expiry = expiry
  }

  /// - Parameter first: for MSETEX, which has fewer options, the position of the first.
  init(_ call: CommandCall, ofSeveralFrom first: Int? = nil) throws(CommandError) {
    var expiryName: String?
    var index = first ?? 3
    while index < call.count {
      let name = call.option(index)
      index += 1
      switch name {
      case "nx" where !onlyIfThere && condition == nil: onlyIfNew = true
      case "xx" where !onlyIfNew && condition == nil: onlyIfThere = true
      case "get" where first == nil: returnsOld = true
      case "ifeq", "ifne", "ifdeq", "ifdne":
        guard name == "ifeq" ? call.rules.hasNewerRedis : call.rules.hasConditionalDeletes,
          first == nil, !onlyIfNew, !onlyIfThere, condition?.name ?? name == name,
          index < call.count
        else { throw .syntax }
        (condition, index) = (ValueCondition(name, at: index), index + 1)
      case "keepttl" where expiryName == nil: keepsDeadline = true
      case "ex", "px", "exat", "pxat":
        guard !keepsDeadline, expiryName == nil || expiryName == name, index < call.count else {
          throw .syntax
        }
        expiryName = name
        expiry = ExpiryArgument(option: name, call[index])
        index += 1
      default: throw .syntax
      }
    }
    if let expiry, expiry.amount == nil { throw .notAnInteger }
  }
}

extension CommandCall {
  fileprivate mutating func set(_ options: SetOptions) throws(CommandError) -> RESPReply {
    let deadline = try options.expiry?.deadline(now: clock, command: description.name)
    let old = options.returnsOld ? try bulk(1) : nil
    if options.onlyIfNew || options.onlyIfThere, exists(1) == options.onlyIfNew {
      return old ?? .null
    }
    if try options.condition?.holds(self) == false { return old ?? .null }
    try set(1, to: options.value, deadline: options.keepsDeadline ? nil : deadline ?? 0)
    return old ?? .ok
  }

  /// - Parameter deadline: 0: none; `nil`: unchanged.
  private mutating func set(_ key: Int, to value: Int, deadline: UInt64?) throws(CommandError) {
    if let deadline, deadline != 0, deadline < now {
      remove(key)
    } else {
      try put(key, self[value], deadline: deadline)
    }
  }

  /// MSETEX.
  fileprivate mutating func setAllWithOptions() throws(CommandError) -> RESPReply {
    guard let number = strictInteger(self[1]), 1...Int64(Int32.max) ~= number else {
      throw CommandError("ERR invalid numkeys value")
    }
    guard keys.count == number else { throw CommandError("ERR wrong number of key-value pairs") }
    let options: SetOptions = try SetOptions(self, ofSeveralFrom: 2 + 2 * keys.count)
    let deadline: UInt64? = try options.expiry?.deadline(now: clock, command: description.name)
    if options.onlyIfNew || options.onlyIfThere,
      keys.contains(where: { exists($0) == options.onlyIfNew })
    {
      return .integer(0)
    }
    for key in keys { try checkValue(bytes: self[key + 1].count) }
    for key in keys {
      try set(key, to: key + 1, deadline: options.keepsDeadline ? nil : deadline ?? 0)
    }
    return .integer(1)
  }

  /// MSET: sets all keys or none.
  fileprivate mutating func setAll() throws(CommandError) {
    guard count % 2 == 1 else { throw .arity(description.name) }
    for key in keys { try checkValue(bytes: self[key + 1].count) }
    for key in keys { try put(key, self[key + 1]) }
  }

  fileprivate mutating func increment(by amount: Int64) throws(CommandError) -> RESPReply {
    guard let old = try readString(1, strictInteger) ?? 0 else { throw .notAnInteger }
    let (sum, overflows) = old.addingReportingOverflow(amount)
    guard !overflows else { throw .overflow }
    try put(1, Array(String(sum).utf8), deadline: nil)
    return .integer(sum)
  }

  fileprivate mutating func getAndExpire() throws(CommandError) -> RESPReply {
    var expiry: ExpiryArgument?
    var persists = false
    var expiryName: String?
    var index = 2
    while index < count {
      let name = option(index)
      index += 1
      switch name {
      case "persist" where expiryName == nil: persists = true
      case "ex", "px", "exat", "pxat":
        guard !persists, expiryName == nil || expiryName == name, index < count else {
          throw .syntax
        }
        expiryName = name
        expiry = ExpiryArgument(option: name, self[index])
        index += 1
      default: throw .syntax
      }
    }
    let old = try bulk(1)
    if old == .null { return old }
    if persists, read(1, { $0.marks.deadline }) != 0 { expire(1, at: 0) }
    if let expiry {
      let deadline = try expiry.deadline(now: clock, command: "getex")
      // Unlike SET, this also deletes a key whose deadline is the present millisecond.
      if expiry.isAbsolute, deadline <= now { remove(1) } else { expire(1, at: deadline) }
    }
    return old
  }
}
