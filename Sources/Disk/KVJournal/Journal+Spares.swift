/// Spare files for later segments. Old segments are reused, because overwriting them needs no new
/// blocks. So a sync writes nothing but the data, and a full disk cannot refuse the write.
extension Journal {
  /// Releases a segment that is no longer needed. After the marker in the buffer is durable, the
  /// file is removed or becomes a spare file.
  mutating func retire(_ old: Segment) {
    let coming = waitingRemovals.count {
      if case .rename = $0 { true } else { false }
    }
    let isSpare = spares.count + coming < Self.sparesMax && Self.isFit(size: old.size, settings)
    waitingRemovals.append(
      isSpare ? .rename(old.name, to: FileNames.spare(of: old.id)) : .remove(old.name))
  }

  /// Whether a file has the right size for a segment. Files that a huge batch has enlarged are not
  /// reused.
  static func isFit(size: Int, _ settings: JournalSettings) -> Bool {
    (prewrittenBytes(settings)...2 * prewrittenBytes(settings)).contains(size)
  }

  /// The name of the spare file to create in advance; `nil` if none is needed yet. Create it with
  /// ``makeSpare(_:_:)`` outside the event loop, then call ``add(spare:)``.
  package var wantedSpare: String? {
    let newest = segments[segments.count - 1]
    guard spares.isEmpty, waitingRemovals.isEmpty, removals.isEmpty, rotation.isEmpty,
      newest.used > settings.segmentBytes / 4
    else { return nil }
    return FileNames.spare(made: lastSpareMade + 1)
  }

  /// Returns the effects that create a spare file full of zeros. After a crash, the file is
  /// complete or does not exist.
  package static func makeSpare(_ name: String, _ settings: JournalSettings) -> [FileEffect] {
    let temporary = name + FileNames.temporarySuffix
    let size = prewrittenBytes(settings)
    let filling = stride(from: 0, to: size, by: syncedZerosMax).flatMap { start in
      zeros(temporary, start..<min(size, start + syncedZerosMax)) + [.sync(temporary)]
    }
    return [.create(temporary)] + filling + [.rename(temporary, to: name), .syncFolder]
  }

  /// The log's syncs wait behind those of a spare file. All of it at once takes 20 ms.
  private static let syncedZerosMax = 256 << 10

  /// Returns writes that fill a range with zeros. They are split into pieces, so that other writes
  /// do not wait long. All pieces share one array, because clearing so much memory takes
  /// milliseconds, and a header may claim that its file is huge.
  static func zeros(_ name: String, _ range: Range<Int>) -> [FileEffect] {
    stride(from: range.lowerBound, to: range.upperBound, by: piece.count).map { start in
      let count = min(piece.count, range.upperBound - start)
      let bytes = count == piece.count ? piece : Array(piece[..<count])
      return .write(name, offset: UInt64(start), bytes: bytes)
    }
  }

  private static let piece = [UInt8](repeating: 0, count: 64 << 10)

  /// Adds a spare file that now exists.
  package mutating func add(spare: String) {
    lastSpareMade = max(lastSpareMade, FileNames.spareMade(spare) ?? 0)
    if !spares.contains(spare) { spares.append(spare) }
  }
}
