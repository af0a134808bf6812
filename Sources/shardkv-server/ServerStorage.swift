import Glibc
import KVBasics
import KVDaemon
import KVEventLoop
import KVJournal
import KVNode
import KVShardMap
import KVStorage

/// The data folder of the event loop. The journal is written in the loop or in a thread; another
/// thread does all slow work, so that a snapshot never delays a sync.
struct ServerStorage {
  private let folder: Folder
  /// The thread that writes the journal; `nil`: the loop does.
  private let batches: Mailbox<FileBatch>?
  private let orders = Mailbox<BackgroundOrder>()
  private let results = Mailbox<NodeInput>()
  private let watch: FolderWatch?
  private var probe: DiskProbe
  /// `nil` once a file is lost.
  private var files: FileWatch?

  /// Wakes the loop when there are results.
  var wakeup: Wakeup { results.wakeup }

  /// Starts the threads. Their first error is logged and ends the process, unless the folder or a
  /// file is gone: then the node has the only copy of its data.
  init(_ folder: Folder, syncsInThread: Bool, _ log: EventLog) {
    self.folder = folder
    // Recovery has opened files that another thread may delete.
    folder.closeFiles()
    let results = results
    let watch = FolderWatch(folder.path)
    (self.watch, probe, files) = (watch, DiskProbe(folder.path), FileWatch(folder.path))
    watch?.start { results.send(.folderLost) }
    let failed: @Sendable (StorageError) -> Void = { error in
      log.write(.error, error.description)
      if error.code == ENOENT || watch?.isLost == true { return results.send(.folderLost) }
      _exit(ExitCode.inputOutput.rawValue)
    }
    StorageThread.startBackground(
      folder.path, orders: orders, done: { results.send(.background($0)) }, failed: failed)
    guard syncsInThread else {
      batches = nil
      return
    }
    let batches = Mailbox<FileBatch>()
    StorageThread.startJournal(
      folder.path, batches: batches, done: { results.send(.synced($0)) }, failed: failed)
    self.batches = batches
  }

  func space() -> DiskSpace? { folder.space() }

  /// Call this once a second; `nil`: the disk is as before.
  mutating func takeProbe() -> NodeInput? { probe.takeChange().map { .diskProbed($0.fault) } }

  /// Call this once a second. A folder that lacks one of these files is as good as lost.
  mutating func require(_ needed: [String], _ log: EventLog) {
    guard let name = files?.check(needed) else { return }
    files = nil
    log.write(
      .error, "somebody has deleted or changed \(folder.path)/\(name), which this replica needs")
    results.send(.folderLost)
  }

  func takeResults() -> [NodeInput] { results.takeAll() }

  /// Writes the records of a turn, or queues them with the sync for the thread.
  func write(_ effects: NodeEffects) throws(StorageError) {
    guard let batches else { return _ = try perform(effects.files) }
    guard let sync = effects.sync else {
      invariant(effects.files.isEmpty, "a turn writes without a sync")
      return
    }
    batches.send(FileBatch(number: sync.number, effects: effects.files + sync.files))
  }

  /// Syncs the records of a turn. Returns the number of the sync if it is complete.
  func sync(_ effects: NodeEffects) throws(StorageError) -> UInt64? {
    guard batches == nil, let sync = effects.sync else { return nil }
    return try perform(sync.files) ? sync.number : nil
  }

  /// Applies effects in the loop. Returns `false` if the folder is gone.
  private func perform(_ effects: [FileEffect]) throws(StorageError) -> Bool {
    do throws(StorageError) {
      try folder.perform(effects)
      return true
    } catch {
      guard error.code == ENOENT || watch?.isLost == true else { throw error }
      results.send(.folderLost)
      return false
    }
  }

  /// Makes the next start discard the content of the folder.
  func order(_ discard: Journal.Discard) throws(StorageError) {
    try folder.perform(Journal.orderDiscard(discard))
  }

  /// Lets the next start create a new replica in this folder, which has no data.
  func supersede() throws(StorageError) { try folder.perform(Journal.supersede) }

  func order(_ background: inout [BackgroundOrder]) {
    if background.isEmpty { return }
    orders.send(contentsOf: background)
    background = []
  }
}

extension DiskProbe.Finding {
  var fault: ReplicaFault? { self == .works ? nil : self == .hangs ? .diskHangs : .diskFails }
}
