import KVBasics
import KVFuzzing
import KVRDB
import KVRedisCommands
import KVShardCommands

/// Commands of clients on keys of all types, whose arguments are often extreme or those of others.
enum RandomCommands {
  private static let names = [
    "strings", "bitmaps", "keys", "dumps", "hashes", "lists", "sets", "sorted", "streams",
    "places", "estimates", "sorting", "blocking", "times", "rough", "draws", "pops", "lookups",
    "newer", "newest", "newest", "valkey",
  ]

  /// The keys of ``ValueSamples``, by the letters of ``CommandTemplates``.
  private static let keys: [Character: String] = [
    "S": "0T", "L": "0L", "H": "0H", "E": "0S", "Z": "0Z", "F": "0Z", "C": "0Z", "Y": "0Z",
    "G": "0Z",
    "X": "0X", "P": "0P",
  ]
  private static let otherKeys = ["0b", "0h", "0l", "1z", "2x", "0none"]

  static func next(_ random: inout SeededGenerator) -> [[UInt8]] {
    var request = words(&random)
    if request.count > 1, random.chance(0.3) {
      request[random.next(in: 1..<request.count)] = random.element(of: words(&random))
    }
    return request
  }

  private static func words(_ random: inout SeededGenerator) -> [[UInt8]] {
    let name = random.element(of: names)
    return CommandTemplates.standard.words(name, &random) { letter, random in
      switch letter {
      case "N", "T", "M", "D", "U": return Array("\(random.next(in: 0...100_000))".utf8)
      case "R", "Q": return RDBPayload.bytes(random.element(of: ValueSamples.values).value)
      case "J": return Array("0".utf8)
      default:
        let key = random.chance(0.8) ? keys[letter] : nil
        return Array((key ?? random.element(of: keys.values.sorted() + otherKeys)).utf8)
      }
    }
  }

  /// An entry with a few commands.
  static func entry(_ random: inout SeededGenerator) -> [UInt8] {
    let commands = (0..<random.next(in: 1...12)).compactMap { _ in KeyedCommand(next(&random)) }
    return ShardCommand.encode(.commands(KeyedCommands(commands)))
  }
}
