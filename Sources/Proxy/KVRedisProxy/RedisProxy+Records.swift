import KVBalancing
import KVBasics
import KVProxy
import KVRESP

/// An unanswered request as the access log will show it, without values.
struct RequestNote: Sendable {
  var record = AccessRecord()
  /// When the request began, in monotonic nanoseconds.
  let beganAt: UInt64
}

extension RedisProxy {
  /// Registers a request, and notes it until ``give(_:_:_:_:)`` if it may have to be recorded.
  mutating func begin(_ request: RESPRequest, _ client: ProxyClient) {
    guard settings.recordedFrom != nil else { return execute(request, client) }
    let number = client.answers.next
    client.notes[number] = note(of: request, client)
    execute(request, client)
    // The request was delayed, or is not answered as a whole, such as SUBSCRIBE.
    if client.answers.next == number { client.notes[number] = nil }
  }

  private func note(of request: RESPRequest, _ client: ProxyClient) -> RequestNote {
    var note = RequestNote(beganAt: now.monotonic)
    note.record.client = client.from
    note.record.receivedBytes = request.whole.count
    note.record.beganAt = now.wall
    guard let entry = cluster.commands.find(request) else {
      note.record.command = Self.text(request.bytes[request.range(0)]).lowercased()
      return note
    }
    let command = cluster.commands.command(entry)
    note.record.command = command.name
    note.record.isPatient = entry.treatment == .blocking || entry.treatment == .wait
    if let place = command.keyPlaces(in: request).first {
      note.record.key = Self.text(request.bytes[request.range(place)])
    }
    return note
  }

  private static func text(_ bytes: ArraySlice<UInt8>) -> String {
    String(decoding: bytes.prefix(textBytesMax), as: UTF8.self)
  }

  /// The longest key in a record.
  private static let textBytesMax = 200

  /// Notes that a node has answered one of the request's calls.
  func noteAnswer(_ call: Call, of upstream: Upstream, _ client: ProxyClient) {
    guard var note = client.notes[call.requester.request] else { return }
    note.record.backend = upstream.address
    note.record.attempts += 1 + Int(call.redirects)
    client.notes[call.requester.request] = note
  }

  /// Gives a client the answer to a request. It may have to wait for earlier answers.
  mutating func give(
    _ request: UInt32, _ bytes: [UInt8], _ range: Range<Int>, _ client: ProxyClient
  ) {
    if !client.notes.isEmpty, let note = client.notes.removeValue(forKey: request) {
      var record = note.record
      record.took = now.monotonic - note.beganAt
      record.sentBytes = range.count
      if !range.isEmpty, bytes[range.lowerBound] == UInt8(ascii: "-") {
        // The rest of an error may contain arguments.
        record.problem = Self.text(bytes[range].dropFirst().prefix { $0 > 0x20 })
      }
      if record.took >= settings.recordedFrom ?? .max { effects.records.append(record) }
    }
    client.answers.answer(request, bytes, range)
  }

  mutating func give(_ request: UInt32, _ bytes: [UInt8], _ client: ProxyClient) {
    give(request, bytes, 0..<bytes.count, client)
  }
}
