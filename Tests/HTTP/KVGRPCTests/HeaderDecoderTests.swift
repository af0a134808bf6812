import KVHTTP2
import Testing

struct HeaderDecoderTests {
  private static func bytes(_ hex: String) -> ArraySlice<UInt8> {
    let digits = hex.compactMap(\.hexDigitValue)
    return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }[
      ...]
  }

  private static func decode(_ blocks: [String]) throws -> [String] {
    var decoder = HeaderDecoder()
    return try blocks.map { block in
      try decoder.decode(bytes(block), bytesMax: 1_000).map {
        String(decoding: $0.name + [0x3D] + $0.value, as: UTF8.self)
      }.joined(separator: " ")
    }
  }

  /// RFC 7541, appendices C.3 and C.4.
  @Test(arguments: [
    [
      "828684410f7777772e6578616d706c652e636f6d", "828684be58086e6f2d6361636865",
      "828785bf400a637573746f6d2d6b65790c637573746f6d2d76616c7565",
    ],
    [
      "828684418cf1e3c2e5f23a6ba0ab90f4ff", "828684be5886a8eb10649cbf",
      "828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf",
    ],
  ])
  func theRequestsOfTheStandard(blocks: [String]) throws {
    let first = ":method=GET :scheme=http :path=/ :authority=www.example.com"
    let last = ":method=GET :scheme=https :path=/index.html :authority=www.example.com"
    #expect(
      try Self.decode(blocks) == [
        first, first + " cache-control=no-cache", last + " custom-key=custom-value",
      ])
  }

  @Test func theOldestEntryIsEvicted() throws {
    // A table of 70 bytes, and three entries of 34.
    let filling = "3f27 4001610131 4001620132 4001630133"
    #expect(try Self.decode([filling, "bebf"])[1] == "c=3 b=2")
    #expect(throws: HTTP2Error.self) { try Self.decode([filling, "c0"]) }
  }

  @Test(arguments: [
    ("80", "no entry 0"), ("be", "no entry 62"), ("41", "ends within"), ("410561", "ends within"),
    ("ffffffffffff01", "too long"), ("3fe21f", "invalid update"), ("8220", "invalid update"),
    ("418100", "padding"), ("41821fff", "padding"), ("4184ffffffff", "end-of-string"),
    (String(repeating: "82", count: 30), "more than 1000 bytes"),
  ])
  func faultsAreNamed(block: String, reason: String) {
    let error = #expect(throws: HTTP2Error.self) { try Self.decode([block]) }
    #expect(error?.reason.contains(reason) == true)
  }

  @Test(arguments: [0, 126, 127, 128, 255, 600])
  func whatIsWrittenIsRead(length: Int) throws {
    let text = String(repeating: "x", count: length)
    let fields = [HeaderField(":status", "200"), HeaderField("via", text), HeaderField("a", "b")]
    var decoder = HeaderDecoder()
    #expect(try decoder.decode(HeaderBlock(fields).bytes[...], bytesMax: 1_000) == fields)
  }
}
