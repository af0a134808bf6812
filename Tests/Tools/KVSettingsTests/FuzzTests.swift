import KVBasics
import KVSettings
import Testing

/// Damaged files end in problems, never in a trap, and what is read keeps to the limits.
struct FuzzTests {
  private static let samples = [
    "a = 1\nb.c = \"x\\u00e9\"\n[t]\nd = [1, 2.5, [3]]\n[t.u]\ne = {x = 1, y.z = true}\n",
    "[[p]]\nn = 'a'\n[p.q]\nr = 0xFF\n[[p]]\ns = 1979-05-27T07:32:00-07:00\n",
    "a = \"\"\"\nx\\\n  y\"\"\"\nb = '''\nit's'''\nc = 30 s # d\n",
    "{\"a\": {\"b\": [1, -2.5e3, true, \"\\ud83d\\ude00\"]}, \"c\": {\"d\": \"e\"}}",
  ].map { Array($0.utf8) }

  private static let pieces = [
    "\"", "'", "\"\"\"", "'''", "[", "]", "[[", "]]", "{", "}", "=", ".", ",", "#", "\n", "\r",
    "\\", "\\u",
    "\\U0010FFFF", "e", "-", "+", "0x", "_", ":", "99999999999999999999", "1e999", "\u{FEFF}", "“",
    "\u{0}",
  ].map { Array($0.utf8) }

  private static func damaged(_ sample: [UInt8], _ generator: inout SeededGenerator) -> [UInt8] {
    var bytes = sample
    for _ in 0..<generator.next(in: 1...6) {
      let place = generator.next(in: 0...bytes.count)
      switch generator.next(in: 0...3) {
      case 0: bytes.insert(contentsOf: pieces[generator.next(in: pieces.indices)], at: place)
      case 1: bytes.removeSubrange(place..<min(bytes.count, place + generator.next(in: 1...8)))
      case 2: bytes.insert(UInt8(truncatingIfNeeded: generator.next()), at: place)
      default: bytes += bytes[place...].prefix(generator.next(in: 1...64))
      }
    }
    return bytes
  }

  @Test(arguments: 1...2)
  func damagedFilesAreReadWithoutATrap(_ seed: UInt64) {
    var generator = SeededGenerator(seed: seed)
    for _ in 0..<1_000 {
      let sample = Self.samples[generator.next(in: Self.samples.indices)]
      let bytes = Self.damaged(sample, &generator)
      for document in [ConfigDocument(toml: bytes), ConfigDocument(json: bytes)] {
        #expect(document.problems.count <= ConfigLimits.problemsMax + 1)
        #expect(document.problems.allSatisfy { $0.position.line >= 1 && !$0.message.isEmpty })
      }
    }
  }

  @Test func damagedSettingsAreReadOrRefused() {
    var generator = SeededGenerator(seed: 3)
    let lines = ServerSettings.table.exampleFile.split(separator: "\n")
      .filter { !$0.hasPrefix("# ") }.map { $0.drop { $0 == "#" } }
    for _ in 0..<300 {
      let bytes = Self.damaged(Array(lines.joined(separator: "\n").utf8), &generator)
      do {
        #expect(try Server.read(file: SettingsFile(name: "a", bytes: bytes)).rows.count > 20)
      } catch {
        #expect((error as? SettingsError)?.problems.isEmpty == false)
      }
    }
  }
}
