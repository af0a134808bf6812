import KVJSON

extension AccessRecord {
  /// One line of the access log. Durations are in milliseconds, and fields without a value are left
  /// out.
  /// - Parameter time: ``beganAt`` as text.
  package func json(time: String) -> JSON {
    var fields: [JSON.Field] = []
    func add(_ name: String, _ value: JSON) { fields.append(.init(name: name, value: value)) }
    add("time", .string(time))
    add("client", .string(client))
    if !proxy.isEmpty { add("proxy", .string(proxy)) }
    if !command.isEmpty {
      add("command", .string(command))
      if !key.isEmpty { add("key", .string(key)) }
    }
    if !method.isEmpty {
      add("method", .string(method))
      add("target", .string(target))
      add("host", .string(host))
    }
    if !method.isEmpty || status != 0 { add("status", .integer(status)) }
    if let backend { add("backend", .string(backend.text)) }
    add("attempts", .integer(attempts))
    add("received_bytes", .integer(receivedBytes))
    add("sent_bytes", .integer(sentBytes))
    if queueTook > 0 { add("queue_ms", .milliseconds(queueTook)) }
    if firstByteTook > 0 { add("first_byte_ms", .milliseconds(firstByteTook)) }
    add("ms", .milliseconds(took))
    if let problem { add("problem", .string(problem)) }
    if let detail { add("detail", .string(detail)) }
    return .object(fields)
  }
}

extension JSON {
  /// Milliseconds, exact to the microsecond.
  package static func milliseconds(_ nanoseconds: UInt64) -> JSON {
    .number(Double(nanoseconds / 1_000) / 1_000)
  }
}
