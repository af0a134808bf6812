import KVRESP

// A client that changed the record of a live copy would make the copy stop, or skip changes. So the
// ports refuse such writes before they reach a log.

extension DatabaseNames {
  /// Why a write to ``liveCopy`` is refused.
  package static let liveCopyRefusal: String =
    "this key is reserved for live copies: 'shardkv-cli import --abandon' deletes it"

  /// Whether a key is ``liveCopy``. Every write asks, and for most the first byte decides.
  @inline(__always)
  static func isLiveCopy(_ key: Range<Int>, of bytes: UnsafeRawBufferPointer) -> Bool {
    !key.isEmpty && bytes[key.lowerBound] == 0 && bytes[key].elementsEqual(liveCopy)
  }
}

extension CommandError {
  /// The answer to a write to ``DatabaseNames/liveCopy``.
  package static var reservedKey: CommandError {
    CommandError("ERR \(DatabaseNames.liveCopyRefusal)")
  }
}

extension CommandKeys {
  /// Whether one of them is ``DatabaseNames/liveCopy``.
  package var hasCopyRecord: Bool {
    arguments.withMemory { bytes, all in
      places.hasCopyRecord(bytes, all, from: arguments.positions.lowerBound)
    }
  }
}

extension KeyPlaces {
  /// - Parameter start: the position of the command's name in `all`.
  @inline(__always)
  func hasCopyRecord(
    _ bytes: UnsafeRawBufferPointer, _ all: UnsafeBufferPointer<RESPRequest.Place>, from start: Int
  ) -> Bool {
    for index in 0..<count where DatabaseNames.isLiveCopy(all[start + self[index]].range, of: bytes)
    { return true }
    return false
  }
}
