import KVBasics
import KVClient
import KVEventLoop
import KVLinks
import KVSessions
import KVShardMap
import KVWire
import Raft

/// A node that answers requests from a closure, in a thread of its own.
final class FakeNode: Sendable {
  typealias Handler = (Request.Body) -> Reply.Body?

  let endpoint: String
  /// The highest feature level that its program knows.
  let level: FeatureLevel
  private let stop: Mailbox<Bool>

  static let cluster = ClusterID(rawValue: 1)
  static let identity = GroupIdentity(rawValue: 2)
  static let replica = ReplicaID(rawValue: 3)

  /// `makeHandler` is called in the thread. A handler that gives `nil` leaves the request without
  /// an answer.
  init(
    group: GroupID, level: FeatureLevel = .newest, _ makeHandler: @escaping @Sendable () -> Handler
  ) {
    self.level = level
    let stop = Mailbox<Bool>()
    let ready = Mailbox<String>()
    self.stop = stop
    startThread {
      let loop = Loop()
      loop.watch(stop.wakeup)
      let port = try? loop.listen(on: "127.0.0.1:0", for: PortKind(rawValue: 1))
      ready.send("127.0.0.1:\(port ?? 0)")
      FakeNodeThread(group: group, level: level, loop: loop, handler: makeHandler()).run(
        until: stop)
    }
    let waiter = Loop()
    waiter.watch(ready.wakeup)
    var inputs: [LinkInput] = []
    waiter.poll(until: nil, into: &inputs)
    endpoint = ready.takeAll().first ?? ""
  }

  deinit { stop.send(true) }
}

private final class FakeNodeThread {
  let group: GroupID
  let level: FeatureLevel
  let loop: Loop
  let handler: FakeNode.Handler
  var decoders: [ConnectionID: FrameDecoder] = [:]

  init(group: GroupID, level: FeatureLevel, loop: Loop, handler: @escaping FakeNode.Handler) {
    self.group = group
    self.level = level
    self.loop = loop
    self.handler = handler
  }

  func run(until stop: Mailbox<Bool>) {
    var inputs: [LinkInput] = []
    while stop.takeAll().isEmpty {
      inputs.removeAll()
      loop.poll(until: nil, into: &inputs)
      for input in inputs {
        switch input {
        case .accepted(let id, _): decoders[id] = FrameDecoder(limits: .conversation)
        case .connected, .finished, .congested, .name, .certified: break
        case .received(let id, let bytes): receive(id, bytes)
        case .closed(let id, _, _): decoders[id] = nil
        }
      }
      loop.flush()
    }
  }

  private func receive(_ id: ConnectionID, _ bytes: [UInt8]) {
    decoders[id]?.append(bytes)
    while let message = try? decoders[id]?.next() {
      switch message {
      case .hello:
        let welcome = Welcome(
          version: 1, cluster: FakeNode.cluster, group: group, identity: FakeNode.identity,
          replica: FakeNode.replica, level: level)
        send(id, .welcome(welcome))
      case .request(let request):
        if let body = handler(request.body) { send(id, .reply(Reply(id: request.id, body: body))) }
      default: break
      }
    }
  }

  private func send(_ id: ConnectionID, _ message: WireMessage) {
    loop.perform([.send(id, FrameCodec.encode(message))])
  }
}

/// One controller and one group of one replica, with the data in memory.
struct FakeCluster {
  let controller: FakeNode
  let group: FakeNode

  /// `swallow` names requests that the group carries out but never answers.
  init(
    level: FeatureLevel = .newest,
    swallow: @escaping @Sendable (Request.Body) -> Bool = { _ in false }
  ) throws {
    self.init(
      FakeNode(group: GroupID(1), level: level) {
        var store = FakeStore(level: level)
        return { body in
          let reply = store.answer(body)
          return swallow(body) ? nil : reply
        }
      })
  }

  init(_ group: FakeNode) {
    let endpoint = group.endpoint
    self.group = group
    controller = FakeNode(group: .none) {
      { body in
        switch body {
        case .query: .configuration(Self.configuration(endpoint), controllers: [])
        case .openSession: .session(SessionID(issued: 1, nonce: 1))
        default: .refused(.invalid("not a request to a controller"))
        }
      }
    }
  }

  /// The default lets many requests end, however busy the machine is.
  func client(timeout: Duration = .seconds(300)) -> KVClient {
    KVClient(endpoints: [controller.endpoint], configuration: .init(requestTimeout: timeout))
  }

