import KVBasics
import KVJSON
import KVShardMap

// What controllers and groups tell each other about moving shards. Everything is in fields that
// older programs ignore.

extension FrameWriter {
  /// Writes the requests of groups that concern moving shards.
  mutating func moving(_ request: Request) {
    let id = request.id
    switch request.body {
    case .report(let number, let report):
      open("query")
      wide("id", id)
      if let number { wide("number", number.rawValue) }
      object("report") { $0.report(report) }
    case .shardData(let shard, let left, let cursor):
      open("shardData")
      wide("id", id)
      number("shard", shard.rawValue)
      wide("left", left.rawValue)
      content("cursor", cursor)
    case .copyShard(let shard, let cursor, let wantedBytes):
      open("copyShard")
      wide("id", id)
      number("shard", shard.rawValue)
      content("cursor", cursor)
      if wantedBytes > 0 { number("wantedBytes", wantedBytes) }
    case .deleteShard(let shard, let left):
      open("deleteShard")
      wide("id", id)
      number("shard", shard.rawValue)
      wide("left", left.rawValue)
    default: break
    }
  }

  mutating func goal(_ goal: PlacementGoal) {
    array("targets", goal.targets.sorted { $0.key < $1.key }) { writer, entry in
      writer.object { writer in
        writer.number("shard", entry.key.rawValue)
        writer.number("to", entry.value.rawValue)
      }
    }
    array("leaving", goal.leaving) { $0.number($1.rawValue) }
    if goal.balancesLoad { flag("balancesLoad", true) }
    if goal.moveRate > 0 { wide("moveRate", goal.moveRate) }
    eviction(goal.datedEviction)
  }

  private mutating func eviction(_ dated: DatedPolicies) {
    if dated.changedAt > 0 { wide("evictionChangedAt", dated.changedAt) }
    if !dated.policies.isEmpty {
      array("eviction", dated.policies.sorted { $0.key < $1.key }) { writer, entry in
        writer.object { writer in
          // Released programs cannot read a configuration with a policy that they do not know.
          writer.eviction(entry.key, entry.value.substitute)
          if entry.value != entry.value.substitute { writer.text("exactPolicy", entry.value.name) }
        }
      }
    }
  }

  mutating func report(_ report: GroupReport) {
    number("group", report.group.rawValue)
    identity("identity", report.identity)
    number("level", report.level.rawValue)
    array("ready", report.ready) { writer, ready in
      writer.object { writer in
        writer.number("shard", ready.shard.rawValue)
        writer.wide("since", ready.since.rawValue)
      }
    }
    array("finished", report.finished) { writer, move in
      writer.object { $0.finishedMove(move) }
    }
    if let loads = report.loads { self.loads(loads) }
    if let known = report.known { wide("known", known) }
    if let follows = report.follows { wide("follows", follows.rawValue) }
    if let dated = report.eviction { eviction(dated) }
    if let health = report.health { object("health") { $0.health(health) } }
    if report.isRecovering { flag("recovering", true) }
    if let room = report.room { wide("room", room) }
    if report.sizes.isEmpty { return }
    array("sizes", report.sizes.sorted { $0.key < $1.key }) { writer, size in
      writer.object { writer in
        writer.number("shard", size.key.rawValue)
        writer.wide("bytes", size.value)
      }
    }
  }

  mutating func finishedMove(_ move: FinishedMove) {
    number("shard", move.shard.rawValue)
    wide("number", move.number.rawValue)
    wide("duration", move.duration)
    wide("pause", move.pause)
  }

  mutating func loads(_ loads: [ShardLoad]) {
    array("loads", loads) { writer, load in
      writer.object { writer in
        writer.number("shard", load.shard.rawValue)
        writer.wide("reads", load.reads)
        writer.wide("writes", load.writes)
        writer.wide("bytes", load.bytes)
      }
    }
  }
}

extension PlacementGoal {
  init(_ object: JSONObject) throws(JSONError) {
    self.init()
    var list = try object.list("targets")
    while let target = try list.object() {
      targets[try target.shard("shard")] = try target.group("to")
    }
    leaving = try object.groups("leaving")
    balancesLoad = object.has("balancesLoad") ? try object.flag("balancesLoad") : false
    moveRate = object.has("moveRate") ? try object.counter("moveRate") : 0
    datedEviction = try DatedPolicies(object)
  }
}

extension DatedPolicies {
  fileprivate init(_ object: JSONObject) throws(JSONError) {
    self.init()
    if object.has("evictionChangedAt") { changedAt = try object.counter("evictionChangedAt") }
    guard object.has("eviction") else { return }
    var list: JSONList = try object.list("eviction")
    while let entry = try list.object() {
      let (database, policy) = try entry.eviction()
      policies[database] = policy
    }
  }
}

extension GroupReport {
  init(_ object: JSONObject) throws(JSONError) {
    self.init(
      group: try object.group("group"), identity: try object.identity("identity"),
      level: try object.level("level"))
    var list = try object.list("ready")
    while let shard = try list.object() {
      ready.append(
        ReadyShard(shard: try shard.shard("shard"), since: try shard.configNumber("since")))
    }
    list = try object.list("finished")
    while let move = try list.object() { finished.append(try FinishedMove(move)) }
    if object.has("loads") { loads = try [ShardLoad](object.list("loads")) }
    known = object.has("known") ? try object.wide("known") : nil
    follows = object.has("follows") ? try object.configNumber("follows") : nil
    eviction = object.has("evictionChangedAt") ? try DatedPolicies(object) : nil
    health = object.has("health") ? try GroupHealth(object.object("health")) : nil
    isRecovering = object.has("recovering") ? try object.flag("recovering") : false
    room = object.has("room") ? try object.wide("room") : nil
    guard object.has("sizes") else { return }
    list = try object.list("sizes")
    while let size = try list.object() { sizes[try size.shard("shard")] = try size.wide("bytes") }
  }
}

extension FinishedMove {
  init(_ object: JSONObject) throws(JSONError) {
    self.init(
      shard: try object.shard("shard"), number: try object.configNumber("number"),
      duration: try object.counter("duration"), pause: try object.counter("pause"))
  }
}

extension [ShardLoad] {
  init(_ list: consuming JSONList) throws(JSONError) {
    self.init()
    while let load = try list.object() {
      append(
        ShardLoad(
          shard: try load.shard("shard"), reads: try load.counter("reads"),
          writes: try load.counter("writes"), bytes: try load.counter("bytes")))
    }
  }
}
