import KVBackup
import KVBasics
import KVShardMap
import Testing

/// Whatever happens to the bytes of a backup is found, and named by file and byte.
struct DamageTests {
  private let all = Samples.entries(8)
  private let whole: StoredFiles

  init() { whole = Samples.backup(1, all.map { .entry($0) }, all: all) }

  /// The fault that a change of one file leads to.
  private func fault(in name: String, _ change: (inout [UInt8]) -> Void) -> BackupFault? {
    var files = whole
    change(&files.files[name, default: []])
    do {
      _ = try Samples.read([files])
      return nil
    } catch {
      return error
    }
  }

  @Test func eachFlippedBitIsFound() {
    for name in whole.files.keys.sorted() {
      for offset in 0..<(whole.files[name]?.count ?? 0) {
        let fault = fault(in: name) { $0[offset] ^= 1 << UInt8(offset % 8) }
        #expect(fault?.file == name, "byte \(offset) of \(name): \(fault?.description ?? "whole")")
        // No later than the damage, and within its block.
        #expect(fault?.offset ?? .max <= max(offset, 32) || name == BackupManifest.name)
      }
    }
  }

  @Test func eachCutIsFound() {
    for name in whole.files.keys.sorted() {
      for count in 0..<(whole.files[name]?.count ?? 0) {
        let fault = fault(in: name) { $0.removeLast($0.count - count) }
        #expect(fault?.file == name && fault?.offset != nil, "\(name) of \(count) bytes")
      }
    }
  }

  @Test func moreBytesAreFound() {
    for name in whole.files.keys.sorted() {
      #expect(fault(in: name) { $0.append(0) }?.file == name)
    }
  }

  @Test func missingFileIsNamed() {
    for name in whole.files.keys.sorted() {
      var files = whole
      files.files[name] = nil
      #expect { try Samples.read([files]) } throws: { ($0 as? BackupFault)?.file == name }
    }
  }

  /// Blocks that change places have right checksums of their own.
  @Test func blocksInAnotherOrderAreFound() {
    let fault = fault(in: "shard-0001-0001.skb") { bytes in
      let first = 32 + 8 + Int(bytes[32])
      let second = first + 8 + Int(bytes[first])
      bytes = Array(bytes[..<32] + bytes[first..<second] + bytes[32..<first] + bytes[second...])
    }
    #expect(fault?.offset == 32)
  }

  /// Random changes of several bytes at once neither trap nor pass.
  @Test func randomDamageIsRefused() {
    var random = SeededGenerator(seed: 7)
    let names = whole.files.keys.sorted()
    for _ in 0..<400 {
      let name = names[random.next(in: 0..<names.count)]
      let original = whole.files[name]
      var isChanged = false
      let fault = fault(in: name) { bytes in
        for _ in 0...random.next(in: 0..<4) {
          let place = random.next(in: 0..<bytes.count)
          switch random.next(in: 0..<4) {
          case 0: bytes[place] = UInt8(truncatingIfNeeded: random.next())
          case 1: bytes.insert(UInt8(truncatingIfNeeded: random.next()), at: place)
          case 2 where bytes.count > 1: bytes.remove(at: place)
          default: bytes.removeLast(min(bytes.count - 1, place / 8))
          }
        }
        isChanged = bytes != original
      }
      #expect((fault != nil) == isChanged)
    }
  }

  /// Any bytes as records: they are read or refused, and what is read is written alike.
  @Test func randomRecordsNeverTrap() throws {
    var random = SeededGenerator(seed: 8)
    for _ in 0..<1_000 {
      let bytes = (0..<random.next(in: 1..<40)).map { _ in
        random.next(in: 0..<3) == 0 ? UInt8(truncatingIfNeeded: random.next()) : 1
      }
      var reader = ByteReader(bytes)
      guard let record = try? BackupRecord(from: &reader) else { continue }
      var writer = ByteWriter()
      record.write(into: &writer)
      var again = ByteReader(writer.bytes)
      #expect(try BackupRecord(from: &again) == record)
    }
  }
}
