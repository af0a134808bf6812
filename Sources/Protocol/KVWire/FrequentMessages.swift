import KVBasics
import KVJSON
import KVRaftMessages

// Nearly all messages between replicas are AppendEntries and their answers, with the same fields
// each time. These are written and read by a template, in a tenth of the time. The documents are
// the same as those of ``Message/writeAny(to:)``, byte for byte. Whatever looks different is read
// field by field.
extension Message {
  /// Writes the message if a template has all its fields; `false`: nothing was written.
  func writeFrequent(to bytes: inout [UInt8]) -> Bool {
    let start = bytes.count
    switch body {
    case .append(let request) where request.settles == nil && request.clock == 0:
      if start == 0 { bytes.reserveCapacity(sizeHint) }
      bytes.append(addingCapacity: Self.templateBytesMax) { out in
        begin(&out, "{\"type\":\"appendEntries\",\"from\":\"")
        out.append(text: "\",\"previousIndex\":\"")
        out.append(decimal: request.previous.index.rawValue)
        out.append(text: "\",\"previousTerm\":\"")
        out.append(decimal: request.previous.term.rawValue)
        out.append(text: "\",\"commit\":\"")
        out.append(decimal: request.commit.rawValue)
        out.append(text: "\",\"round\":\"")
        out.append(decimal: request.round)
        out.append(text: "\",\"entries\":")
        out.append(decimal: UInt64(request.entries.count))
        out.append(text: "}")
      }
      let jsonEnd = bytes.count
      if !request.entries.isEmpty { EntryTail.append(request.entries, to: &bytes) }
      FrameHeader.complete(&bytes, frameAt: start, jsonEnd: jsonEnd)
    case .appendReply(let reply) where reply.isFrequent:
      bytes.append(addingCapacity: Self.templateBytesMax) { out in
        begin(&out, "{\"type\":\"appendEntriesReply\",\"from\":\"")
        if case .matched(let index) = reply.outcome {
          out.append(text: "\",\"outcome\":\"matched\",\"index\":\"")
          out.append(decimal: index.rawValue)
        } else {
          out.append(text: "\",\"outcome\":\"heard")
        }
        out.append(text: "\",\"round\":\"")
        out.append(decimal: reply.round)
        out.append(text: "\",\"wall\":\"")
        out.append(decimal: reply.wall)
        if reply.promise > 0 {
          out.append(text: "\",\"promise\":\"")
          out.append(decimal: reply.promise)
        }
        out.append(text: reply.hasListeners ? "\",\"listeners\":true}" : "\"}")
      }
      FrameHeader.complete(&bytes, frameAt: start, jsonEnd: bytes.count)
    default: return false
    }
    return true
  }

  /// More than the longest document of a template, with the frame's header.
  private static let templateBytesMax = 384

  private func begin(_ out: inout OutputSpan<UInt8>, _ text: StaticString) {
    FrameHeader.begin(.raft, &out)
    out.append(text: text)
    out.append(hexadecimal: from.rawValue)
    out.append(text: "\",\"to\":\"")
    out.append(hexadecimal: to.rawValue)
    out.append(text: "\",\"term\":\"")
    out.append(decimal: term.rawValue)
  }

  /// Reads a message that looks exactly as a template; `nil`: read it field by field.
  init?(frequent frame: FrameBytes) throws(JSONError) {
    var text = TemplateReader(frame.bytes, frame.json)
    let isReply = !text.skip("{\"type\":\"appendEntries\"")
    if isReply, !text.skip("{\"type\":\"appendEntriesReply\"") { return nil }
    guard text.skip(",\"from\":\""), let from = text.identity(), text.skip("\",\"to\":\""),
      let to = text.identity(), text.skip("\",\"term\":\""), let term = text.decimal(),
      let body = try isReply ? Body(answer: &text) : Body(append: &text, frame)
    else { return nil }
    self.init(
      from: ReplicaID(rawValue: from), to: ReplicaID(rawValue: to), term: Term(term), body: body)
  }
}

extension Message.Body {
  fileprivate init?(answer text: inout TemplateReader) {
    var outcome = AppendReply.Outcome.heard
    if text.skip("\",\"outcome\":\"matched\",\"index\":\"") {
      guard let index = text.decimal() else { return nil }
      outcome = .matched(LogIndex(index))
    } else if !text.skip("\",\"outcome\":\"heard") {
      return nil
    }
    guard text.skip("\",\"round\":\""), let round = text.decimal(), text.skip("\",\"wall\":\""),
      let wall = text.decimal()
    else { return nil }
    var promise: UInt64 = 0
    if text.skip("\",\"promise\":\"") {
      guard let milliseconds = text.decimal() else { return nil }
      promise = milliseconds
    }
    let hasListeners = !text.skip("\"}")
    guard !hasListeners || text.skip("\",\"listeners\":true}"), text.isAtEnd else { return nil }
    self = .appendReply(
      AppendReply(
        outcome: outcome, round: round, wall: wall, promise: promise, hasListeners: hasListeners))
  }

  fileprivate init?(append text: inout TemplateReader, _ frame: FrameBytes) throws(JSONError) {
    guard text.skip("\",\"previousIndex\":\""), let index = text.decimal(),
      text.skip("\",\"previousTerm\":\""), let term = text.decimal(),
      text.skip("\",\"commit\":\""), let commit = text.decimal(), text.skip("\",\"round\":\""),
      let round = text.decimal(), text.skip("\",\"entries\":"), let count = text.decimal(),
      text.skip("}"), text.isAtEnd
    else { return nil }
    self = .append(
      AppendRequest(
        previous: EntryID(index: LogIndex(index), term: Term(term)),
        entries: try EntryTail.read(Int(count), from: frame), commit: LogIndex(commit),
        round: round))
  }
}

extension AppendReply {
  /// Whether the template has all fields of the answer.
  fileprivate var isFrequent: Bool {
    guard trust == .sound, hasRoom else { return false }
    if case .conflict = outcome { return false }
    return true
  }
}
