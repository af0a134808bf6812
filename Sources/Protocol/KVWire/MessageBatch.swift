import KVBasics
import KVJSON
import KVSessions

/// Short reads and writes, or their replies, that share a frame: its document lists theirs. Each
/// means the same as in a frame of its own. Only programs of feature level 7 read such frames.
package struct MessageBatch: Sendable {
  /// The most bytes of document and tail that a reader accepts. All its requests begin in one turn.
  private static let bytesMax = 64 << 10
  /// Messages with more bytes of keys and values gain nothing from sharing a frame.
  private static let contentBytesMax = 8 << 10
  private static let fullBytes = 48 << 10
  private static var beginning: StaticString { "{\"type\":\"batch\",\"messages\":[" }

  /// The header, which is incomplete, and the document so far; empty: there is no message.
  private var frame: [UInt8] = []
  private var tail: [UInt8] = []
  /// A first request, which stays an ordinary frame unless another follows.
  private var single: Request?
  /// The size of the last frame.
  private var usualBytes = 0

  package init() {}

  package var isEmpty: Bool { if case .none = single { frame.isEmpty } else { false } }
  /// Whether ``flush(into:)`` must be called before the next message is added.
  package var isFull: Bool { frame.count + tail.count >= Self.fullBytes }

  /// Adds a request; `false`: it needs a frame of its own.
  package mutating func add(_ request: Request) -> Bool {
    guard let bytes = request.body.templateContentBytes, bytes <= Self.contentBytesMax else {
      return false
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
    append(.request) { request.writeTemplate(to: &$0, tail: &$1) }
  }

  /// Adds a reply; `false`: it needs a frame of its own.
  package mutating func add(_ body: Reply.Body, to id: UInt64) -> Bool {
    guard let bytes = body.templateContentBytes, bytes <= Self.contentBytesMax else { return false }
    append(.reply) { body.writeTemplate(id: id, to: &$0, tail: &$1) }
    return true
  }

  @inline(__always)
  private mutating func append(
    _ kind: FrameHeader.Kind, _ document: (inout OutputSpan<UInt8>, inout [UInt8]) -> Void
  ) {
    let isFirst = frame.isEmpty
    if isFirst {
      frame.reserveCapacity(usualBytes + 2 * RequestTemplate.bytesMax)
      if usualBytes > 1 << 10 { tail.reserveCapacity(usualBytes) }
    }
    frame.append(addingCapacity: 64 + RequestTemplate.bytesMax) { out in
      if isFirst {
        FrameHeader.begin(kind, &out)
        out.append(text: Self.beginning)
      } else {
        out.append(text: ",")
      }
      document(&out, &tail)
    }
  }

  /// Appends the frame to `output`, if there is a message, and begins a new batch.
  package mutating func flush(into output: inout [UInt8]) {
    if let request = single.take() { return request.write(to: &output) }
    guard !frame.isEmpty else { return }
    frame.append(addingCapacity: 2) { $0.append(text: "]}") }
    let jsonEnd = frame.count
    frame += tail
    FrameHeader.complete(&frame, frameAt: 0, jsonEnd: jsonEnd)
    if output.isEmpty { output = frame } else { output += frame }
    (usualBytes, frame, tail) = (frame.count, [], [])
  }

  /// The messages of a batch that looks exactly as this type writes it; `nil`: read the frame field
  /// by field.
  static func readTemplate(_ kind: FrameHeader.Kind, _ frame: FrameBytes) -> [WireMessage]? {
    var text = TemplateReader(frame.bytes, frame.json)
    guard text.skip(beginning), frame.json.count + frame.tail.count <= bytesMax else { return nil }
    var messages: [WireMessage] = []
    messages.reserveCapacity(frame.json.count / 40)
    repeat {
      guard let message = WireMessage(template: &text, kind, frame) else { return nil }
      messages.append(message)
    } while text.skip(",")
    return text.skip("]}") && text.isAtEnd ? messages : nil
  }

  /// The messages of any batch; there is at least one.
  static func read(_ object: JSONObject, _ kind: FrameHeader.Kind, _ frame: FrameBytes)
    throws(JSONError) -> [WireMessage]
  {
    let tooLong = JSONError.badField("messages", problem: "has more than \(bytesMax) bytes")
    guard frame.json.count + frame.tail.count <= bytesMax else { throw tooLong }
    var (list, messages, total) = (try object.list("messages"), [WireMessage](), 0)
    while let document = try list.object() {
      let bytes: Int?
      if kind == .request {
        let request = try Request(document)
        bytes = request.body.templateContentBytes
        messages.append(.request(request))
      } else {
        let reply = try Reply(document)
        bytes = reply.body.templateContentBytes
        messages.append(.reply(reply))
      }
      guard let bytes else {
        throw .badField("messages", problem: "has a message that needs a frame of its own")
      }
      // Many messages could name the same part of the tail.
      total += bytes
      guard total <= bytesMax else { throw tooLong }
    }
    guard !messages.isEmpty else { throw .badField("messages", problem: "is empty") }
    return messages
  }
}
