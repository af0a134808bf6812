import KVBasics
import KVWire
import Testing

struct MessageBatchTests {
  private static let document = Array(#"{"type":"batch"}"#.utf8)

  private func read(_ bytes: [UInt8]) throws(WireError) -> [WireMessage] {
    var decoder = FrameDecoder(limits: .conversation)
    decoder.append(bytes)
    var messages: [WireMessage] = []
    while let message = try decoder.next() { messages.append(message) }
    return messages
  }

  /// The samples that a batch takes, and its frame.
  private func samples(areRequests: Bool) -> (messages: [WireMessage], frame: [UInt8]) {
    var (batch, bytes) = (MessageBatch(), [UInt8]())
    let messages = Samples.all.filter { message in
      switch message {
      case .request(let request): areRequests && batch.add(request)
      case .reply(let reply): !areRequests && batch.add(reply.body, to: reply.id)
      default: false
      }
    }
    batch.flush(into: &bytes)
    return (messages, bytes)
  }

  @Test(arguments: [true, false]) func messagesMeanTheSameAsAlone(areRequests: Bool) throws {
    let (messages, bytes) = samples(areRequests: areRequests)
    let status = WireMessage.request(Request(id: 8, body: .status))
    let isSame = try read(bytes + FrameCodec.encode(status)) == messages + [status]
    #expect(isSame && messages.count > 4 && bytes[16...].starts(with: Self.document))
  }

  @Test func aSingleRequestStaysADocument() {
    var (batch, bytes) = (MessageBatch(), [UInt8]())
    let request = Request(id: 1, body: .get(key: [1]))
    let isAdded = batch.add(request)
    batch.flush(into: &bytes)
    #expect(isAdded && bytes == FrameCodec.encode(.request(request)) && batch.isEmpty)
  }

  @Test func theExampleOfTheManualIsRead() throws {
    let tail: [UInt8] = [1, 12, 0, 0, 0, 0, 0, 0, 0, 1, 0x61]
    let found = try read(frame(kind: 5, json: Self.document, tail: tail))
    #expect(found == [.request(Request(id: 12, body: .get(key: [0x61])))])
  }

  @Test func theFullestBatchIsReadAndALongerOneIsRefused() throws {
    var (batch, bytes) = (MessageBatch(), [UInt8]())
    var count = 0
    while !batch.isFull, batch.add(.value(Array(repeating: 0, count: 8 << 10), version: 1), to: 1) {
      count += 1
    }
    batch.flush(into: &bytes)
    #expect(try read(bytes).count == count && count > 1)
    let tail = [UInt8](repeating: 4, count: 9 * 8_000)
    #expect(throws: WireError.self) { try read(frame(kind: 6, json: Self.document, tail: tail)) }
  }

  /// The checksum is right, as it is for a hostile sender.
  @Test(arguments: [true, false]) func damagedTailsAreReadOrRefused(areRequests: Bool) {
    var random = SeededGenerator(seed: 1)
    let whole = Array(samples(areRequests: areRequests).frame[(16 + Self.document.count)...])
    var refused = 0
    for _ in 0..<5_000 {
      var tail = Array(whole.prefix(random.next(in: 0...min(400, whole.count))))
      for _ in 0..<random.next(in: 0...3) where !tail.isEmpty {
        tail[random.next(in: 0..<tail.count)] =
          random.chance(0.3) ? 255 : UInt8(random.next() % 256)
      }
      let bytes = frame(kind: areRequests ? 5 : 6, json: Self.document, tail: tail)
      if (try? read(bytes)) == nil { refused += 1 }
    }
    #expect(refused > 1_000 && refused < 5_000)
  }
}
