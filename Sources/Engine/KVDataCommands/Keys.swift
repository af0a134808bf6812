import KVKeyspace
import KVRESP
import KVRedisCommands

extension CommandFunction {
  /// Commands on keys with any kind of value.
  static let keyspace = [
    CommandFunction("del", "unlink") { call in
      .integer(Int64(call.keys.count { call.remove($0) }))
    },
    // A key that is named twice counts twice.
    CommandFunction("exists", "touch") { call in
      .integer(Int64(call.keys.count { call.exists($0) }))
    },
    CommandFunction("type") { call in .simple(call.read(1) { $0.marks.kind.name } ?? "none") },
    CommandFunction("rename", "renamenx") { call in
      let onlyIfNew = call.description.name == "renamenx"
      guard call.exists(1) else { throw CommandError.noSuchKey }
      let isSame = call[1].elementsEqual(call[2])
      if isSame || onlyIfNew && call.exists(2) { return onlyIfNew ? .integer(0) : .ok }
      call.rename(1, to: 2)
      return onlyIfNew ? .integer(1) : .ok
    },
    CommandFunction("copy") { call in
      if call.count == 4, call[3].elementsEqual(CommandDescription.moveOption) {
        return call.moveToDatabase()
      }
      let replaces = try call.copyOptions()
      guard let found = call.content(of: 1), replaces || !call.exists(2) else {
        return .integer(0)
      }
      call.put(2, copy: found)
      return .integer(1)
    },
    CommandFunction("expire", "pexpire", "expireat", "pexpireat") { call in
      try call.expire(ExpireOptions(call))
    },
    CommandFunction("persist") { call in
      guard let deadline = call.read(1, { $0.marks.deadline }), deadline != 0 else {
        return .integer(0)
      }
      call.expire(1, at: 0)
      return .integer(1)
    },
    CommandFunction("ttl", "pttl", "expiretime", "pexpiretime") { call in
      guard let deadline = call.read(1, { $0.marks.deadline }) else { return .integer(-2) }
      guard deadline != 0 else { return .integer(-1) }
      let name = call.description.name
      let time = name.hasSuffix("time") ? deadline : deadline - min(deadline, call.clock)
      // Redis rounds to the nearest second.
      return .integer(Int64(clamping: name.hasPrefix("p") ? time : (time + 500) / 1000))
    },
    // Nothing is recorded about the use of keys, so some answers are what Redis reports for a value
    // that was just written.
    CommandFunction("object|encoding") { call in
      call.read(2) { element in
        if element.marks.kind == .string { return .bulk(encoding(element.value)) }
        return .bulk(
          CollectionValue(element.value, element.marks.kind, RunStore(), rules: .newest).encoding)
      } ?? .null
    },
    CommandFunction("object|freq") { call in
      guard call.exists(2) else { return .null }
      guard call.countingDatabases >> DatabaseNames.split(Array(call[2])).database & 1 == 1 else {
        throw CommandError("ERR this server does not count how often keys are used")
      }
      return .integer(Int64(UseFrequency(call.lastUse(of: 2), now: call.clock).counter))
    },
    CommandFunction("object|idletime") { call in call.exists(2) ? .integer(0) : .null },
    CommandFunction("object|refcount") { call in
      call.read(2) { element in
        // Redis shares the objects of numbers below 10,000, and reports that.
        let isShared =
          element.marks.kind == .string
          && strictInteger(element.value).map { 0..<10_000 ~= $0 } ?? false
        return .integer(isShared ? Int64(Int32.max) : 1)
      } ?? .null
    },
    CommandFunction("memory|usage") { call in
      try call.checkSamples()
      let keys = call.keyspace(2)
      let bytes = call.read(2) { element in
        element.key.count + element.value.count + upkeepBytes
          + (element.collectionNumber.map(keys.runs.bytes) ?? 0)
      }
      return bytes.map { .integer(Int64($0)) } ?? .null
    },
  ]

  /// The encoding that Redis uses for a new string with these bytes.
  private static func encoding(_ bytes: UnsafeRawBufferPointer) -> String {
    if strictInteger(bytes) != nil { return "int" }
    return bytes.count <= embeddedBytesMax ? "embstr" : "raw"
  }

  private static let embeddedBytesMax = 44
  /// The approximate size of an entry besides its bytes.
  private static let upkeepBytes = 64
}

extension CommandCall {
  /// Everything about a key, for another one; `nil`: it does not exist.
  func content(of key: Int) -> KeyContent? { keyspace(key).content(of: self[key], now: now) }

  /// MOVE.
  fileprivate mutating func moveToDatabase() -> RESPReply {
    guard exists(1), !exists(2) else { return .integer(0) }
    rename(1, to: 2)
    return .integer(1)
  }

  /// Returns whether COPY replaces a key.
  fileprivate func copyOptions() throws(CommandError) -> Bool {
    var replaces = false
    var index = 3
    while index < count {
      switch option(index) {
      case "replace": replaces = true
      // The name of the second key says in which database it is.
      case "db" where index + 1 < count:
        index += 1
        _ = try DatabaseNames.number(Array(self[index]))
      default: throw .syntax
      }
      index += 1
    }
    if self[1].elementsEqual(self[2]) {
      throw CommandError("ERR source and destination objects are the same")
    }
    return replaces
  }

  /// Checks SAMPLES n, which only has a meaning for collections, and ignores it.
  fileprivate func checkSamples() throws(CommandError) {
    var index = 3
    while index < count {
      guard option(index) == "samples", index + 1 < count, try integer(index + 1) >= 0 else {
        throw .syntax
      }
      index += 2
    }
  }

  fileprivate mutating func expire(_ options: ExpireOptions) throws(CommandError) -> RESPReply {
    let deadline = try options.deadline(now: clock, command: description.name)
    guard let old = read(1, { $0.marks.deadline }), options.allow(deadline, after: old) else {
      return .integer(0)
    }
    if deadline <= Int64(clamping: now) { remove(1) } else { expire(1, at: UInt64(deadline)) }
    return .integer(1)
  }
}
