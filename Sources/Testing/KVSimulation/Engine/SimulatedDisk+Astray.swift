import KVBasics

/// A write, and the bytes that it replaced.
struct RememberedWrite: Sendable {
  var file: Int
  var offset: Int
  var bytes: [UInt8]
  var before: [UInt8]
  /// The number of syncs that were complete before the write.
  var syncs: Int

  var end: Int { offset + bytes.count }
}

/// Simulates disks that store a write at a wrong place and still report success.
extension SimulatedDisk {
  private static let rememberedMax = 24

  mutating func remember(_ file: Int, _ offset: Int, _ bytes: [UInt8], syncs: Int) {
    guard !bytes.isEmpty else { return }
    let content = files[file].content
    let lower = min(offset, content.count)
    let upper = min(offset + bytes.count, content.count)
    if remembered.count == Self.rememberedMax { remembered.removeFirst() }
    remembered.append(
      RememberedWrite(
        file: file, offset: offset, bytes: bytes, before: Array(content[lower..<upper]),
        syncs: syncs))
  }

  /// Makes one of the last writes a misdirected one: its place has the earlier bytes again, and its
  /// bytes are at another place, in the same file or in another one.
  ///
  /// A node cannot detect this for the very last write to a file, because the file looks as if the
  /// write had never been ordered. It also cannot detect it if the write was torn or replaced. So
  /// at both places a later write to the same file must remain that was ordered after a sync.
  ///
  /// Call this after ``crash(_:)``, when nothing is pending.
  /// - Returns: a description of the fault; `nil` if there is no suitable write.
  package mutating func misdirectWrite(_ generator: inout SeededGenerator) -> String? {
    guard isClean else { return nil }
    let candidates = remembered.indices.filter { index in
      let write = remembered[index]
      return isThere(write) && name(of: write.file) != nil
        && remembered[(index + 1)...].contains {
          $0.file == write.file && $0.syncs > write.syncs && isThere($0)
            && ($0.offset >= write.end || $0.end <= write.offset)
        }
    }
    guard !candidates.isEmpty else { return nil }
    let write = remembered[candidates[generator.next(in: 0..<candidates.count)]]
    let targets = names.keys.sorted().filter { contents(of: $0)?.isEmpty == false }
    let target =
      generator.chance(0.5) ? name(of: write.file) : targets[generator.next(in: 0..<targets.count)]
    guard let target, let place = names[target] else { return nil }
    let sectors = (files[place].content.count - 1) / Self.sectorBytes
    var offset = generator.next(in: 0...sectors) * Self.sectorBytes
    let other = remembered[generator.next(in: 0..<remembered.count)]
    if other.file == place, other.offset < files[place].content.count, generator.chance(0.3) {
      offset = other.offset
    }
    guard isOld(offset..<min(offset + write.bytes.count, files[place].content.count), in: place)
    else { return nil }
    let missing = [UInt8](repeating: 0, count: write.bytes.count - write.before.count)
    put(write.before + missing, at: write.offset, in: write.file)
    put(write.bytes, at: offset, in: place)
    let from = name(of: write.file) ?? "?"
    remembered = []
    return "\(write.bytes.count) bytes for \(from) at \(write.offset) are in \(target) at \(offset)"
  }

  /// Whether these bytes are followed by a remaining write that was ordered after a sync of them.
  private func isOld(_ range: Range<Int>, in file: Int) -> Bool {
    let writes = remembered.filter { $0.file == file }
    let syncs =
      writes.filter { $0.offset < range.upperBound && $0.end > range.lowerBound }
      .map(\.syncs).max() ?? -1
    return writes.contains {
      $0.offset >= range.upperBound && $0.syncs > syncs && isThere($0)
    }
  }

  private func name(of file: Int) -> String? {
    names.keys.sorted().first { names[$0] == file }
  }

  /// Whether the write changed something and its bytes are still there.
  private func isThere(_ write: RememberedWrite) -> Bool {
    let content = files[write.file].content
    guard write.end <= content.count, write.bytes != write.before else { return false }
    return content[write.offset..<write.end].elementsEqual(write.bytes)
      && write.bytes.contains { $0 != 0 }
  }

  /// Writes bytes without making the file longer.
  private mutating func put(_ bytes: [UInt8], at offset: Int, in file: Int) {
    let room = files[file].content.count - offset
    let fitting = Array(bytes.prefix(max(0, room)))
    Self.apply(.write(offset: offset, bytes: fitting), to: &files[file].content)
    files[file].durable = files[file].content
  }
}
