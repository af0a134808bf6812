import KVBasics
import KVJSON
import KVRaftMessages
import KVShardMap

extension FrameWriter {
  mutating func status(_ status: NodeStatus) {
    identity("cluster", status.cluster)
    number("group", status.group.rawValue)
    identity("replica", status.replica)
    text("role", status.role.rawValue)
    wide("term", status.term.rawValue)
    if let leader = status.leader { identity("leader", leader) }
    wide("firstIndex", status.firstIndex.rawValue)
    wide("lastIndex", status.lastIndex.rawValue)
    wide("commitIndex", status.commitIndex.rawValue)
    wide("appliedIndex", status.appliedIndex.rawValue)
    wide("snapshotIndex", status.snapshotIndex.rawValue)
    wide("journalBytes", status.journalBytes)
    wide("snapshotBytes", status.snapshotBytes)
    wide("configuration", status.configuration.rawValue)
    replicas(status.replicas)
    array("voters", status.voters.sorted()) { $0.identity($1) }
    array("outgoing", status.outgoing.sorted()) { $0.identity($1) }
    array("learners", status.learners.sorted()) { $0.identity($1) }
    wide("membershipIndex", status.membershipIndex.rawValue)
    flag("settled", status.isMembershipSettled)
    array("followers", status.followers) { writer, follower in
      writer.object { writer in
        writer.identity("replica", follower.replica)
        writer.wide("match", follower.match.rawValue)
        writer.wide("silentMilliseconds", follower.silentMilliseconds)
      }
    }
    shards(status)
    array("counters", status.counters) { writer, counter in
      writer.object { writer in
        writer.text("name", counter.name)
        writer.wide("value", counter.value)
      }
    }
    room(status)
    if let clock = status.clock {
      object("clock") { writer in
        writer.wide("group", clock.group)
        writer.wide("machines", clock.machines)
      }
    }
    if let agreement = status.agreement {
      object("agreement") { writer in
        writer.wide("index", agreement.index.rawValue)
        writer.number("agreeing", agreement.agreeing)
        writer.wide("differed", agreement.differed)
        writer.flag("split", agreement.isSplit)
      }
    }
    doubt(status)
    number("level", status.level.rawValue)
    number("knownLevel", status.knownLevel.rawValue)
    if !status.version.isEmpty { text("version", status.version) }
    if !status.commit.isEmpty { text("commit", status.commit) }
    if !status.openPorts.isEmpty { openPorts(status) }
    if !status.notices.isEmpty {
      array("notices", status.notices) { writer, notice in
        writer.object { writer in
          writer.text("kind", notice.kind)
          writer.text("text", notice.text)
        }
      }
    }
    news(status)
    links(status)
    moves(status)
  }

  private mutating func shards(_ status: NodeStatus) {
    array("shards", status.shards) { writer, shard in
      writer.object { writer in
        writer.number("shard", shard.shard.rawValue)
        writer.text("status", shard.status.name)
        writer.flag("owned", shard.isOwned)
        writer.number("keys", shard.keys)
        writer.number("bytes", shard.bytes)
      }
    }
  }

  /// Writes the fields that released versions do not have.
  private mutating func news(_ status: NodeStatus) {
    if let uptime = status.uptimeSeconds { wide("uptimeSeconds", uptime) }
    if status.lastStamp > 0 { wide("lastStamp", status.lastStamp) }
    if let room = status.groupRoom { text("groupRoom", room.rawValue) }
    if status.controllers != NodeStatus.Controllers() {
      object("controllers") { writer in
        writer.array("addresses", status.controllers.addresses) { $0.text($1) }
        if let silence = status.controllers.silentMilliseconds {
          writer.wide("silentMilliseconds", silence)
        }
        if let configuration = status.controllers.configuration {
          writer.object("configuration") { $0.configuration(configuration) }
        }
      }
    }
    if let history = status.history { self.history(history) }
  }

  private mutating func doubt(_ status: NodeStatus) {
    if let doubt = status.doubt { text("doubt", doubt.name) }
    if status.isOfCopy { flag("putBack", true) }
    if let copied = status.copied {
      object("beganFromCopies") { writer in
        writer.wide("upTo", copied.upTo)
        writer.wide("since", copied.since)
      }
    }
    if let recovered = status.recovered {
      object("recovered") { writer in
        writer.wide("at", recovered.at)
        writer.wide("last", recovered.last.rawValue)
        writer.flag("behind", recovered.isBehind)
      }
    }
  }

