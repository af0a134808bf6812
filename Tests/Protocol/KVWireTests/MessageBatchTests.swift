import KVBasics
import KVWire
import Testing

func decodeAll(_ bytes: [UInt8]) throws(WireError) -> [WireMessage] {
  var decoder = FrameDecoder(limits: .conversation)
  decoder.append(bytes)
  var messages: [WireMessage] = []
  while let message = try decoder.next() { messages.append(message) }
  return messages
}

/// The messages that a batch takes, and its frame.
func batched(_ all: [WireMessage], areRequests: Bool) -> (messages: [WireMessage], frame: [UInt8]) {
  var (batch, bytes) = (MessageBatch(), [UInt8]())
  let messages = all.filter { message in
    switch message {
    case .request(let request): areRequests && batch.add(request)
    case .reply(let reply): !areRequests && batch.add(reply.body, to: reply.id)
    default: false
    }
  }
  batch.flush(into: &bytes)
  return (messages, bytes)
}

struct MessageBatchTests {
  private func read(_ messages: String, tail: [UInt8] = []) throws(WireError) -> [WireMessage] {
    try decodeAll(
      frame(json: Array(#"{"type":"batch","messages":[\#(messages)]}"#.utf8), tail: tail))
  }

  @Test(arguments: [true, false]) func messagesMeanTheSameAsAlone(areRequests: Bool) throws {
    let (messages, bytes) = batched(Samples.all, areRequests: areRequests)
    let status = WireMessage.request(Request(id: 8, body: .status))
    let isSame = try decodeAll(bytes + FrameCodec.encode(status)) == messages + [status]
    #expect(isSame && messages.count > 4 && bytes[16...].starts(with: #"{"type":"batch""#.utf8))
  }

  @Test func aSingleRequestStaysADocument() {
    let request = WireMessage.request(Request(id: 1, body: .get(key: [1])))
    #expect(batched([request], areRequests: true).frame == FrameCodec.encode(request))
  }

  @Test func numbersOfEveryLengthAreWrittenInFull() {
    var generator = SeededGenerator(seed: 1)
    let powers = sequence(first: UInt64(1)) { $0 <= .max / 10 ? $0 * 10 : nil }
    let random = (0..<2_000).map { generator.next() >> ($0 % 64) }
    for id in powers.flatMap({ [$0 - 1, $0, $0 + 1] }) + random + [.max] {
      let bytes = batched([.reply(Reply(id: id, body: .noKey))], areRequests: false).frame
      #expect(String(decoding: bytes, as: UTF8.self).hasSuffix(#""id":"\#(id)"}]}"#))
    }
  }

  @Test func anotherWritersFormIsRead() throws {
    let json = """
      { "messages": [{"key": "\\u0061", "id": "1", "type": "get", "new": 1},
        {"type": "get", "id": "2", "key": {"b64": "Yg=="}}], "type": "batch" }
      """
    let expected = [
      Request(id: 1, body: .get(key: [0x61])), Request(id: 2, body: .get(key: [0x62])),
    ]
    #expect(try decodeAll(frame(json: Array(json.utf8))) == expected.map { .request($0) })
  }

  @Test func theFullestBatchIsRead() throws {
    var (batch, bytes) = (MessageBatch(), [UInt8]())
    var count = 0
    while !batch.isFull, batch.add(.value(Array(repeating: 0, count: 8 << 10), version: 1), to: 1) {
      count += 1
    }
    batch.flush(into: &bytes)
    #expect(try decodeAll(bytes).count == count && count > 1)
  }

  @Test func batchesOutsideTheRulesAreRefused() throws {
    func gets(_ count: Int, key: String) -> String {
      Array(repeating: #"{"type":"get","id":"1","key":\#(key)}"#, count: count)
        .joined(separator: ",")
    }
    let (tail, whole) = ([UInt8](repeating: 0, count: 8_000), #"{"tail":[0,8000]}"#)
    #expect(try read(gets(8, key: whole), tail: tail).count == 8)
    #expect(throws: WireError.self) { try read(gets(9, key: whole), tail: tail) }
    #expect(throws: WireError.self) { try read(gets(2_000, key: #""a""#)) }
    #expect(throws: WireError.self) { try read("") }
    #expect(throws: WireError.self) { try read(#"{"type":"status","id":"1"}"#) }
    #expect(throws: WireError.self) { try read(#"{"type":"batch","messages":[]}"#) }
  }

  /// A space before the document keeps the templates from reading it.
  @Test(arguments: [true, false]) func templatesReadWhatTheParserReads(areRequests: Bool) {
    var random = SeededGenerator(seed: 1)
    let samples = batched(Samples.all, areRequests: areRequests).messages
    let (kind, symbols) = (UInt8(areRequests ? 5 : 6), Array(#"0199af"\,:[]{}- "#.utf8) + [0, 200])
    var refused = 0
    for _ in 0..<5_000 {
      let chosen = (0..<random.next(in: 1...3)).map { _ in
        samples[random.next(in: 0..<samples.count)]
      }
      let bytes = batched(chosen, areRequests: areRequests).frame
      let end = 16 + Int(bytes[4]) + Int(bytes[5]) << 8
      var (json, tail) = (Array(bytes[16..<end]), Array(bytes[end...]))
      for _ in 0..<random.next(in: 0...2) {
        let place = random.next(in: 0..<json.count)
        let symbol = symbols[random.next(in: 0..<symbols.count)]
        if random.chance(0.5) { json[place] = symbol } else { json.insert(symbol, at: place) }
      }
      if random.chance(0.1) { tail = tail.dropLast() }
      let found = try? decodeAll(frame(kind: kind, json: json, tail: tail))
      #expect(found == (try? decodeAll(frame(kind: kind, json: [0x20] + json, tail: tail))))
      if found == nil { refused += 1 }
    }
    #expect(refused > 1_000 && refused < 4_000)
  }
}
