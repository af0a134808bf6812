import KVBasics
import KVJSON
import KVSessions

/// Reads and writes of keys, and their replies, have the same fields each time. A template writes
/// and reads them in a fraction of the usual time. Whatever looks different is read field by field.
enum RequestTemplate {
  /// Longer keys and values go into the tail, where nobody has to look for escapes.
  fileprivate static let inlineBytesMax = 64
  /// More than the longest document.
  static let bytesMax = 256 + 3 * inlineBytesMax
}

extension Request.Body {
  /// The bytes of its key and values; `nil`: it has no template.
  var templateContentBytes: Int? {
    switch self {
    case .get(let key): key.count
    case .write(_, let key, let operation): key.count + operation.byteCount
    default: nil
    }
  }
}

extension Reply.Body {
  /// The bytes of its value; `nil`: it has no template.
  var templateContentBytes: Int? {
    switch self {
    case .value(let value, _, _): value.count
    case .noKey, .written: 0
    default: nil
    }
  }

  /// Writes the document of a reply that has a template.
  func writeTemplate(id: UInt64, to out: inout OutputSpan<UInt8>, tail: inout [UInt8]) {
    switch self {
    case .value(let value, let version, let revision):
      out.append("{\"type\":\"value\",\"id\":\"", id)
      out.append("\",\"value\":", value, tail: &tail)
      out.append(",\"version\":\"", version)
      if revision > 0 { out.append("\",\"revision\":\"", revision) }
    case .written(.written(let version)):
      out.append("{\"type\":\"written\",\"id\":\"", id)
      out.append("\",\"version\":\"", version)
    case .written(.missing): out.append("{\"type\":\"missing\",\"id\":\"", id)
    case .written(.compareFailed): out.append("{\"type\":\"compareFailed\",\"id\":\"", id)
    case .noKey: out.append("{\"type\":\"noKey\",\"id\":\"", id)
    default: invariant(false, "a reply without a template")
    }
    out.append(text: "\"}")
  }
}

extension Request {
  /// Writes the document of a request that has a template.
  func writeTemplate(to out: inout OutputSpan<UInt8>, tail: inout [UInt8]) {
    switch body {
    case .get(let key):
      out.append("{\"type\":\"get\",\"id\":\"", id)
      out.append("\",\"key\":", key, tail: &tail)
      out.append(text: "}")
    case .write(let write, let key, let operation):
      out.append(text: "{\"type\":\"")
      out.append(text: operation.type)
      out.append("\",\"id\":\"", id)
      out.append("\",\"key\":", key, tail: &tail)
      switch operation {
      case .put(let value), .append(let value): out.append(",\"value\":", value, tail: &tail)
      case .delete: break
      case .compareAndSet(let expected, let value):
        if let expected { out.append(",\"expected\":", expected, tail: &tail) }
        out.append(",\"value\":", value, tail: &tail)
      }
      out.append(",\"session\":\"", write.session.issued)
      out.append(text: "-")
      out.append(hexadecimal: write.session.nonce)
      out.append("\",\"seq\":\"", write.sequence)
      out.append("\",\"first\":\"", write.firstUnanswered)
      out.append(text: "\"}")
    default: invariant(false, "a request without a template")
    }
  }
}

extension OutputSpan where Element == UInt8 {
  @inline(__always)
  fileprivate mutating func append(_ text: StaticString, _ number: UInt64) {
    append(text: text)
    append(decimal: number)
  }

  @inline(__always)
  fileprivate mutating func append(_ text: StaticString, _ content: [UInt8], tail: inout [UInt8]) {
    append(text: text)
    append(content: content, tail: &tail)
  }

  private mutating func append(content: [UInt8], tail: inout [UInt8]) {
    let isInline =
      content.count <= RequestTemplate.inlineBytesMax
      && content.withUnsafeBytes { UTF8Scan.plainEnd($0, from: 0, to: $0.count) == $0.count }
    if isInline {
      append(0x22)
      content.withUnsafeBytes { append(copying: $0) }
      append(0x22)
    } else {
      append("{\"tail\":[", UInt64(tail.count))
      append(",", UInt64(content.count))
      append(text: "]}")
      tail += content
    }
  }
}

extension WireMessage {
  /// Reads a request or reply that looks exactly as its template.
  @inline(__always)
  init?(template text: inout TemplateReader, _ kind: FrameHeader.Kind, _ frame: FrameBytes) {
    guard text.skip("{\"type\":\"") else { return nil }
    if kind == .request {
      guard let request = Request(template: &text, frame) else { return nil }
      self = .request(request)
    } else {
      guard let reply = Reply(template: &text, frame) else { return nil }
      self = .reply(reply)
    }
  }
}

extension Request {
  fileprivate init?(template text: inout TemplateReader, _ frame: FrameBytes) {
    let isGet = text.skip("get\",\"id\":\"")
    let isPut = !isGet && text.skip("put\",\"id\":\"")
    guard isGet || isPut || text.skip("append\",\"id\":\""), let id = text.decimal(),
      text.skip("\",\"key\":"), let key = text.content(frame)
    else { return nil }
    if isGet {
      guard text.skip("}") else { return nil }
      self.init(id: id, body: .get(key: key))
      return
    }
    guard text.skip(",\"value\":"), let value = text.content(frame), text.skip(",\"session\":\""),
      let issued = text.decimal(), text.skip("-"), let nonce = text.identity(),
      text.skip("\",\"seq\":\""), let sequence = text.decimal(), text.skip("\",\"first\":\""),
      let first = text.decimal(), text.skip("\"}")
    else { return nil }
    let write = WriteID(
      session: SessionID(issued: issued, nonce: nonce), sequence: sequence, firstUnanswered: first)
    self.init(
      id: id, body: .write(write, key: key, isPut ? .put(value: value) : .append(value: value)))
  }
}

extension Reply {
  fileprivate init?(template text: inout TemplateReader, _ frame: FrameBytes) {
    if text.skip("value\",\"id\":\"") {
      guard let id = text.decimal(), text.skip("\",\"value\":"), let value = text.content(frame),
        text.skip(",\"version\":\""), let version = text.decimal(),
        let revision = text.skip("\",\"revision\":\"") ? text.decimal() : 0
      else { return nil }
      self.init(id: id, body: .value(value, version: version, revision: revision))
    } else if text.skip("written\",\"id\":\"") {
      guard let id = text.decimal(), text.skip("\",\"version\":\""), let version = text.decimal()
      else { return nil }
      self.init(id: id, body: .written(.written(version: version)))
    } else {
      guard text.skip("noKey\",\"id\":\""), let id = text.decimal() else { return nil }
      self.init(id: id, body: .noKey)
    }
    guard text.skip("\"}") else { return nil }
  }
}
