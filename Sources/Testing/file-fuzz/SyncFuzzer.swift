import KVBasics
import KVFuzzing
import KVLiveCopy
import KVRESP
import KVRedisCommands

/// Gives a live copy what a master sends after PSYNC, often damaged. The result must not depend on
/// how the bytes arrive, nor on where the copy is interrupted and continued.
struct SyncFuzzer {
  private struct Outcome: Equatable {
    var file: [UInt8] = []
    var changes: [UInt8] = []
    var writes: [ChangeBatcher.Write] = []
    var sweeps: [ChangeTranslation.Sweep] = []
    var error: String?
  }

  private static let others: [String] = [
    "PING", "MULTI", "EXEC", "SELECT 3", "SELECT 0", "SELECT 99", "REPLCONF GETACK *", "FLUSHDB",
    "FUNCTION FLUSH", "FUNCTION RESTORE x", "PUBLISH a b", "SET a 1 IFEQ", "XADD x KEEPREF 1-1 a b",
    "XTRIM", "HSETEX h NX FIELDS 1 a b",
  ]

  private let seed: UInt64
  private var (read, stopped): (Int, Int) = (0, 0)

  init(seed: UInt64) { self.seed = seed }

  var ends: [(name: String, count: Int)] {
    [("streams read", read), ("streams refused", stopped)]
  }

  func text(of number: Int) -> String {
    var random: SeededGenerator = SeededGenerator(seed: seed &+ UInt64(number) << 20)
    return String(decoding: Self.input(&random), as: UTF8.self).debugDescription
  }

  mutating func play(_ number: Int) throws(Finding) {
    var random: SeededGenerator = SeededGenerator(seed: seed &+ UInt64(number) << 20)
    let input: [UInt8] = Self.input(&random)
    let size: Int = random.next(in: 1...60)
    let (whole, divided): (Outcome, Outcome) = (
      Self.decode(input, in: input.count), Self.decode(input, in: size)
    )
    guard whole == divided else { throw Finding(description: "pieces of \(size) bytes differ") }
    if whole.error == nil { read += 1 } else { stopped += 1 }
    guard !whole.writes.isEmpty else { return }
    let place: Int = random.next(in: whole.writes.indices)
    let position: StreamPosition = whole.writes[place].end
    var rest: Outcome = Outcome(changes: Array(whole.changes.dropFirst(Int(position.offset))))
    Self.follow(&rest, from: position, in: size)
    // The copy may continue within a transaction whose end has not arrived.
    guard rest.writes.starts(with: whole.writes.dropFirst(place + 1)) else {
      throw Finding(description: "other writes follow from offset \(position.offset)")
    }
  }

  private static func input(_ random: inout SeededGenerator) -> [UInt8] {
    let history: String = String(repeating: "a1", count: 20)
    var bytes: [UInt8] = Array("+CONTINUE \(history)\r\n".utf8)
    if random.chance(0.5) {
      let file: [UInt8] = random.bytes(random.next(in: 1...100))
      bytes = Array("\n+FULLRESYNC \(history) 0\r\n\n$\(file.count)\r\n".utf8) + file
    }
    for _ in 0..<random.next(in: 1...12) {
      var words: [[UInt8]] = RandomCommands.next(&random)
      // Most commands that only read would end the stream.
      while random.chance(0.98), KeyedCommand(words)?.isWrite != true {
        words = RandomCommands.next(&random)
      }
      if random.chance(0.3) {
        words = random.element(of: others).split(separator: " ").map { Array($0.utf8) }
      }
      bytes += RESPRequest(words).bytes
    }
    for _ in 0..<random.next(in: 0...2) { Damage.change(&bytes, with: [], &random) }
    return bytes
  }

  private static func pieces(of bytes: [UInt8], _ size: Int) -> [[UInt8]] {
    stride(from: 0, to: bytes.count, by: max(1, size)).map {
      Array(bytes[$0..<min(bytes.count, $0 + size)])
    }
  }

  private static func decode(_ input: [UInt8], in size: Int) -> Outcome {
    var (decoder, outcome): (SyncDecoder, Outcome) = (SyncDecoder(), Outcome())
    for piece in pieces(of: input, size) {
      guard let parts = try? decoder.take(piece) else {
        return Outcome(error: "no answer to PSYNC")
      }
      for part in parts {
        if case .file(let bytes) = part { outcome.file += bytes }
        if case .changes(let bytes) = part { outcome.changes += bytes }
      }
    }
    follow(&outcome, from: StreamPosition(offset: 0), in: size)
    return outcome
  }

  private static func follow(_ outcome: inout Outcome, from position: StreamPosition, in size: Int)
  {
    var batcher: ChangeBatcher = ChangeBatcher(from: position, isOnlyMaster: true)
    do {
      for piece in pieces(of: outcome.changes, size) {
        batcher.append(piece)
        while let step = try batcher.next() {
          outcome.writes += step.writes
          if let sweep = step.sweep { outcome.sweeps.append(sweep) }
        }
      }
    } catch {
      outcome.error = error.message
    }
  }
}
