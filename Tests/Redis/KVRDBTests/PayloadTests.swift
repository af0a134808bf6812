import Testing

@testable import KVRDB

struct PayloadTests {
  private static func text(_ text: String) -> [UInt8] { Array(text.utf8) }

  private static let stream: RDBStream = {
    var stream = RDBStream()
    stream.entries = (1...250).map { .init(.init(1 << 40 + $0, $0 % 3), [text("f"), text("v")]) }
    (stream.last, stream.added) = (.init(1 << 50, 0), 300)
    var group = RDBStream.Group(text("g"), last: .init(9, 9), read: nil)
    group.consumers = [.init(text("c"), seen: 1 << 41), .init([], seen: 8)]
    group.pending = [
      .init(.init(1, 1), consumer: [], time: 7, count: 1),
      .init(.init(1, 2), consumer: text("c"), time: 1 << 41, count: 90),
    ]
    stream.groups = [group]
    return stream
  }()

  private static let values: [RDBValue] = [
    .string([]), .string([UInt8](repeating: 7, count: 70_000)), .list([text("a"), []]),
    .set([text("a")]), .hash([.init([0, 255], text("-1"))]),
    .sortedSet([.init(text("a"), -0.1), .init(text("b"), .infinity)]), .stream(stream),
  ]

  @Test(arguments: values)
  func aWrittenValueIsReadAgain(value: RDBValue) throws {
    var payload = RDBPayload.bytes(value)
    #expect(RDBPayload.isWhole(payload))
    #expect(try RDBPayload.value(payload) == value)
    payload[payload.count / 2] ^= 1
    #expect(!RDBPayload.isWhole(payload))
  }

  /// Valkey 9 writes hashes without deadlines as Redis does, and others with a type of its own.
  @Test func payloadsOfValkeyAreReadOnRequest() throws {
    let hash = RDBValue.hash([.init(Self.text("a"), Self.text("b"))])
    let never = [UInt8](repeating: 0xFF, count: 8)
    for value in [[4, 1, 1, 0x61, 1, 0x62], [22, 1, 1, 0x61, 1, 0x62] + never] {
      var payload: [UInt8] = value + [80, 0]
      var checksum = CRC64()
      checksum.add(payload)
      payload += (0..<8).map { UInt8(truncatingIfNeeded: checksum.value >> (8 * $0)) }
      #expect(!RDBPayload.isWhole(payload))
      #expect(RDBPayload.isWhole(payload, acceptsValkey: true))
      #expect(try RDBPayload.value(payload) == hash)
    }
  }

  /// Encodings of older servers.
  @Test func packedElementsAreRead() throws {
    func value(_ bytes: [UInt8]) throws(RDBError) -> RDBValue {
      var input = RDBInput(bytes)
      return try input.value(try input.byte())
    }
    let zipmap: [UInt8] = [9, 8, 1, 1, 0x61, 2, 0, 0x31, 0x32, 0xFF]
    #expect(try value(zipmap) == .hash([.init(Self.text("a"), Self.text("12"))]))
    let ziplist: [UInt8] =
      [30, 30, 0, 0, 0, 26, 0, 0, 0, 6, 0] + [0, 1, 0x61] + [3, 0xF3] + [2, 0xFE, 0xF7]
      + [3, 0xC0, 0, 1] + [4, 0xF0, 0, 0, 0x80] + [5, 0xF1] + [0xFF]
    let texts = ["a", "2", "-9", "256", "-8388608", "0"].map(Self.text)
    #expect(try value([10] + ziplist) == .list(texts))
    #expect(try value([14, 2] + ziplist + ziplist) == .list(texts + texts))
    #expect(
      try value([13] + ziplist)
        == .hash([0, 2, 4].map { .init(texts[$0], texts[$0 + 1]) }))
    #expect(
      try value([3, 2, 1, 0x61, 3, 0x31, 0x2E, 0x35, 1, 0x62, 255])
        == .sortedSet([.init(Self.text("a"), 1.5), .init(Self.text("b"), -.infinity)]))
  }

  /// A short payload cannot fill the memory.
  @Test func compressedStringsHaveALimit() {
    let packed: [UInt8] = [0, 0x61, 0xE0, 30, 0]
    let long: [UInt8] = [0, 0xC3, 5, 0x80, 4, 0, 0, 0] + packed
    var input = RDBInput(long, expandedBytesMax: 1 << 20)
    let error = #expect(throws: RDBError.self) { try input.value(try input.byte()) }
    #expect(error?.text == "the compressed strings are too long")
  }
}