  private static func configuration(_ endpoint: String) -> Configuration {
    guard let layout = ShardLayout(mapping: .slots, shardCount: 4) else { fatalError("layout") }
    let record = GroupRecord(
      identity: FakeNode.identity, membershipIndex: 1,
      replicas: [ReplicaAddress(id: FakeNode.replica, peer: endpoint)])
    let shard = ShardAssignment(owner: GroupID(1), since: ConfigNumber(1))
    return Configuration(
      number: ConfigNumber(1), layout: layout, shards: Array(repeating: shard, count: 4),
      groups: [GroupID(1): record], departed: [:])
  }
}

/// The least that answers as a group does. Repeats of a write are answered, not applied.
private struct FakeStore {
  let level: FeatureLevel
  private var values: [[UInt8]: (bytes: [UInt8], version: UInt64, revision: UInt64)] = [:]
  /// The number of all changes.
  private var revision: UInt64 = 0
  private var transactions: [String: TransactAnswer] = [:]
  private var answers: [String: WriteAnswer] = [:]
  private var nextNonce: UInt64 = 0

  init(level: FeatureLevel) { self.level = level }

  mutating func answer(_ body: Request.Body) -> Reply.Body {
    switch body {
    case .get(let key), .getAnywhere(let key):
      return values[key].map {
        .value($0.bytes, version: $0.version, revision: level < .four ? 0 : $0.revision)
      } ?? .noKey
    case .openSession:
      nextNonce += 1
      return .session(SessionID(issued: 1, nonce: nextNonce))
    case .write(let id, let key, let operation):
      let name = "\(id.session) \(id.sequence)"
      let answer = answers[name] ?? write(key, operation)
      answers[name] = answer
      return .written(answer)
    case .redis(_, let work) where level >= .four:
      return (try? execute(work)) ?? .refused(.invalid("these bytes are not a valid request"))
    case .redis: return .refused(.invalid("these bytes are not a valid request"))
    default: return .refused(.invalid("not a request to a group"))
    }
  }

  private mutating func execute(_ work: [UInt8]) throws -> Reply.Body {
    var reader = ByteReader(work, in: 2..<work.count)
    if work.starts(with: ValuesRequest.head) {
      var writer = ByteWriter()
      writer.u8(ResultKind.values)
      writer.foundKeys(try reader.arguments().map(found))
      return .redis(writer.bytes)
    }
    let (id, _) = (try reader.writeID(), try reader.shardID("shard"))
    let name = "\(id.session) \(id.sequence)"
    let request = try reader.transactRequest()
    let answer = transactions[name] ?? transact(request)
    transactions[name] = answer
    return .redis(answer.encoded())
  }

  private func found(_ key: [UInt8]) -> FoundKey {
    let value = values[key]
    return FoundKey(
      key: key, value: value?.bytes, version: value?.version ?? 0, revision: value?.revision ?? 0)
  }

  private mutating func transact(_ request: TransactRequest) -> TransactAnswer {
    let holds = request.conditions.allSatisfy { condition in
      let value = values[condition.key]
      return switch condition.state {
      case .absent: value == nil
      case .revision(let revision): value?.revision == revision
      case .value(let bytes): value?.bytes == bytes
      case .namespaceKey: false
      }
    }
    guard holds else { return .refused(request.conditions.map { found($0.key) }) }
    let before = values
    for command in request.commands {
      switch String(decoding: command[0], as: UTF8.self) {
      case "SET": _ = write(command[1], .put(value: command[2]))
      case "DEL": _ = write(command[1], .delete)
      case "INCRBY":
        let old = values[command[1]].map { Int(String(decoding: $0.bytes, as: UTF8.self)) } ?? 0
        guard let old, let amount = Int(String(decoding: command[2], as: UTF8.self)) else {
          values = before
          return .failed(Array("ERR value is not an integer or out of range".utf8))
        }
        _ = write(command[1], .put(value: Array("\(old + amount)".utf8)))
      default: return .failed(Array("ERR not made here".utf8))
      }
    }
    let first = request.commands.first.flatMap { values[$0[1]] }
    return .applied(request.answersVersion ? first?.version ?? 0 : first?.revision ?? revision)
  }

  private mutating func write(_ key: [UInt8], _ operation: WriteOperation) -> WriteAnswer {
    let old = values[key]
    revision += 1
    let bytes: [UInt8]
    switch operation {
    case .put(let value): bytes = value
    case .append(let value): bytes = (old?.bytes ?? []) + value
    case .delete:
      values[key] = nil
      return old == nil ? .missing : .written(version: 0)
    case .compareAndSet(let expected, let value):
      if old?.bytes != expected { return .compareFailed }
      bytes = value
    }
    let version = (old?.version ?? 0) + 1
    values[key] = (bytes, version, revision)
    return .written(version: version)
  }
}
