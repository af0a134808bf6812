import KVKeyspace
import KVRESP
import KVRedisCommands

extension CommandFunction {
  static let sets = [
    CommandFunction("sadd") { call in
      let added = try call.addMembersToSet()
      if added > 0 { call.note(.set, "sadd", 1) }
      return .integer(Int64(added))
    },
    CommandFunction("srem") { call in try call.removeElements(.set, "srem") },
    CommandFunction("smove") { call in
      guard let source = try call.collection(1, .set) else { return .integer(0) }
      _ = try call.elementCount(2, .set)
      guard source.contains(call[3]) else { return .integer(0) }
      if call[1].elementsEqual(call[2]) { return .integer(1) }
      return try call.moveMember()
    },
    CommandFunction("sismember") { call in
      .integer(try call.collection(1, .set)?.contains(call[2]) ?? false ? 1 : 0)
    },
    CommandFunction("smismember") { call in
      let set = try call.collection(1, .set)
      return .array((2..<call.count).map { .integer(set?.contains(call[$0]) ?? false ? 1 : 0) })
    },
    CommandFunction("scard") { call in .integer(Int64(try call.elementCount(1, .set))) },
    CommandFunction("smembers") { call in
      let set = try call.collection(1, .set)
      return call.answer(with: set.map { $0.all(.name) }, as: .set)
    },
    CommandFunction("spop") { call in try call.popMembers() },
    CommandFunction("srandmember") { call in try call.randomElements(.set, nil) },
    CommandFunction("sscan") { call in try call.scanElements(.set) },
    CommandFunction("sinter", "sunion", "sdiff") { call in
      let members = try call.combinedMembers(call.keys)
      var reply = LongText(call)
      for member in members { if !reply.add(RunBytes(member)) { break } }
      return reply.finish(&call, as: .set)
    },
    CommandFunction("sinterstore", "sunionstore", "sdiffstore") { call in
      let members = try call.combinedMembers(call.keys.dropFirst())
      return try call.store(members.count, .set, call.description.name) { set in
        set.fill(members: members)
      }
    },
    CommandFunction("sintercard") { call in
      let limit = try call.limitOfCount(from: 2 + (try call.keyCount()))
      let members = try call.combinedMembers(call.keys, max: limit)
      return .integer(Int64(members.count))
    },
  ]
}

extension CommandCall {
  /// Adds the members of SADD. Returns how many are new.
  fileprivate mutating func addMembersToSet() throws(CommandError) -> Int {
    let arguments = arguments
    if arguments.count == 3,
      let isNew = try edit(.set, { CollectionValue.planToInsert(arguments[2], in: $0) })
    {
      return isNew ? 1 : 0
    }
    return try change(1, .set) { set in
      (2..<arguments.count).count { set.insert(arguments[$0]) }
    }
  }

  fileprivate mutating func moveMember() throws(CommandError) -> RESPReply {
    let arguments = arguments
    try change(1, .set) { _ = $0.remove(arguments[3]) }
    noteRemoval(of: 1, "srem")
    let isNew = try change(2, .set) { $0.insert(arguments[3]) }
    if isNew { note(.set, "sadd", 2) }
    return .integer(1)
  }

  fileprivate mutating func popMembers() throws(CommandError) -> RESPReply {
    guard count < 4 else { throw .syntax }
    var wanted: Int64?
    if count == 3 {
      guard let number = strictInteger(self[2]), number >= 0 else {
        throw CommandError("ERR value is out of range, must be positive")
      }
      wanted = number
    }
    let size = try elementCount(1, .set)
    guard size > 0, wanted != 0 else { return wanted == nil ? .null : .set([]) }
    let popped = min(size, Int(wanted ?? 1))
    if isTooMany(popped) { return refuseReply() }
    var random = generator(1)
    let places = random.different(popped, below: size)
    var reply = BoundedReply(self)
    if let found = try collection(1, .set) {
      for place in places {
        guard let member = found.element(place), reply.add(member.name) else { break }
      }
    }
    if reply.isExcessive { return refuseReply() }
    try remove(places)
    noteRemoval(of: popped, "spop")
    return wanted == nil ? reply.parts.first ?? .null : .set(reply.parts)
  }

  private mutating func remove(_ places: [Int]) throws(CommandError) {
    try change(1, .set) { set in
      for place in places.reversed() { set.remove(at: place) }
    }
  }

  /// The members of the sets together, in the way that the command's name says.
  fileprivate func combinedMembers(
    _ keys: some BidirectionalCollection<Int>, max most: Int = .max
  ) throws(CommandError) -> [[UInt8]] {
    var sets: [CollectionValue?] = []
    for key in keys { sets.append(try collection(key, .set)) }
    var members: [[UInt8]] = []
    if description.name.hasPrefix("sunion") {
      var seen: Set<[UInt8]> = []
      for set in sets {
        set?.forEach { member, _ in
          let member = Array(member)
          if seen.insert(member).inserted { members.append(member) }
          return true
        }
      }
      return members
    }
    let isDifference = description.name.hasPrefix("sdiff")
    // Of an intersection the smallest set decides how long it takes.
    if !isDifference {
      guard sets.allSatisfy({ $0 != nil }) else { return [] }
      sets.sort { ($0?.count ?? 0) < ($1?.count ?? 0) }
    }
    let others = sets.dropFirst().compactMap { $0 }
    sets.first??.forEach { member, _ in
      let isWanted = member.withUnsafeBytes { member in
        isDifference
          ? !others.contains { $0.contains(member) } : others.allSatisfy { $0.contains(member) }
      }
      if isWanted { members.append(Array(member)) }
      return members.count < most
    }
    return members
  }

  /// Replaces a key by a new collection. Without elements it is only removed.
  mutating func store(
    _ size: Int, _ kind: ValueKind, _ event: String, at key: Int = 1,
    _ fill: (inout CollectionValue) -> Void
  ) throws(CommandError) -> RESPReply {
    let existed = exists(key)
    if existed {
      let now = now
      _ = change(key) { $0.remove($1, now: now) }
    }
    if size == 0 {
      if existed { note(.general, "del", key) }
      return .integer(0)
    }
    try change(key, kind, replaces: existed) { fill(&$0) }
    note(kind == .set ? .set : kind == .list ? .list : .sortedSet, event, key)
    return .integer(Int64(size))
  }

  /// SINTERCARD and ZINTERCARD: how far to count.
  func limitOfCount(from start: Int) throws(CommandError) -> Int {
    var limit = Int.max
    var place = start
    while place < count {
      guard option(place) == "limit", place + 1 < count else { throw .syntax }
      guard let most = strictInteger(self[place + 1]), most >= 0 else {
        throw CommandError("ERR LIMIT can't be negative")
      }
      limit = most == 0 ? .max : Int(most)
      place += 2
    }
    return limit
  }

  /// The number of keys that the first argument gives.
  fileprivate func keyCount() throws(CommandError) -> Int {
    guard let number = strictInteger(self[1]), number > 0 else {
      throw CommandError("ERR numkeys should be greater than 0")
    }
    guard number <= count - 2 else {
      throw CommandError("ERR Number of keys can't be greater than number of args")
    }
    return Int(number)
  }
}
