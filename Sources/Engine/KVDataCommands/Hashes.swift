import KVKeyspace
import KVRESP
import KVRedisCommands

extension CommandFunction {
  static let hashes = [
    CommandFunction("hset", "hmset") { call in
      guard call.count % 2 == 0 else { throw CommandError.arity(call.description.name) }
      let added = try call.setFields()
      call.note(.hash, "hset", 1)
      return call.description.name == "hset" ? .integer(Int64(added)) : .ok
    },
    CommandFunction("hsetnx") { call in
      if try call.collection(1, .hash)?.contains(call[2]) ?? false { return .integer(0) }
      let arguments = call.arguments
      try call.change(1, .hash) { _ = $0.set(arguments[2], to: arguments[3]) }
      call.note(.hash, "hset", 1)
      return .integer(1)
    },
    CommandFunction("hget") { call in
      let hash = try call.collection(1, .hash)
      if call.wantsLongAnswer, let hash { return call.answer(inParts: [hash.text(of: call[2])]) }
      return call.answer(withElement: hash?.value(of: call[2]))
    },
    CommandFunction("hmget") { call in
      let hash = try call.collection(1, .hash)
      if call.wantsLongAnswer, let hash {
        let texts = (2..<call.count).map { hash.text(of: call[$0]) }
        return call.answer(inParts: texts, isArray: true)
      }
      var reply = LongText(call)
      for place in 2..<call.count {
        let value = hash?.value(of: call[place])
        guard value.map({ reply.add($0) }) ?? reply.addNull() else { break }
      }
      return reply.finish(&call)
    },
    CommandFunction("hgetall", "hkeys", "hvals") { call in
      let name = call.description.name
      let part: ElementRange.Part =
        name == "hkeys" ? .name : name == "hvals" ? .value : .both
      let hash = try call.collection(1, .hash)
      return call.answer(
        with: hash.map { $0.unexpired.all(part) }, as: part == .both ? .map : .array)
    },
    CommandFunction("hlen") { call in
      let mayExpire: Bool? = call.read(1) {
        CollectionValue.firstDeadline(ofHash: $0.value) < call.now
      }
      guard mayExpire == true, let hash = try call.collection(1, .hash) else {
        return .integer(Int64(try call.elementCount(1, .hash)))
      }
      return .integer(Int64(hash.count - hash.expiredCount))
    },
    CommandFunction("hstrlen") { call in
      .integer(Int64(try call.collection(1, .hash)?.value(of: call[2])?.count ?? 0))
    },
    CommandFunction("hexists") { call in
      .integer(try call.collection(1, .hash)?.contains(call[2]) ?? false ? 1 : 0)
    },
    CommandFunction("hdel") { call in try call.removeElements(.hash, "hdel") },
    CommandFunction("hincrby") { call in
      let amount = try call.integer(3)
      let old = try call.collection(1, .hash)?.value(of: call[2])
      guard let number = old.map({ $0.withUnsafeBytes { strictInteger($0) } }) ?? 0 else {
        throw CommandError("ERR hash value is not an integer")
      }
      let (sum, overflows) = number.addingReportingOverflow(amount)
      guard !overflows else { throw CommandError.overflow }
      try call.setField(Array(String(sum).utf8), "hincrby")
      return .integer(sum)
    },
    CommandFunction("hincrbyfloat") { call in
      guard let amount = LongDouble(Array(call[3])) else { throw CommandError.notAFloat }
      guard !amount.isInfinite else { throw CommandError("ERR value is NaN or Infinity") }
      let old = try call.collection(1, .hash)?.value(of: call[2])
      guard let number = LongDouble(old?.asArray ?? [UInt8(ascii: "0")]) else {
        throw CommandError("ERR hash value is not a float")
      }
      guard let sum = number.adding(amount) else {
        throw CommandError("ERR increment would produce NaN or Infinity")
      }
      try call.setField(sum.decimalText, "hincrbyfloat")
      return .bulk(sum.decimalText)
    },
    CommandFunction("hrandfield") { call in try call.randomElements(.hash, "withvalues") },
    CommandFunction("hscan") { call in try call.scanElements(.hash) },
  ]
}

extension CommandCall {
  /// The number of elements of a collection; 0: the key does not exist.
  func elementCount(_ key: Int, _ kind: ValueKind) throws(CommandError) -> Int {
    let count = read(key) { $0.marks.kind == kind ? CollectionValue.count($0.value) : nil }
    if case .some(nil) = count { throw .wrongType }
    return (count ?? nil) ?? 0
  }

  /// Sets the fields of HSET. Returns how many are new.
  fileprivate mutating func setFields() throws(CommandError) -> Int {
    let arguments = arguments
    if arguments.count == 4 {
      let isNew = try edit(.hash) {
        CollectionValue.planToSet(arguments[2], to: arguments[3], in: $0)
      }
      if let isNew { return isNew ? 1 : 0 }
    }
    let fields = stride(from: 2, to: count, by: 2)
    return try change(1, .hash) { hash in
      fields.count { hash.set(arguments[$0], to: arguments[$0 + 1]) }
    }
  }

  fileprivate mutating func setField(_ value: [UInt8], _ event: String) throws(CommandError) {
    let arguments = arguments
    try change(1, .hash) { hash in
      _ = value.withUnsafeBytes { hash.set(arguments[2], to: $0, keepsDeadline: true) }
    }
    note(.hash, event, 1)
  }

  /// HDEL and SREM.
  mutating func removeElements(
    _ kind: ValueKind, _ event: String
  ) throws(CommandError) -> RESPReply {
    guard try collection(1, kind) != nil else { return .integer(0) }
    let arguments = arguments
    let removed = try change(1, kind) { collection in
      (2..<arguments.count).count { collection.remove(arguments[$0]) }
    }
    noteRemoval(of: removed, event)
    return .integer(Int64(removed))
  }

  /// Notes that elements were removed from the first key, and perhaps the key with them.
  mutating func noteRemoval(of count: Int, _ event: String, _ key: Int = 1) {
    guard events != nil, count > 0 else { return }
    note(CommandCall.kind(ofEvent: event), event, key)
    if !exists(key) { note(.general, "del", key) }
  }

  private static func kind(ofEvent name: String) -> KeyEvent.Kind {
    switch name.first {
    case "h": .hash
    case "s": .set
    case "z": .sortedSet
    default: .list
    }
  }
}