  private mutating func openPorts(_ status: NodeStatus) {
    array("openPorts", status.openPorts) { writer, port in
      writer.object { writer in
        writer.text("port", port.kind.rawValue)
        writer.text("address", port.address)
        writer.flag("limited", port.isLimited)
      }
    }
  }

  private mutating func room(_ status: NodeStatus) {
    if let disk = status.disk {
      object("disk") { writer in
        writer.wide("free", disk.free)
        writer.wide("total", disk.total)
        if let reserve = disk.reserve { writer.wide("reserve", reserve) }
        writer.text("room", disk.room.rawValue)
        if disk.isFolderLost { writer.flag("folderLost", true) }
      }
    }
    if let memory = status.memory {
      object("memory") { writer in
        writer.wide("used", memory.used)
        writer.wide("limit", memory.limit)
        writer.text("room", memory.room.rawValue)
        guard let uses = memory.uses else { return }
        writer.wide("available", UInt64(clamping: memory.available))
        writer.object("uses") { writer in
          for (name, bytes) in zip(NodeStatus.MemoryUses.names, uses.bytes) {
            writer.wide(name, UInt64(clamping: bytes))
          }
        }
      }
    }
  }
}

extension NodeStatus {
  init(_ object: JSONObject) throws(JSONError) {
    guard let role = Role(rawValue: try object.text("role")) else {
      throw .badField("role", problem: "is unknown")
    }
    self.init(
      cluster: try object.identity("cluster"), group: try object.group("group"),
      replica: try object.identity("replica"), role: role, term: try object.term("term"),
      leader: object.has("leader") ? try object.identity("leader") : nil,
      firstIndex: try object.logIndex("firstIndex"), lastIndex: try object.logIndex("lastIndex"),
      commitIndex: try object.logIndex("commitIndex"),
      appliedIndex: try object.logIndex("appliedIndex"),
      snapshotIndex: try object.logIndex("snapshotIndex"),
      journalBytes: try object.counter("journalBytes"),
      snapshotBytes: try object.counter("snapshotBytes"),
      configuration: try object.configNumber("configuration"),
      replicas: try [ReplicaAddress](object.list("replicas")),
      voters: try object.identities("voters"), outgoing: try object.identities("outgoing"),
      learners: try object.identities("learners"),
      membershipIndex: try object.logIndex("membershipIndex"),
      isMembershipSettled: try object.flag("settled"),
      followers: try Self.followers(object.list("followers")),
      shards: try Self.reports(object.list("shards")),
      counters: try Self.counters(object.list("counters")),
      disk: object.has("disk") ? try Disk(object.object("disk")) : nil,
      memory: object.has("memory") ? try Memory(object.object("memory")) : nil,
      clock: object.has("clock") ? try Clock(object.object("clock")) : nil,
      agreement: object.has("agreement") ? try Agreement(object.object("agreement")) : nil,
      doubt: object.has("doubt") ? try Self.doubt(object.text("doubt")) : nil,
      level: try object.level("level"), knownLevel: try object.level("knownLevel"))
    version = try object.optionalText("version") ?? ""
    commit = try object.optionalText("commit") ?? ""
    if object.has("notices") { notices = try Self.notices(object.list("notices")) }
    isOfCopy = object.has("putBack") ? try object.flag("putBack") : false
    copied = object.has("beganFromCopies") ? try CopiedGroup(object.object("beganFromCopies")) : nil
    if object.has("recovered") { recovered = try Recovered(object.object("recovered")) }
    if object.has("openPorts") { openPorts = try Self.openPorts(object.list("openPorts")) }
    try readMoves(object)
    try readLinks(object)
    if object.has("uptimeSeconds") { uptimeSeconds = try object.wide("uptimeSeconds") }
    if object.has("lastStamp") { lastStamp = try object.counter("lastStamp") }
    // Words that this program does not know are skipped.
    groupRoom = try object.optionalText("groupRoom").flatMap { Room(rawValue: $0) }
    if object.has("controllers") { controllers = try Controllers(object.object("controllers")) }
    if object.has("history") { history = try History(object.object("history")) }
  }

  private static func doubt(_ name: String) throws(JSONError) -> Trust.Cause {
    guard let cause = Trust.Cause.allCases.first(where: { $0.name == name }) else {
      throw .badField("doubt", problem: "is unknown")
    }
    return cause
  }

