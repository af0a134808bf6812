import KVRaftMessages

/// Slow work that runs in the background, so that it does not delay the journal's writes and syncs.
package enum BackgroundOrder: Sendable {
  /// Writes a snapshot of a captured state. Abandons a snapshot that is still unfinished. Result:
  /// ``BackgroundResult/written(_:)``.
  case write(SnapshotWriter, any SnapshotCapture)
  /// Writes a snapshot whose sections arrive later, and restores a state from them. Abandons a
  /// snapshot that is still unfinished. Result: ``BackgroundResult/received(_:machine:)``.
  case receive(SnapshotWriter, any SnapshotRestorer)
  /// The next section of the snapshot that is being received; ignored if there is none. Result:
  /// ``BackgroundResult/sectionTaken``.
  case section([UInt8], isLast: Bool)
  /// Abandons the unfinished snapshot, if there is one.
  case abandon
  /// Reads a part of a file; no bytes if it was removed. Result:
  /// ``BackgroundResult/read(_:bytes:)``.
  case read(FileRead)
  /// Changes the folder. Result: ``BackgroundResult/performed(_:isDone:)``.
  case perform(BackgroundChore, [FileEffect])
  /// Hashes a captured state. Abandons the hashing of an earlier state. Result:
  /// ``BackgroundResult/digested(_:rest:)``.
  case digest(LogIndex, format: Int, any DigestCapture)
  /// Reads files back and checks them while there is nothing else to do. Results:
  /// ``BackgroundResult/damaged(_:)`` for each damaged file, and ``BackgroundResult/scrubbed`` at
  /// the end.
  case scrub(Scrub, bytesPerSecond: UInt64)
  /// Frees a value whose deallocation takes long.
  case discard(any Sendable)
}

/// The purpose of the changes in a ``BackgroundOrder/perform(_:_:)``.
package enum BackgroundChore: Hashable, Sendable {
  /// Removes files that are no longer needed.
  case removals
  /// Creates the spare file with this name.
  case spare(String)
}

/// The result of a ``BackgroundOrder``.
package enum BackgroundResult: Sendable {
  /// The snapshot of this replica's state is durable under its final name.
  case written(WrittenSnapshot)
  /// The received snapshot is durable under its final name. `machine` is the state restored from
  /// it.
  case received(WrittenSnapshot, machine: any Sendable)
  /// A section was accepted, and the next one can follow.
  case sectionTaken
  /// The disk is too full for the snapshot that ends at this entry. Its file is removed.
  case noRoom(EntryID)
  /// A section of the received snapshot is invalid. The file of the snapshot is removed.
  case unreadable(EntryID, section: Int, reason: String)
  case read(FileRead, bytes: [UInt8])
  /// The digest of the captured state, and its ``DigestCapture/rest``.
  case digested(StateDigest, rest: [UInt8])
  /// A file differs from what was written.
  case damaged(FileDamage)
  /// All files of the ``BackgroundOrder/scrub(_:bytesPerSecond:)`` were checked.
  case scrubbed
  /// `isDone` is false if the disk is full. Then the files that the changes had created are
  /// removed.
  case performed(BackgroundChore, isDone: Bool)
}

/// The next action that a ``BackgroundWorker`` requests.
package enum BackgroundStep: Sendable {
  /// Perform the effect, then call ``BackgroundWorker/performed(_:now:)``.
  case perform(FileEffect)
  /// Read the bytes, then call ``BackgroundWorker/wasRead(_:now:)``.
  case read(FileRead)
  /// Read the bytes from the disk, not from the kernel's cache, then call
  /// ``BackgroundWorker/wasReadBack(_:now:)``.
  case readBack(FileRead)
  /// The worker has just hashed a part of a state. Call ``BackgroundWorker/hashed(now:)`` at once.
  case hash
  /// Wait for new orders, but at most until this time, in monotonic nanoseconds.
  case wait(until: UInt64)
  /// Wait for new orders.
  case idle
}

/// The outcome of a change of the folder. All errors except a full disk end the process.
package enum FileOutcome: Hashable, Sendable {
  case done
  /// The disk is full. A part of the change may be done.
  case noRoom
}
