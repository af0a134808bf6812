import KVBasics
import KVHTTP
import KVLinks
import KVPorts
import KVRaftMessages
import KVShardMap
import KVWire
import Raft

@testable import KVClerk
@testable import KVHTTPAPI

/// A port in simulated time, whose node and clerk are played by the test.
struct Port {
  var front: HTTPAPI
  var clerk = Clerk(
    settings: ClerkSettings(), controllers: ["a:1"], cluster: nil, portKind: PortKind(rawValue: 4),
    seed: 1)
  var now = Moment(monotonic: 1_000_000_000, wall: 784_111_777_000)
  var replica = ReplicaState(now: Moment(monotonic: 0, wall: 0))
  var status = Port.healthyStatus
  /// Reads that the node was asked for and that are not answered.
  var reads: [Requester] = []
  private(set) var events: [LogEvent] = []
  private(set) var output: [ConnectionID: [UInt8]] = [:]
  private(set) var closed: Set<ConnectionID> = []
  private(set) var paused: Set<ConnectionID> = []
  private var connections: UInt64 = 0

  init(_ change: (inout HTTPSettings) -> Void = { _ in }) {
    var settings = HTTPSettings()
    change(&settings)
    front = HTTPAPI(
      settings, layout: Self.layout,
      pages: HTTPPages(dashboard: Array("<p>".utf8), settings: Array(#"{"settings":[]}"#.utf8)),
      node: (ClusterID(rawValue: 7), ReplicaID(rawValue: 1)), seed: 1)
    replica.isLeader = true
    replica.leader = ReplicaID(rawValue: 1)
    replica.isCaughtUp = true
  }

  static let layout = {
    guard let layout = ShardLayout(mapping: .slots, shardCount: 64) else { fatalError("64 shards") }
    return layout
  }()

  static let healthyStatus = NodeStatus(
    cluster: ClusterID(rawValue: 7), group: GroupID(rawValue: 2), replica: ReplicaID(rawValue: 1),
    role: .leader
  ) { status in
    status.term = Term(3)
    status.leader = ReplicaID(rawValue: 1)
    status.firstIndex = LogIndex(1)
    status.lastIndex = LogIndex(9)
    status.commitIndex = LogIndex(9)
    status.appliedIndex = LogIndex(8)
    status.journalBytes = 10
    status.configuration = ConfigNumber(rawValue: 1)
    status.replicas = [ReplicaAddress(id: ReplicaID(rawValue: 1), peer: "a:7111")]
    status.voters = [ReplicaID(rawValue: 1)]
    status.counters = [NodeStatus.Counter(name: "syncs", value: 4)]
  }

  mutating func connect() -> ConnectionID {
    connections += 1
    let connection = ConnectionID(.http, connections)
    turn([.accepted(connection, from: "127.0.0.1:5000")])
    return connection
  }

  mutating func send(_ text: String, on connection: ConnectionID) {
    turn([.received(connection, Array(text.utf8))])
  }

  /// As a node's turns go, until nothing can be gone on with at once.
  mutating func turn(_ inputs: [LinkInput] = []) {
    oneTurn(inputs)
    while front.wantsTurn { oneTurn([]) }
  }

  mutating func oneTurn(_ inputs: [LinkInput]) {
    replica.now = now
    front.beginTurn(now)
    for input in inputs { front.handle(input) }
    while let order = front.next(replica, &clerk) {
      switch order {
      case .note: break
      case .report(let requester): front.informed(requester, status)
      case .measure(let requester, let format, _):
        front.measured(requester, Array("\(format)".utf8))
      case .read(let requester): reads.append(requester)
      }
    }
    flush()
  }

  mutating func flush() {
    var links: [LinkEffect] = []
    front.flush(into: &links, &events)
    for link in links {
      switch link {
      case .send(let connection, let bytes): output[connection, default: []] += bytes
      case .close(let connection), .abort(let connection): closed.insert(connection)
      case .pause(let connection): paused.insert(connection)
      case .resume(let connection): paused.remove(connection)
      case .connect, .finish: break
      }
    }
  }

  mutating func pass(milliseconds: UInt64) {
    now.monotonic += milliseconds * nanosecondsPerMillisecond
    now.wall += milliseconds
    turn()
  }

  /// What the clerk was asked and has not answered, in order.
  var operations: [ClerkOperation] {
    front.questions.keys.sorted().compactMap {
      if case .user(let operation)? = clerk.operations[$0]?.work { operation } else { nil }
    }
  }

  /// Answers the first question to the clerk.
  mutating func finish(_ outcome: ClerkOutcome) {
    guard let question = front.questions.keys.min() else { return }
    clerk.cancel(question)
    front.answered(question, outcome, &clerk)
    turn()
  }

  /// The responses that have come on a connection since they were taken last.
  mutating func responses(
    on connection: ConnectionID, isForHEAD: Bool = false
  ) -> [Answer] {
    var parser = HTTPResponseParser()
    parser.append(output.removeValue(forKey: connection) ?? [])
    parser.isForHEAD = isForHEAD
    var answers: [Answer] = []
    while let part = try? parser.next() {
      switch part {
      case .head(let head): answers.append(Answer(head: head))
      case .body(let bytes): answers[answers.count - 1].body += bytes
      case .end: parser.isForHEAD = isForHEAD
      }
    }
    return answers
  }

  /// One request on a connection of its own.
  mutating func ask(_ line: String, _ fields: String..., body: String = "") -> Answer {
    let connection = connect()
    let host = fields.contains { $0.hasPrefix("Host:") } ? [] : ["Host: 127.0.0.1:7211"]
    let length = body.isEmpty ? [] : ["Content-Length: \(body.utf8.count)"]
    let head = ["\(line) HTTP/1.1"] + host + fields + length
    send(head.joined(separator: "\r\n") + "\r\n\r\n" + body, on: connection)
    return responses(on: connection, isForHEAD: line.hasPrefix("HEAD")).first ?? Answer()
  }
}

struct Answer {
  /// Status 999: there was none.
  var head = HTTPResponseHead(status: 999)
  var body: [UInt8] = []

  var status: Int { head.status }
  var text: String { String(decoding: body, as: UTF8.self) }
  subscript(name: String) -> String? { head.fields[name] }

  /// Of an error: the word for programs.
  var code: String? {
    text.firstMatch(of: #/^\{"error":\{"code":"(\w+)","message":"[^"]+"\}\}$/#)
      .map { String($0.1) }
  }
}
