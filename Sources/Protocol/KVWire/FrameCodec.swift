import KVBasics
import KVJSON
import KVRaftMessages

/// Converts messages to frames. `docs/internals/wire-protocol.md` shows all of them.
package enum FrameCodec {
  package static func encode(_ message: WireMessage) -> [UInt8] {
    var bytes: [UInt8] = []
    encode(message, into: &bytes)
    return bytes
  }

  /// Appends a frame, so that the frames of one turn are in one buffer.
  package static func encode(_ message: WireMessage, into bytes: inout [UInt8]) {
    switch message {
    case .request(let request): request.write(to: &bytes)
    case .reply(let reply): reply.write(to: &bytes)
    case .raft(let message): message.write(to: &bytes)
    case .state(let report): report.write(to: &bytes)
    case .hello(let hello): hello.write(to: &bytes)
    case .welcome(let welcome): welcome.write(to: &bytes)
    case .goodbye(let reason): part("goodbye", reason, &bytes)
    case .dismissal(let reason): part("dismissal", Reason(reason), &bytes)
    case .stopping: part("stopping", "this node is stopping", &bytes)
    case .queued: part("queued", "this node will answer later", &bytes)
    case .alive(let heard, let wish, let faults):
      var writer = FrameWriter(.goodbye, takingOver: &bytes, reserving: 64 + 24 * heard.count)
      writer.open("alive")
      writer.array("hears", heard) { $0.identity($1) }
      if wish != .none { writer.text("wish", wish.rawValue) }
      writer.faults(faults)
      writer.finish(into: &bytes)
    case .pending(let requests):
      var writer = FrameWriter(.goodbye, takingOver: &bytes, reserving: 64 + 8 * requests.count)
      writer.open("pending")
      var ids = ByteWriter(reserving: 8 * requests.count)
      for request in requests { ids.u64(request) }
      writer.tail("requests", ids.bytes)
      writer.finish(into: &bytes)
    }
  }

  private static func part(_ type: StaticString, _ reason: Reason, _ bytes: inout [UInt8]) {
    var writer = FrameWriter(.goodbye, takingOver: &bytes, reserving: 512)
    writer.open(type)
    // Truncated to fit the receiver's smallest limit, including escapes.
    writer.reason(
      Reason(String(decoding: reason.text.utf8.prefix(500), as: UTF8.self), reason.code))
    writer.finish(into: &bytes)
  }

  private static func requests(in object: JSONObject) throws(JSONError) -> [UInt64] {
    var reader = ByteReader(try object.content("requests"))
    var ids: [UInt64] = []
    while !reader.isAtEnd {
      guard let id = try? reader.u64("request") else {
        throw .badField("requests", problem: "ends within a number")
      }
      ids.append(id)
    }
    return ids
  }

  /// - Parameter batch: gets the messages of a ``MessageBatch``, for which the result is `nil`.
  static func decode(_ kind: FrameHeader.Kind, _ frame: FrameBytes, batch: inout [WireMessage])
    throws(JSONError) -> WireMessage?
  {
    if kind == .raft, let message = try Message(frequent: frame) { return .raft(message) }
    if kind == .request || kind == .reply {
      var text = TemplateReader(frame.bytes, frame.json)
      if let message = WireMessage(template: &text, kind, frame), text.isAtEnd { return message }
      if let messages = MessageBatch.readTemplate(kind, frame) {
        batch = messages
        return nil
      }
    }
    let object = try JSONObject(document: frame)
    switch kind {
    case .hello: return .hello(try Hello(object))
    case .welcome: return .welcome(try Welcome(object))
    case .goodbye:
      if "pending" ~= (try object.word("type")) {
        return .pending(requests: try requests(in: object))
      }
      if "alive" ~= (try object.word("type")) {
        let wish = try object.optionalText("wish").flatMap { LeaderWish(rawValue: $0) }
        return .alive(
          hears: try object.identities("hears"), wish ?? .none, faults: try ReplicaFaults(object))
      }
      let reason = try Reason(object)
      switch try object.word("type") {
      case "goodbye": return .goodbye(reason: reason)
      case "dismissal": return .dismissal(reason: reason.text)
      case "stopping": return .stopping
      case "queued": return .queued

      case let word: throw .unknownType(word.description)
      }
    case .raft:
      if StateReport.type ~= (try object.word("type")) {
        return .state(try StateReport(object))
      }
      return .raft(try Message(object, frame))
    case .request, .reply:
      guard "batch" ~= (try object.word("type")) else {
        return kind == .request ? .request(try Request(object)) : .reply(try Reply(object))
      }
      batch = try MessageBatch.read(object, kind, frame)
      return nil
    }
  }
}
