import Testing

@testable import KVHTTP

/// Where eight bytes are compared at once, the result is that of comparing each.
struct GrammarTests {
  private func first(_ bytes: [UInt8], from start: Int, _ isEnd: (UInt8) -> Bool) -> Int {
    bytes[start...].firstIndex(where: isEnd) ?? bytes.count
  }

  @Test func everyByteEndsWhatItShould() {
    for byte in UInt8.min ... .max {
      for place in 0..<18 {
        // Neighbours that could carry into the next byte.
        for filler in [UInt8(ascii: "a"), UInt8(ascii: "-"), UInt8(ascii: "Z")] {
          var bytes = [UInt8](repeating: filler, count: 18)
          bytes[place] = byte
          let start = place % 3
          bytes.withUnsafeBufferPointer {
            let comment: Comment = "\(byte) at \(place)"
            #expect($0.lineEnd(from: start) == first(bytes, from: start) { $0 == 0x0A }, comment)
            #expect($0.nameEnd(from: start) == first(bytes, from: start) { !$0.isOfToken }, comment)
            #expect(
              $0.valueEnd(from: start) == first(bytes, from: start) { !$0.isOfValue }, comment)
          }
        }
      }
    }
  }
}
