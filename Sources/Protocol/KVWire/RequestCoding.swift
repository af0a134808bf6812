import KVJSON
import KVSessions
import KVShardMap

extension Request {
  func write(to bytes: inout [UInt8]) {
    var writer = FrameWriter(.request, takingOver: &bytes, reserving: body.sizeHint)
    switch body {
    case .get(let key): writer.read("get", id, key)
    case .getAnywhere(let key): writer.read("getAnywhere", id, key)
    case .staleGet(let key): writer.read("staleGet", id, key)
    case .write(let write, let key, let operation):
      writer.open(operation.type)
      writer.wide("id", id)
      writer.content("key", key)
      switch operation {
      case .put(let value), .append(let value): writer.value("value", value)
      case .delete: break
      case .compareAndSet(let expected, let value):
        if let expected { writer.value("expected", expected) }
        writer.value("value", value)
      }
      writer.writeID(write)
    case .openSession(let shard):
      writer.open("openSession")
      writer.wide("id", id)
      if let shard { writer.number("shard", shard.rawValue) }
    case .query(let number):
      writer.open("query")
      writer.wide("id", id)
      if let number { writer.wide("number", number.rawValue) }
    case .control(let write, let command, let expected):
      writer.open(command.type)
      writer.wide("id", id)
      writer.control(command)
      if let expected { writer.wide("expected", expected.rawValue) }
      writer.writeID(write)
    case .plan(let command):
      writer.open("plan")
      writer.wide("id", id)
      writer.object("command") { writer in
        writer.constant("type", command.type)
        writer.control(command)
      }
    case .register(let group, let record):
      writer.open("register")
      writer.wide("id", id)
      writer.number("group", group.rawValue)
      writer.groupRecord(record)
    case .report, .shardData, .copyShard, .deleteShard: writer.moving(self)
    case .redis(let shard, let work): writer.redis(id, shard, work)
    case .membership(let command):
      writer.open(command.type)
      writer.wide("id", id)
      writer.membership(command)
    case .machines(let document):
      writer.open("machines")
      writer.wide("id", id)
      writer.tail("document", document)
    case .status:
      writer.open("status")
      writer.wide("id", id)
    case .reach(let group, let record):
      writer.open("reach")
      writer.wide("id", id)
      writer.number("group", group.rawValue)
      writer.groupRecord(record)
    }
    writer.finish(into: &bytes)
  }

  init(_ object: JSONObject) throws(JSONError) {
    let body: Body
    switch try object.word("type") {
    case "get": body = .get(key: try object.content("key"))
    case "getAnywhere": body = .getAnywhere(key: try object.content("key"))
    case "staleGet": body = .staleGet(key: try object.content("key"))
    case "put": body = try .write(object, .put(value: object.content("value")))
    case "append": body = try .write(object, .append(value: object.content("value")))
    case "delete": body = try .write(object, .delete)
    case "compareAndSet":
      let expected = object.has("expected") ? try object.content("expected") : nil
      let value = try object.content("value")
      body = try .write(object, .compareAndSet(expected: expected, value: value))
    case "openSession":
      body = .openSession(object.has("shard") ? try object.shard("shard") : nil)
    case "query":
      let number = object.has("number") ? try object.configNumber("number") : nil
      body =
        object.has("report")
        ? .report(number, try GroupReport(object.object("report"))) : .query(number)
    case "plan": body = .plan(try ControlCommand(object.object("command")))
    case "register": body = .register(try object.group("group"), try GroupRecord(object))
    case "shardData":
      body = .shardData(
        try object.shard("shard"), left: try object.configNumber("left"),
        cursor: try object.content("cursor"))
    case "copyShard":
      body = .copyShard(
        try object.shard("shard"), cursor: try object.content("cursor"),
        wantedBytes: object.has("wantedBytes") ? try object.int("wantedBytes") : 0)
    case "deleteShard":
      body = .deleteShard(try object.shard("shard"), left: try object.configNumber("left"))
    case "redis":
      body = .redis(try object.shard("shard"), work: try object.content("work"))
    case "addReplica", "promoteReplica", "removeReplica", "replaceReplica", "transfer",
      "raiseLevel":
      body = .membership(try MembershipCommand(object))
    case "machines": body = .machines(try object.content("document"))
    case "status": body = .status
    case "reach": body = .reach(try object.group("group"), try GroupRecord(object))
    default:
      body = .control(
        try object.writeID(), try ControlCommand(object),
        expected: object.has("expected") ? try object.configNumber("expected") : nil)
    }
    self.init(id: try object.wide("id"), body: body)
  }
}

extension Request.Body {
  fileprivate static func write(_ object: JSONObject, _ operation: WriteOperation)
    throws(JSONError) -> Request.Body
  {
    .write(try object.writeID(), key: try object.content("key"), operation)
  }

  /// The approximate size of the frame, so that its buffer need not grow.
  fileprivate var sizeHint: Int {
    switch self {
    case .get(let key), .getAnywhere(let key), .staleGet(let key): key.count + 88
    case .write(_, let key, .put(let value)), .write(_, let key, .append(let value)):
      key.count + value.count + 200
    case .write(_, let key, .compareAndSet(let expected, let value)):
      key.count + (expected?.count ?? 0) + value.count + 220
    case .redis(_, let work): work.count + 96
    default: 256
    }
  }
}

extension FrameCodec {
  /// Appends the frame of a request `redis` up to its work, which the caller sends behind it. This
  /// saves copying long work.
  package static func encodeHead(
    _ id: UInt64, _ shard: ShardID, work: [UInt8], into bytes: inout [UInt8]
  ) {
    var writer = FrameWriter(.request, takingOver: &bytes, reserving: 128)
    writer.redis(id, shard, work)
    writer.finishHead(into: &bytes)
  }

  /// The fields of a request `redis` whose work is the whole tail; `nil`: it is another request.
  static func decodeHead(_ frame: FrameBytes) throws(JSONError) -> (id: UInt64, shard: ShardID)? {
    let object = try JSONObject(document: frame)
    guard case "redis" = try object.word("type"),
      var place = try? object.object("work").list("tail"), try place.integer() == 0,
      try place.integer() == frame.tail.count, try place.integer() == nil
    else { return nil }
    return (try object.wide("id"), try object.shard("shard"))
  }
}

extension FrameWriter {
  fileprivate mutating func redis(_ id: UInt64, _ shard: ShardID, _ work: [UInt8]) {
    open("redis")
    wide("id", id)
    number("shard", shard.rawValue)
    tail("work", work)
  }

  fileprivate mutating func read(_ type: StaticString, _ id: UInt64, _ key: [UInt8]) {
    open(type)
    wide("id", id)
    content("key", key)
  }
}

extension WriteOperation {
  var type: StaticString {
    switch self {
    case .put: "put"
    case .append: "append"
    case .delete: "delete"
    case .compareAndSet: "compareAndSet"
    }
  }
}
