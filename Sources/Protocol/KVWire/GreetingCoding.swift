import KVAccess
import KVBasics
import KVJSON
import KVShardMap

extension Hello {
  func write(to bytes: inout [UInt8]) {
    var writer = FrameWriter(.hello, takingOver: &bytes, reserving: 256)
    writer.open("hello")
    writer.number("minVersion", versions.lowerBound)
    writer.number("maxVersion", versions.upperBound)
    if let cluster { writer.identity("cluster", cluster) }
    if let replica {
      writer.object("replica") { writer in
        writer.number("group", replica.group.rawValue)
        writer.identity("identity", replica.identity)
        writer.identity("from", replica.from)
        writer.identity("to", replica.to)
        if replica.incarnation != .unknown {
          writer.identity("incarnation", replica.incarnation)
        }
        if !replica.address.isEmpty { writer.text("address", replica.address) }
        if !replica.redis.isEmpty { writer.text("redis", replica.redis) }
        if !replica.url.isEmpty { writer.text("url", replica.url) }
        if replica.previous != .unknown { writer.identity("previous", replica.previous) }
        if replica.level != .zero { writer.number("level", replica.level.rawValue) }
        if let recoveries = replica.recoveries { writer.wide("recoveries", recoveries) }
      }
    }
    if !programVersion.isEmpty { writer.text("programVersion", programVersion) }
    if level != .zero { writer.number("level", level.rawValue) }
    if takesParts { writer.flag("takesParts", true) }
    if !target.isEmpty { writer.text("target", target) }
    if let credentials {
      if let user = credentials.user { writer.content("user", user) }
      writer.content("password", credentials.password)
      if let next = credentials.nextPassword { writer.content("nextPassword", next) }
    }
    writer.finish(into: &bytes)
  }

  init(_ object: JSONObject) throws(JSONError) {
    let first = try object.int("minVersion", max: Int(UInt16.max))
    let last = try object.int("maxVersion", max: Int(UInt16.max))
    guard first <= last else {
      throw .badField("maxVersion", problem: "is less than \"minVersion\"")
    }
    self.init(
      versions: first...last,
      cluster: object.has("cluster") ? try object.identity("cluster") : nil,
      replica: object.has("replica") ? try ReplicaHello(object.object("replica")) : nil,
      programVersion: try object.optionalText("programVersion") ?? "",
      credentials: object.has("password") ? try Credentials(object) : nil)
    level = try object.level("level")
    takesParts = object.has("takesParts") ? try object.flag("takesParts") : false
    target = try object.optionalText("target") ?? ""
  }
}

extension Credentials {
  fileprivate init(_ object: JSONObject) throws(JSONError) {
    self.init(
      user: object.has("user") ? try object.content("user") : nil,
      password: try object.content("password"))
    nextPassword = object.has("nextPassword") ? try object.content("nextPassword") : nil
  }
}

extension ReplicaHello {
  init(_ object: JSONObject) throws(JSONError) {
    self.init(
      group: try object.group("group"), identity: try object.identity("identity"),
      from: try object.identity("from"), to: try object.identity("to"),
      incarnation: object.has("incarnation") ? try object.identity("incarnation") : .unknown,
      address: try object.optionalText("address") ?? "",
      redis: try object.optionalText("redis") ?? "", url: try object.optionalText("url") ?? "",
      previous: object.has("previous") ? try object.identity("previous") : .unknown,
      level: try object.level("level"),
      recoveries: object.has("recoveries") ? try object.wide("recoveries") : nil)
  }
}

extension Welcome {
  func write(to bytes: inout [UInt8]) {
    var writer = FrameWriter(.welcome, takingOver: &bytes, reserving: 256)
    writer.open("welcome")
    writer.number("version", version)
    writer.identity("cluster", cluster)
    writer.number("group", group.rawValue)
    writer.identity("identity", identity)
    writer.identity("replica", replica)
    if incarnation != .unknown { writer.identity("incarnation", incarnation) }
    if level != .zero { writer.number("level", level.rawValue) }
    if let recoveries { writer.wide("recoveries", recoveries) }
    writer.finish(into: &bytes)
  }

  init(_ object: JSONObject) throws(JSONError) {
    self.init(
      version: try object.int("version", max: Int(UInt16.max)),
      cluster: try object.identity("cluster"), group: try object.group("group"),
      identity: try object.identity("identity"), replica: try object.identity("replica"),
      incarnation: object.has("incarnation") ? try object.identity("incarnation") : .unknown,
      level: try object.level("level"),
      recoveries: object.has("recoveries") ? try object.wide("recoveries") : nil)
  }
}

extension JSONObject {
  /// Zero if the field is missing, because programs without feature levels do not send it.
  func level(_ name: StaticString) throws(JSONError) -> FeatureLevel {
    guard has(name) else { return .zero }
    return FeatureLevel(rawValue: UInt8(try int(name, max: Int(UInt8.max))))
  }
}
