import KVGRPC
import KVHTTP
import KVHTTP2
import KVLinks

/// The requests by HTTP/2 that are not gRPC. To the HTTP port each one is a connection of HTTP/1.1
/// with one request, so that all its paths, rules and limits apply.
struct PlainStreams: Sendable {
  private struct Stream: Sendable {
    let call: GRPCCallID
    let isChunked: Bool
    var response = HTTPResponseParser()
    /// What has arrived since the port has paused it; `nil`: it has not.
    var excessBytes: Int?
  }

  /// No socket gets such a number.
  private static let firstNumber: UInt64 = 1 << 62
  /// A paused stream can still use its window. Above so many such bytes of all, it is reset.
  private static let excessBytesMax = 32 << 20

  private var streams: [ConnectionID: Stream] = [:]
  private var connections: [GRPCCallID: ConnectionID] = [:]
  private var lastNumber: UInt64 = firstNumber
  private var excessBytes = 0
  private var effects: [LinkEffect] = []
  /// What the HTTP port must be told next.
  var inputs: [LinkInput] = []
  /// Those among their connections that have come to the port of the whole machine.
  var shared: [ConnectionID] = []

  var isEmpty: Bool { streams.isEmpty && effects.isEmpty }

  /// Takes an event of the port for HTTP/2. Those of calls of gRPC do nothing.
  mutating func take(_ event: GRPCPort.Event, _ port: inout GRPCPort, now: UInt64) {
    switch event {
    case .plain(let call, let request, let from, let arrival, let isEnd):
      var stream = Stream(call: call, isChunked: !isEnd && request["content-length"] == nil)
      guard let head = request.asHTTP1(isChunked: stream.isChunked) else {
        return port.abort(call, HTTP2Error(.violation, "a request is malformed"), now: now)
      }
      stream.response.isForHEAD = request.method.elementsEqual("HEAD".utf8)
      lastNumber += 1
      let connection = ConnectionID(.http, lastNumber)
      (streams[connection], connections[call]) = (stream, connection)
      inputs += [.accepted(connection, from: from), .received(connection, head)]
      if arrival.isAtSharedPort { shared.append(connection) }
    case .content(let call, var bytes, let isEnd):
      guard let connection = connections[call], let stream = streams[connection] else { return }
      if let excess = stream.excessBytes {
        streams[connection]?.excessBytes = excess + bytes.count
        excessBytes += bytes.count
        guard excessBytes <= Self.excessBytesMax else {
          forget(connection)
          return port.abort(
            call, HTTP2Error(.enhanceYourCalm, "requests use too much memory"), now: now)
        }
      }
      if stream.isChunked, !bytes.isEmpty {
        bytes = Array("\(String(bytes.count, radix: 16))\r\n".utf8) + bytes + [0x0D, 0x0A]
      }
      if stream.isChunked, isEnd { bytes += "0\r\n\r\n".utf8 }
      if !bytes.isEmpty { inputs.append(.received(connection, bytes)) }
    case .drained(let call):
      if let connection = connections[call] { inputs.append(.congested(connection, false)) }
    case .canceled(let call): if let connection = connections[call] { forget(connection) }
    case .began, .message, .requestsEnded: break
    }
  }

  private mutating func forget(_ connection: ConnectionID) {
    guard let stream = streams.removeValue(forKey: connection) else { return }
    connections[stream.call] = nil
    excessBytes -= stream.excessBytes ?? 0
    inputs.append(.closed(connection, reason: "its stream has ended"))
  }

  private static func connection(of effect: LinkEffect) -> ConnectionID? {
    switch effect {
    case .send(let id, _), .close(let id), .abort(let id), .pause(let id), .resume(let id):
      id.portKind == .http && id.number > firstNumber ? id : nil
    case .connect, .finish: nil
    }
  }

  /// Takes out what the HTTP port wants done on these connections.
  /// - Returns: whether ``respond(_:now:)`` has work.
  mutating func takeEffects(from links: inout [LinkEffect]) -> Bool {
    guard lastNumber > Self.firstNumber else { return false }
    effects += links.filter { Self.connection(of: $0) != nil }
    links.removeAll { Self.connection(of: $0) != nil }
    return !effects.isEmpty
  }

  mutating func respond(_ port: inout GRPCPort, now: UInt64) {
    for effect in exchange(&effects, with: []) {
      guard let connection = Self.connection(of: effect), let call = streams[connection]?.call
      else { continue }
      switch effect {
      case .pause:
        streams[connection]?.excessBytes = 0
        port.hold(call, true)
      case .resume:
        excessBytes -= streams[connection]?.excessBytes.take() ?? 0
        port.hold(call, false)
      case .send(_, let bytes):
        streams[connection]?.response.append(bytes)
        do { try pass(connection, to: call, &port) } catch { fallthrough }
      default:
        forget(connection)
        port.abort(call, HTTP2Error(.internalError, "a response was broken off"), now: now)
      }
    }
  }

  private mutating func pass(
    _ connection: ConnectionID, to call: GRPCCallID, _ port: inout GRPCPort
  ) throws(HTTPError) {
    while let part = try streams[connection]?.response.next() {
      switch part {
      case .head(let head):
        let fields: [HeaderField] = head.fields.all.map { name, value in
          HeaderField(name: name.map { 0x41...0x5A ~= $0 ? $0 | 0x20 : $0 }, value: Array(value))
        }
        let kept: [HeaderField] = fields.filter {
          !$0.isNamed("connection") && !$0.isNamed("transfer-encoding")
        }
        port.respond(HeaderBlock([HeaderField(":status", "\(head.status)")] + kept), to: call)
      case .body(let bytes):
        if port.send(more: bytes, to: call) { inputs.append(.congested(connection, true)) }
      case .end:
        port.finish(call, .ok)
        forget(connection)
      }
    }
  }
}
