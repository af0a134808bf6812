import KVBasics
import KVFuzzing

/// Random commands after the templates of `CommandTemplates`, over few keys and elements so that
/// they meet.
struct CommandGenerator {
  var random: SeededGenerator
  /// Milliseconds since 1970, which deadlines are near to.
  var now: Int64
  /// The names of the templates.
  var names: [String] =
    Array(repeating: ["strings", "bitmaps", "keys"], count: 8).flatMap(\.self) + ["great"]
  /// The most different elements.
  var elementsMax = 12
  /// The last answers to DUMP of either server, also of a HyperLogLog.
  var payload: [UInt8] = []
  var estimate: [UInt8] = []

  mutating func next() -> [[UInt8]] {
    var request = words(random.element(of: names))
    let draw = random.next(in: 0..<100)
    if draw < 30 {
      request[0] = Array(String(decoding: request[0], as: UTF8.self).lowercased().utf8)
    } else if draw == 98 {
      request.append(random.element(of: ["x", "1", "NX"].map { Array($0.utf8) }))
    } else if draw == 99, request.count > 1, request[0] != Array("SPOP".utf8) {
      request.removeLast()
    }
    return request
  }

  mutating func words(_ name: String) -> [[UInt8]] {
    let (now, most, payload, estimate) = (now, elementsMax, payload, estimate)
    return CommandTemplates.standard.words(name, &random) { letter, random in
      switch letter {
      case "N": Array("\(random.next(in: 0..<most))".utf8)
      case "T", "M": Array("\(random.next(in: 1...5000))".utf8)
      case "D": Array("\((now + Int64(random.next(in: -3000...20000))) / 1000)".utf8)
      case "U": Array("\(now + Int64(random.next(in: -3000...20000)))".utf8)
      case "R": payload
      case "Q": estimate
      case "J": []
      default: Array(Self.key(letter, &random).utf8)
      }
    }
  }

  /// Of this type, or now and then of another one.
  private static func key(_ letter: Character, _ random: inout SeededGenerator) -> String {
    let isAny = letter == "A" || "SLHEZX".contains(letter) && random.chance(0.03)
    let type = isAny ? random.element(of: Array("SLHEZX")) : letter
    return "\(type)\(random.next(in: 0..<("SLHEZ".contains(type) ? 3 : 2)))"
  }
}
