import KVBasics

/// A change of the data folder that the journal requests. Perform the changes in order. An error
/// ends the process; only after a full disk may a change be repeated
/// (``FileBatch/rest(withoutRoomAt:)``) or abandoned (``FileOutcome/noRoom``).
package enum FileEffect: Hashable, Sendable {
  /// Creates an empty file. The file must not exist.
  case create(String)
  case write(String, offset: UInt64, bytes: [UInt8])
  case truncate(String, size: UInt64)
  /// Makes the content and the size of the file durable: `fdatasync`.
  case sync(String)
  case rename(String, to: String)
  case remove(String)
  /// Makes the creation, renaming and removal of files durable: `fsync` of the folder.
  case syncFolder
}

/// Changes of the folder and the syncs that make them durable, in order. The number is reported
/// when all of them are done.
package struct FileBatch: Hashable, Sendable {
  package var number: UInt64
  package var effects: [FileEffect]

  package init(number: UInt64, effects: [FileEffect]) {
    self.number = number
    self.effects = effects
  }

  /// Returns what is left to do after the disk was too full for the effect at `position`; `nil` if
  /// the effect cannot be repeated.
  ///
  /// Only the creation of a new file can be repeated. It starts again after ``pauseNanoseconds``,
  /// and all later effects follow. To the node, this looks like a slow disk. Records of the log are
  /// written to space that their segment already occupies, so other programs that fill the disk
  /// cannot prevent these writes.
  package func rest(withoutRoomAt position: Int) -> FileBatch? {
    let name: String
    switch effects[position] {
    case .create(let created): name = created
    case .write(let written, _, _): name = written
    default: return nil
    }
    guard let start = effects[...position].lastIndex(of: .create(name)) else { return nil }
    let removal: [FileEffect] = start < position ? [.remove(name)] : []
    return FileBatch(number: number, effects: removal + effects[start...])
  }

  /// How long to wait for free space.
  package static let pauseNanoseconds: UInt64 = 100 * nanosecondsPerMillisecond
}

/// A range of bytes in a file of the journal's folder.
package struct FileRead: Hashable, Sendable {
  package var name: String
  package var offset: UInt64
  package var count: Int

  package init(name: String, offset: UInt64, count: Int) {
    self.name = name
    self.offset = offset
    self.count = count
  }
}

/// Gives recovery access to a folder. The files are real, or simulated.
package struct FolderReader {
  package struct File: Hashable, Sendable {
    package var name: String
    package var size: UInt64
    package init(name: String, size: UInt64) {
      self.name = name
      self.size = size
    }
  }

  /// Returns all regular files, in any order.
  package var list: () throws -> [File]
  /// Replaces the content of the array with the requested bytes. There are fewer only at the end of
  /// the file. This reuses the array's memory, so the system need not allocate and clear new pages.
  package var fill: (FileRead, inout [UInt8]) throws -> Void
  /// When it was noticed that the folder was restored from a copy, or copied to another place,
  /// since the replica's last start; in milliseconds since 1970. `nil`: nothing indicates this.
  package var copySeenAt: UInt64?

  package init(
    list: @escaping () throws -> [File], fill: @escaping (FileRead, inout [UInt8]) throws -> Void
  ) {
    self.list = list
    self.fill = fill
  }

  package init(
    list: @escaping () throws -> [File], read: @escaping (FileRead) throws -> [UInt8]
  ) {
    self.init(list: list, fill: { $1 = try read($0) })
  }

  /// Returns the bytes that ``fill`` reads, in a new array.
  package func read(_ place: FileRead) throws -> [UInt8] {
    var bytes: [UInt8] = []
    try fill(place, &bytes)
    return bytes
  }
}
