import KVGRPC
import KVHTTP2
import KVLinks
import KVPorts

/// A port in simulated time with one client, whose calls are admitted by default.
struct GRPCStage {
  struct Frame: Equatable {
    var kind: UInt8
    var flags: UInt8 = 0
    var stream = 0
    var payload: [UInt8] = []

    var bytes: [UInt8] {
      var bytes: [UInt8] = []
      bytes.append(bigEndian: payload.count << 16 | Int(kind) << 8 | Int(flags), count: 5)
      bytes.append(bigEndian: stream, count: 4)
      return bytes + payload
    }

    static func request(_ stream: Int, _ more: HeaderField..., type: String = "application/grpc")
      -> Frame
    {
      let fields = [
        HeaderField(":method", "POST"), HeaderField(":scheme", "http"), HeaderField(":path", "/a"),
        HeaderField("content-type", type),
      ]
      return Frame(kind: 1, flags: 4, stream: stream, payload: HeaderBlock(fields + more).bytes)
    }

    static func data(_ stream: Int, _ bytes: [UInt8], isEnd: Bool = false) -> Frame {
      Frame(kind: 0, flags: isEnd ? 1 : 0, stream: stream, payload: bytes)
    }

    static func reset(_ stream: Int, code: Int = 8) -> Frame {
      Frame(kind: 3, stream: stream, payload: number(code))
    }

    static func window(_ stream: Int, _ more: Int) -> Frame {
      Frame(kind: 8, stream: stream, payload: number(more))
    }

    static func setting(_ name: UInt8, _ value: Int) -> Frame {
      Frame(kind: 4, payload: [0, name] + number(value))
    }

    static func number(_ value: Int) -> [UInt8] {
      withUnsafeBytes(of: UInt32(value).bigEndian) { Array($0) }
    }
  }

  static let connection = ConnectionID(.http, 1)

  var port: GRPCPort
  var now: UInt64 = 1
  var isStreaming = false
  var admitsCalls = true
  private(set) var calls: [GRPCCallID] = []
  /// The events after `began`, by their names, and messages as their bytes.
  private(set) var events: [String] = []
  private(set) var isClosed = false
  private var output: ArraySlice<UInt8> = []

  init(_ change: (inout GRPCLimits) -> Void = { _ in }) {
    var limits = GRPCLimits()
    change(&limits)
    var clients = ClientLimits()
    clients.idleMilliseconds = 75_000
    port = GRPCPort(limits, clients: clients)
    port.adopt(
      ClientState(Self.connection, from: "127.0.0.1:1", openedAt: 0), HTTP2Connection.preface,
      now: now)
    _ = send([Frame(kind: 4)])
  }

  /// Runs turns until nothing is left to do, and returns the frames for the client.
  @discardableResult
  mutating func send(_ frames: [Frame] = []) -> [Frame] {
    port.handle(.received(Self.connection, frames.flatMap(\.bytes)), now: now)
    repeat { turn() } while port.hasWork
    var answers: [Frame] = []
    while !output.isEmpty {
      let (count, head) = (output.bigEndian(at: 0, count: 3), Array(output.prefix(9)))
      answers.append(
        Frame(
          kind: head[3], flags: head[4], stream: output.bigEndian(at: 5, count: 4),
          payload: Array(output.dropFirst(9).prefix(count))))
      output = output.dropFirst(9 + count)
    }
    return answers
  }

  mutating func turn() {
    now += 1
    while let event = port.next(now: now) {
      switch event {
      case .began(let call, _, _):
        calls.append(call)
        if admitsCalls { port.admit(call, isStreaming: isStreaming) }
      case .message(_, let bytes): events.append("\(bytes)")
      case .requestsEnded: events.append("ended")
      case .plain: events.append("plain")
      case .content(_, let bytes, _): events.append("\(bytes)")
      case .canceled: events.append("canceled")
      case .drained: events.append("drained")
      }
    }
    port.write(now: now)
    var (links, log): ([LinkEffect], [LogEvent]) = ([], [])
    port.flush(into: &links, &log, now: now)
    for link in links {
      if case .send(_, let bytes) = link { output += bytes }
      if case .close = link { isClosed = true }
    }
  }
}

extension [GRPCStage.Frame] {
  /// Their payloads. Fields of responses are not in Huffman code.
  var text: String { String(decoding: flatMap(\.payload), as: UTF8.self) }
  var dataCount: Int { filter { $0.kind == 0 }.reduce(0) { $0 + $1.payload.count } }
}