  /// Reads open ports, and skips kinds that this program does not know.
  private static func openPorts(_ list: consuming JSONList) throws(JSONError) -> [OpenPort] {
    var ports: [OpenPort] = []
    while let port = try list.object() {
      guard let kind = OpenPort.Kind(rawValue: try port.text("port")) else { continue }
      ports.append(
        OpenPort(kind, at: try port.text("address"), isLimited: try port.flag("limited")))
    }
    return ports
  }

  private static func notices(_ list: consuming JSONList) throws(JSONError) -> [Notice] {
    var notices: [Notice] = []
    while let notice = try list.object() {
      notices.append(Notice(try notice.text("kind"), try notice.text("text")))
    }
    return notices
  }

  private static func reports(_ list: consuming JSONList) throws(JSONError) -> [ShardSummary] {
    var reports: [ShardSummary] = []
    while let shard = try list.object() {
      let isOwned = try shard.flag("owned")
      guard let status = ShardStatus(name: try shard.text("status"), isOwned: isOwned) else {
        throw .badField("status", problem: "is unknown")
      }
      reports.append(
        ShardSummary(
          shard: try shard.shard("shard"), status: status, isOwned: isOwned,
          keys: try shard.int("keys"), bytes: try shard.int("bytes")))
    }
    return reports
  }

  private static func followers(_ list: consuming JSONList) throws(JSONError) -> [Follower] {
    var followers: [Follower] = []
    while let follower = try list.object() {
      followers.append(
        Follower(
          replica: try follower.identity("replica"), match: try follower.logIndex("match"),
          silentMilliseconds: try follower.wide("silentMilliseconds")))
    }
    return followers
  }

  private static func counters(_ list: consuming JSONList) throws(JSONError) -> [Counter] {
    var counters: [Counter] = []
    while let counter = try list.object() {
      counters.append(Counter(name: try counter.text("name"), value: try counter.wide("value")))
    }
    return counters
  }
}

extension NodeStatus.Controllers {
  fileprivate init(_ object: JSONObject) throws(JSONError) {
    addresses = try object.texts("addresses")
    if object.has("silentMilliseconds") {
      silentMilliseconds = try object.wide("silentMilliseconds")
    }
    if object.has("configuration") {
      configuration = try Configuration(object.object("configuration"))
    }
  }
}

extension CopiedGroup {
  fileprivate init(_ object: JSONObject) throws(JSONError) {
    self.init(upTo: try object.wide("upTo"), since: try object.wide("since"))
  }
}

extension NodeStatus.Recovered {
  fileprivate init(_ object: JSONObject) throws(JSONError) {
    self.init(
      at: try object.wide("at"), last: try object.logIndex("last"),
      isBehind: try object.flag("behind"))
  }
}

extension NodeStatus.Agreement {
  fileprivate init(_ object: JSONObject) throws(JSONError) {
    self.init(
      index: try object.logIndex("index"), agreeing: try object.int("agreeing"),
      differed: try object.counter("differed"), isSplit: try object.flag("split"))
  }
}

extension NodeStatus.Disk {
  fileprivate init(_ object: JSONObject) throws(JSONError) {
    self.init(
      free: try object.wide("free"), total: try object.wide("total"),
      reserve: object.has("reserve") ? try object.wide("reserve") : nil,
      room: try NodeStatus.Room(of: object),
      isFolderLost: object.has("folderLost") ? try object.flag("folderLost") : false)
  }
}

extension NodeStatus.Memory {
  fileprivate init(_ object: JSONObject) throws(JSONError) {
    self.init(
      used: try object.wide("used"), limit: try object.wide("limit"),
      room: try NodeStatus.Room(of: object))
    guard object.has("uses") else { return }
    let fields = try object.object("uses")
    var bytes: [Int] = []
    for name in NodeStatus.MemoryUses.names { bytes.append(Int(clamping: try fields.wide(name))) }
    (uses, available) = (NodeStatus.MemoryUses(bytes), Int(clamping: try object.wide("available")))
  }
}

extension NodeStatus.Clock {
  fileprivate init(_ object: JSONObject) throws(JSONError) {
    self.init(group: try object.wide("group"), machines: try object.wide("machines"))
  }
}

extension NodeStatus.Room {
  fileprivate init(of object: JSONObject) throws(JSONError) {
    guard let room = NodeStatus.Room(rawValue: try object.text("room")) else {
      throw .badField("room", problem: "is unknown")
    }
    self = room
  }
}
