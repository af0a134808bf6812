import KVBasics
import KVJSON
import KVRaftMessages
import KVSessions
import KVShardMap

extension JSONObject {
  func group(_ name: StaticString) throws(JSONError) -> GroupID {
    GroupID(UInt32(truncatingIfNeeded: try whole(name, max: UInt64(UInt32.max))))
  }

  func shard(_ name: StaticString) throws(JSONError) -> ShardID {
    ShardID(rawValue: UInt16(truncatingIfNeeded: try whole(name, max: UInt64(UInt16.max))))
  }

  func configNumber(_ name: StaticString) throws(JSONError) -> ConfigNumber {
    ConfigNumber(try counter(name))
  }

  func term(_ name: StaticString) throws(JSONError) -> Term { Term(try counter(name)) }

  func logIndex(_ name: StaticString) throws(JSONError) -> LogIndex {
    LogIndex(try counter(name))
  }

  func entryID(_ index: StaticString, _ term: StaticString) throws(JSONError) -> EntryID {
    EntryID(index: try logIndex(index), term: try self.term(term))
  }

  func session(_ name: StaticString) throws(JSONError) -> SessionID {
    let (issued, nonce) = try pair(name)
    return SessionID(issued: issued, nonce: nonce)
  }

  /// Reads the three fields of a ``WriteID``.
  func writeID() throws(JSONError) -> WriteID {
    WriteID(
      session: try session("session"), sequence: try counter("seq"),
      firstUnanswered: try counter("first"))
  }
}

extension FrameWriter {
  mutating func session(_ session: SessionID) {
    pair("session", session.issued, hexadecimal: session.nonce)
  }

  mutating func writeID(_ id: WriteID) {
    session(id.session)
    wide("seq", id.sequence)
    wide("first", id.firstUnanswered)
  }

  mutating func groupRecord(_ record: GroupRecord) {
    identity("identity", record.identity)
    wide("membershipIndex", record.membershipIndex)
    replicas(record.replicas)
  }

  mutating func replicas(_ replicas: [ReplicaAddress]) {
    array("replicas", replicas) { writer, replica in
      writer.object { writer in
        writer.identity("id", replica.id)
        writer.text("peer", replica.peer)
        if !replica.redis.isEmpty { writer.text("redis", replica.redis) }
        if !replica.http.isEmpty { writer.text("http", replica.http) }
      }
    }
  }

  /// Writes groups in ascending order, so that equal configurations have equal frames.
  mutating func groups(
    _ name: StaticString, _ groups: [GroupID: GroupRecord], _ shares: [GroupID: GroupShare] = [:]
  ) {
    array(name, groups.sorted { $0.key < $1.key }) { writer, entry in
      writer.object { writer in
        writer.number("group", entry.key.rawValue)
        if let share = shares[entry.key] { writer.share(share) }
        writer.groupRecord(entry.value)
      }
    }
  }

  mutating func configuration(_ configuration: Configuration) {
    wide("number", configuration.number.rawValue)
    constant("mapping", configuration.layout.mapping.followsSlots ? "slots" : "firstByte")
    // Released clients skip this field, and still find the keys of database 0.
    if configuration.layout.mapping == .databases { flag("databases", true) }
    array("shards", configuration.shards) { writer, shard in
      writer.object { writer in
        writer.number("owner", shard.owner.rawValue)
        writer.wide("since", shard.since.rawValue)
        if shard.source != .none { writer.number("source", shard.source.rawValue) }
        if shard.left != .zero { writer.wide("left", shard.left.rawValue) }
      }
    }
    text("policy", configuration.policy.name)
    cause(configuration.cause)
    wide("madeAt", configuration.madeAt)
    groups("groups", configuration.groups, configuration.shares)
    groups("departed", configuration.departed)
    if configuration.goal != PlacementGoal() { object("goal") { $0.goal(configuration.goal) } }
    if let move = configuration.move { object("move") { $0.finishedMove(move) } }
    if !configuration.givenUp.isEmpty {
      let groups = configuration.givenUp.sorted { $0.rawValue < $1.rawValue }
      array("givenUp", groups) { writer, group in
        writer.object { $0.identity("identity", group) }
      }
    }
  }
}

extension GroupRecord {
  init(_ object: JSONObject) throws(JSONError) {
    self.init(
      identity: try object.identity("identity"),
      membershipIndex: try object.counter("membershipIndex"),
      replicas: try [ReplicaAddress](object.list("replicas")))
  }

  /// Reads groups by number; `seen` may read more fields of each.
  static func table(
    _ list: consuming JSONList,
    _ seen: (GroupID, JSONObject) throws(JSONError) -> Void = { _, _ throws(JSONError) in }
  ) throws(JSONError) -> [GroupID: GroupRecord] {
    var records: [GroupID: GroupRecord] = [:]
    while let object = try list.object() {
      let group = try object.group("group")
      guard group != .none, records[group] == nil else {
        throw .badField("group", problem: "is 0 or a duplicate")
      }
      records[group] = try GroupRecord(object)
      try seen(group, object)
    }
    return records
  }
}

extension [ReplicaAddress] {
  init(_ list: consuming JSONList) throws(JSONError) {
    self.init()
    while let object = try list.object() {
      append(
        ReplicaAddress(
          id: try object.identity("id"), peer: try object.text("peer"),
          redis: try object.optionalText("redis") ?? "",
          http: try object.optionalText("http") ?? ""))
    }
  }
}

extension Configuration {
  init(_ object: JSONObject) throws(JSONError) {
    let mapping: ShardLayout.Mapping
    switch try object.word("mapping") {
    case "slots":
      let placesDatabases = object.has("databases") ? try object.flag("databases") : false
      mapping = placesDatabases ? .databases : .slots
    case "firstByte": mapping = .firstByte
    case let word: throw .badField("mapping", problem: "is unknown: \"\(word)\"")
    }
    var list = try object.list("shards")
    var shards: [ShardAssignment] = []
    while let shard = try list.object() {
      guard shards.count < ShardLayout.shardCountMax else {
        throw .badField("shards", problem: "has more than \(ShardLayout.shardCountMax) shards")
      }
      shards.append(
        ShardAssignment(
          owner: try shard.group("owner"), since: try shard.configNumber("since"),
          source: shard.has("source") ? try shard.group("source") : .none,
          left: shard.has("left") ? try shard.configNumber("left") : .zero))
    }
    guard let layout = ShardLayout(mapping: mapping, shardCount: shards.count) else {
      throw .badField("shards", problem: "is empty")
    }
    var given: [(GroupID, GroupShare)] = []
    let groups = try GroupRecord.table(object.list("groups")) { (group, object) throws(JSONError) in
      given.append((group, try object.share()))
    }
    self.init(
      number: try object.configNumber("number"), layout: layout, shards: shards, groups: groups,
      departed: try GroupRecord.table(object.list("departed")), policy: try object.policy(),
      cause: try ConfigurationCause(object.object("cause")), madeAt: try object.counter("madeAt"))
    for (group, share) in given { setShare(share, of: group) }
    if object.has("goal") { goal = try PlacementGoal(object.object("goal")) }
    if object.has("move") { move = try FinishedMove(object.object("move")) }
    guard object.has("givenUp") else { return }
    var lost = try object.list("givenUp")
    while let group = try lost.object() { givenUp.insert(try group.identity("identity")) }
  }
}
