import KVRaftMessages
import Raft
import Testing

@testable import KVBasics
@testable import KVJSON
@testable import KVWire

/// Messages that a template writes and reads.
struct FrequentMessageTests {
  private static let replicas = (
    ReplicaID(rawValue: 0x0123_4567_89AB_CDEF), ReplicaID(rawValue: .max)
  )

  private static func message(_ term: UInt64, _ body: Message.Body) -> Message {
    Message(from: replicas.0, to: replicas.1, term: Term(term), body: body)
  }

  private static let numbers: [UInt64] = [0, 9, 10, 123_456_789_012, 999_999_999_999_999_999]

  private static var messages: [Message] {
    numbers.flatMap { number in
      let previous = EntryID(index: LogIndex(number), term: Term(number / 2))
      let entries = (0..<3).map { count in
        Entry(
          id: EntryID(index: LogIndex(number + UInt64(count) + 1), term: Term(number)),
          kind: .command, stamp: number, payload: Array(repeating: 7, count: 5_000 * count))
      }
      return [
        message(
          number,
          .append(
            AppendRequest(previous: previous, entries: [], commit: .zero, round: number))),
        message(
          1,
          .append(
            AppendRequest(previous: previous, entries: entries, commit: previous.index, round: 1))),
        message(
          3,
          .appendReply(
            AppendReply(
              outcome: .matched(previous.index), round: number, wall: 7, promise: number))),
        message(3, .appendReply(AppendReply(outcome: .heard, round: 4, wall: number))),
      ]
    }
  }

  private func frame(of bytes: [UInt8], _ body: (FrameBytes) throws -> Void) rethrows {
    let jsonEnd = 16 + Int(length(bytes, at: 4))
    try bytes.withUnsafeBytes {
      try body(FrameBytes($0, json: 16..<jsonEnd, tail: jsonEnd..<bytes.count))
    }
  }

  @Test("a template writes the same bytes as the general way, and reads them back")
  func sameBytes() throws {
    for message in Self.messages {
      var (short, long): ([UInt8], [UInt8]) = ([], [])
      let isWritten = message.writeFrequent(to: &short)
      message.writeAny(to: &long)
      #expect(isWritten && short == long)
      try frame(of: short) { frame in
        let read = try Message(frequent: frame)
        #expect(read == message)
      }
    }
  }

  @Test("a frame is appended to those before it")
  func appended() throws {
    var bytes: [UInt8] = []
    for message in Self.messages { message.write(to: &bytes) }
    var decoder = FrameDecoder(limits: .conversation)
    decoder.append(bytes)
    for message in Self.messages { #expect(try decoder.next() == .raft(message)) }
    #expect(try decoder.next() == nil)
  }

  @Test("rare fields are left to the general way")
  func rareFields() {
    let doubt = TrustReport(doubts: 2, isInDoubt: true)
    let rare: [Message.Body] = [
      .append(
        AppendRequest(
          previous: .zero, entries: [], commit: .zero, round: 1,
          settles: Settlement(doubts: 2, index: .zero))),
      .appendReply(AppendReply(outcome: .heard, round: 1, wall: 2, trust: doubt)),
      .appendReply(AppendReply(outcome: .heard, round: 1, wall: 2, hasRoom: false)),
      .appendReply(
        AppendReply(outcome: .conflict(previous: .zero, hint: .zero), round: 1, wall: 2)),
      .timeoutNow,
    ]
    for body in rare {
      var bytes: [UInt8] = []
      let isWritten = Self.message(1, body).writeFrequent(to: &bytes)
      #expect(!isWritten && bytes.isEmpty)
    }
  }

  @Test(
    "a document that differs from the template by one byte is read as before, or refused as before")
  func changedBytes() throws {
    for message in Self.messages.prefix(4) {
      var bytes: [UInt8] = []
      message.write(to: &bytes)
      let jsonEnd = 16 + Int(length(bytes, at: 4))
      for place in 16..<jsonEnd {
        for byte in [UInt8(ascii: " "), UInt8(ascii: "0"), UInt8(ascii: "a"), 0x22, 0x80] {
          var json = Array(bytes[16..<jsonEnd])
          json[place - 16] = byte
          let changed = KVWireTests.frame(kind: 4, json: json, tail: Array(bytes[jsonEnd...]))
          try frame(of: changed) { frame in
            let general = Result { try Message(JSONObject(document: frame), frame) }
            let short = Result { try Message(frequent: frame) }
            // Whatever the template accepts must mean the same.
            if let found = try? short.get() {
              let same = try general.get()
              #expect(same == found)
            }
          }
        }
      }
    }
  }
}
