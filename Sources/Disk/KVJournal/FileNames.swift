import KVRaftMessages

/// The names of files in a replica's folder.
package enum FileNames {
  package static let identity = "identity"
  /// A second copy of ``identity``, in case the disk damages the first.
  package static let identityCopy = "identity-copy"
  static let identityTemporary = "identity.tmp"
  /// See ``Relocation``.
  static let relocation = "relocation"
  /// See ``Survivor``.
  static let survivor = "survivor"
  /// The settings that guard the replica of a machine. The journal ignores this file.
  package static let protections = "protections"
  /// An empty file. It marks a controller that replaces a lost one, and that learns the
  /// configurations from the groups.
  static let rebuilt = "rebuilt"
  /// Empty files: see ``FolderStage``.
  static let unfinished = "unfinished"
  static let superseded = "superseded"
  /// Locked by the process that uses the folder. The journal ignores this file.
  static let lock = "lock"
  /// Requests that the next start discard the log and the snapshots.
  static let discard = "discard"
  /// Distinguishes a copy of the folder from the original. The journal ignores this file.
  static let birth = "birth"
  static let temporarySuffix = ".tmp"
  static let brokenSuffix = ".broken"

  /// The largest valid number of a file, an entry, a term or a doubt. It can still be incremented
  /// without an overflow.
  static let numberMax = UInt64(1) << 62

  static func segment(_ id: UInt64) -> String { "wal-\(hexadecimal(id)).log" }

  /// Returns the segment id in a name that ``segment(_:)`` created; `nil` for all other names.
  static func segmentID(_ name: String) -> UInt64? {
    guard name.hasPrefix("wal-"), name.hasSuffix(".log"), name.utf8.count == 24,
      let id = UInt64(name.dropFirst(4).dropLast(4), radix: 16), id <= numberMax,
      segment(id) == name
    else { return nil }
    return id
  }

  static func snapshot(_ id: EntryID) -> String {
    "snap-\(hexadecimal(id.index.rawValue))-\(hexadecimal(id.term.rawValue))"
  }

  /// Returns the entry in a name that ``snapshot(_:)`` created; `nil` for all other names.
  static func snapshotID(_ name: String) -> EntryID? {
    let parts = name.split(separator: "-", omittingEmptySubsequences: false)
    guard parts.count == 3, let index = UInt64(parts[1], radix: 16),
      let term = UInt64(parts[2], radix: 16), max(index, term) <= numberMax
    else { return nil }
    let id = EntryID(index: LogIndex(index), term: Term(term))
    return snapshot(id) == name ? id : nil
  }

  /// The name of a spare file that was a segment.
  static func spare(of segment: UInt64) -> String { spare(segment << 1) }

  /// The name of a spare file that was filled with zeros in advance. These files have their own
  /// numbers, and never the name of a former segment.
  static func spare(made number: UInt64) -> String { spare(number << 1 | 1) }

  /// Returns the number in a name that ``spare(made:)`` created; `nil` for all other names.
  static func spareMade(_ name: String) -> UInt64? {
    spareNumber(name).flatMap { $0 & 1 == 1 ? $0 >> 1 : nil }
  }

  private static func spare(_ number: UInt64) -> String { "spare-\(hexadecimal(number))" }

  /// Returns the number in the name of a spare file of either kind; `nil` for all other names.
  static func spareNumber(_ name: String) -> UInt64? {
    guard name.hasPrefix("spare-"), let number = UInt64(name.dropFirst(6), radix: 16),
      number <= numberMax,
      spare(number) == name
    else { return nil }
    return number
  }

  /// Returns the segment id in the name of a segment, even if recovery has set the file aside. This
  /// prevents an id from being used twice.
  static func segmentNumber(_ name: String) -> UInt64? {
    guard name.hasPrefix("wal-") else { return nil }
    guard let id = UInt64(name.dropFirst(4).prefix(16), radix: 16), id <= numberMax else {
      return nil
    }
    return id
  }

  /// Returns 16 digits, so that names are sorted by number.
  private static func hexadecimal(_ number: UInt64) -> String {
    let digits = String(number, radix: 16)
    return String(repeating: "0", count: 16 - digits.count) + digits
  }
}
