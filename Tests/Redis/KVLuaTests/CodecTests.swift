import KVBasics
import Testing

@testable import KVLua

/// The forms of bytes that scripts can read: valid ones come back, and others are refused.
struct CodecTests {
  private static func value(_ random: inout SeededGenerator, depth: Int = 0) -> LuaValue {
    switch random.next(in: 0..<(depth < 3 ? 7 : 5)) {
    case 0: return .boolean(random.chance(0.5))
    case 1: return .number(Double(random.next(in: -70_000...70_000)))
    case 2: return .number(Double(random.next(in: -9...9)) / 8)
    case 3, 4:
      return .text((0..<random.next(in: 0...40)).map { _ in UInt8(random.next(in: 32...126)) })
    case 5:
      return .list((0..<random.next(in: 1...20)).map { _ in value(&random, depth: depth + 1) })
    default:
      return .table(
        (0..<random.next(in: 1...20)).map {
          LuaValue.Pair(key: .text("k\($0)"), value: value(&random, depth: depth + 1))
        })
    }
  }

  @Test func whatIsWrittenIsReadAgain() throws {
    var random = SeededGenerator(seed: 5)
    for _ in 0..<500 {
      let value = Self.value(&random)
      let json = try LuaJSONWriter.encode(value, LuaJSONWriter.Settings())
      #expect(try LuaJSONReader.decode(json, LuaJSONWriter.Settings()) == value)
      var bytes: [UInt8] = []
      MessagePack.encode(value, into: &bytes)
      var reader = MessagePack.Reader(bytes)
      #expect(try reader.next() == value && reader.isAtEnd)
    }
  }

  /// Damaged bytes end with an error or another value, and never with the process.
  @Test func damagedBytesAreRefused() {
    var random = SeededGenerator(seed: 6)
    for _ in 0..<3_000 {
      var json = (try? LuaJSONWriter.encode(Self.value(&random), LuaJSONWriter.Settings())) ?? []
      var packed: [UInt8] = []
      MessagePack.encode(Self.value(&random), into: &packed)
      for _ in 0..<random.next(in: 1...4) {
        json[random.next(in: 0..<json.count)] = UInt8(random.next(in: 0...255))
        packed[random.next(in: 0..<packed.count)] = UInt8(random.next(in: 0...255))
      }
      _ = try? LuaJSONReader.decode(json, LuaJSONWriter.Settings())
      var reader = MessagePack.Reader(packed)
      while !reader.isAtEnd, (try? reader.next()) != nil {}
      let formats = Array("<>!8bBhHlLTiI27c05sfdx ".utf8)
      let format = (0..<8).map { _ in formats[random.next(in: 0..<formats.count)] }
      let arguments = LuaArguments(function: "unpack", values: [.text(format), .text(packed)])
      if var unpacker = try? PackedStruct(arguments) { _ = try? unpacker.unpack() }
    }
  }

  @Test(.enabled(if: Bench.hasLua)) func damagedCodeIsLeftAlone() {
    let state = LuaState(bytesMax: 1 << 20, constants: [])
    let source = "local a = {f = 1} return function(...) return a.f(1, 'x', 2.5, true, ...) end"
    #expect(state.compile(Array(source.utf8), name: "@user_script") == nil)
    let code = state.code()
    let names: Set<[UInt8]> = [Array("f".utf8)]
    #expect(LuaCode.withoutTailCalls(code, of: names) != nil)
    var random = SeededGenerator(seed: 7)
    for _ in 0..<3_000 {
      var damaged = code
      damaged[random.next(in: 12..<code.count)] = UInt8(random.next(in: 0...255))
      damaged.removeLast(random.next(in: 0...20))
      _ = LuaCode.withoutTailCalls(damaged, of: names)
    }
  }
}
