import KVBasics
import KVJSON
import KVSessions
import KVShardMap

/// Short reads and writes, or their replies, that share a frame. Each means the same as in a frame
/// of its own. Only programs of feature level 7 read such frames.
package struct MessageBatch: Sendable {
  /// The longest tail that a reader accepts, in bytes. All its requests begin in one turn.
  static let tailBytesMax = 64 << 10
  /// Messages with more bytes of keys and values gain nothing from sharing a frame.
  private static let contentBytesMax = 8 << 10
  private static let fullBytes = 48 << 10
  private static let document: StaticString = "{\"type\":\"batch\"}"

  /// The first byte of a message. The numbers never change.
  private enum Tag: UInt8 {
    case get = 1
    case write, value, noKey, written
  }

  /// The frame, whose header is incomplete; empty: there is no message.
  private var frame = ByteWriter()
  /// A first request, which stays an ordinary frame unless another follows.
  private var single: Request?
  /// The size of the last frame.
  private var usualBytes = 0

  package init() {}

  package var isEmpty: Bool { if case .none = single { frame.count == 0 } else { false } }
  /// Whether ``flush(into:)`` must be called before the next message is added.
  package var isFull: Bool { frame.count >= Self.fullBytes }

  /// Adds a request; `false`: it needs a frame of its own.
  package mutating func add(_ request: Request) -> Bool {
    switch request.body {
    case .get(let key) where key.count <= Self.contentBytesMax: break
    case .write(_, let key, let change) where key.count + change.byteCount <= Self.contentBytesMax:
      break
    default: return false
    }
    if isEmpty {
      single = request
    } else {
      if let first = single.take() { write(first) }
      write(request)
    }
    return true
  }

  private mutating func write(_ request: Request) {
    if case .write(let id, let key, let operation) = request.body {
      begin(.request, .write, request.id)
      frame.writeID(id)
      frame.blob(key)
      frame.writeOperation(operation)
    } else if case .get(let key) = request.body {
      begin(.request, .get, request.id)
      frame.blob(key)
    }
  }

  /// Adds a reply; `false`: it needs a frame of its own.
  package mutating func add(_ body: Reply.Body, to id: UInt64) -> Bool {
    switch body {
    case .value(let value, let version, let revision) where value.count <= Self.contentBytesMax:
      begin(.reply, .value, id)
      frame.varint(version)
      frame.varint(revision)
      frame.blob(value)
    case .noKey: begin(.reply, .noKey, id)
    case .written(let answer):
      begin(.reply, .written, id)
      frame.writeAnswer(answer)
    default: return false
    }
    return true
  }

  private mutating func begin(_ kind: FrameHeader.Kind, _ tag: Tag, _ id: UInt64) {
    if frame.count == 0 { beginFrame(kind) }
    frame.append { bytes in
      bytes.append(addingCapacity: 9) {
        $0.append(tag.rawValue)
        $0.append(little: id)
      }
    }
  }

  private mutating func beginFrame(_ kind: FrameHeader.Kind) {
    let capacity = max(256, usualBytes)
    frame.append { bytes in
      bytes.append(addingCapacity: capacity) {
        FrameHeader.begin(kind, &$0)
        $0.append(text: Self.document)
      }
    }
  }

  /// Appends the frame to `output`, if there is a message, and begins a new batch.
  package mutating func flush(into output: inout [UInt8]) {
    if let request = single.take() { return request.write(to: &output) }
    guard frame.count > 0 else { return }
    var bytes: [UInt8] = []
    frame.append { swap(&bytes, &$0) }
    usualBytes = bytes.count
    FrameHeader.complete(
      &bytes, frameAt: 0, jsonEnd: FrameHeader.byteCount + Self.document.utf8CodeUnitCount)
    if output.isEmpty { output = bytes } else { output += bytes }
  }

  /// Whether a frame is a batch. Other documents have an id, so only short ones are parsed.
  static func isBatch(_ kind: FrameHeader.Kind, _ frame: FrameBytes) throws(JSONError) -> Bool {
    guard frame.json.count <= 24, kind == .request || kind == .reply else { return false }
    return "batch" ~= (try JSONObject(document: frame).word("type"))
  }

  /// Reads the next message of a batch.
  static func read(_ kind: FrameHeader.Kind, from tail: inout ByteReader) throws(ByteError)
    -> WireMessage
  {
    let start = tail.offset
    let (tag, id) = (Tag(rawValue: try tail.u8("kind of message")), try tail.u64("id"))
    switch (kind, tag) {
    case (.request, .get): return .request(Request(id: id, body: .get(key: try tail.blob("key"))))
    case (.request, .write):
      let write = try tail.writeID()
      // As in a document, so that the next number exists.
      guard max(write.sequence, write.firstUnanswered, write.session.issued) <= Int64.max else {
        throw .malformed(field: "number of a write", offset: start)
      }
      let body = Request.Body.write(write, key: try tail.blob("key"), try tail.writeOperation())
      return .request(Request(id: id, body: body))
    case (.reply, .value):
      let (version, revision) = (try tail.varint("version"), try tail.varint("revision"))
      let body = Reply.Body.value(try tail.blob("value"), version: version, revision: revision)
      return .reply(Reply(id: id, body: body))
    case (.reply, .noKey): return .reply(Reply(id: id, body: .noKey))
    case (.reply, .written): return .reply(Reply(id: id, body: .written(try tail.writeAnswer())))
    default: throw .malformed(field: "kind of message", offset: start)
    }
  }
}
