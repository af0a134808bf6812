import Glibc
import KVBasics
import KVEventLoop
import KVLiveCopy
import Synchronization

/// A thread that is a replica of one master. It saves the master's RDB file, queues its changes on
/// the disk, and acknowledges those that the cluster has stored.
package final class ReplicationFeed: Sendable {
  package struct State: Sendable {
    /// The master's replication ID; `nil`: it has not answered yet.
    package var history: String?
    /// The offset at which a file ends and the changes begin; `nil`: the master sends no file.
    package var fileOffset: UInt64?
    /// How many bytes of the file have arrived.
    package var fileBytes: UInt64 = 0
    /// Whether the changes follow now.
    package var isStreaming: Bool = false
    /// The offset after the changes that have arrived.
    package var received: UInt64 = 0
    /// When the last bytes arrived, in monotonic nanoseconds.
    package fileprivate(set) var heardAt: UInt64 = Loop.now().monotonic
    /// Why nothing more arrives.
    package var failure: SourceError?
    /// How often the master has asked for an acknowledgement, as WAIT and SHUTDOWN do. Only
    /// requests near the end of what has arrived are counted.
    package fileprivate(set) var ackRequests: Int = 0
    /// The offset that the master is told.
    fileprivate var stored: UInt64 = 1
    fileprivate var isStopped: Bool = false
  }

  /// A master pings its replicas every 10 s, and gives them up after a minute.
  private static let silenceMax: UInt64 = 60_000 * nanosecondsPerMillisecond
  private static let ackInterval: UInt64 = 1_000 * nanosecondsPerMillisecond
  private static let pollMilliseconds: Int32 = 20

  private let shared: Mutex<State> = Mutex(State())
  private let spool: Spool
  private let folder: String
  private let connection: RedisConnection
  /// The path of the RDB file, if the master sends one.
  package let path: String

  /// Asks for the changes after a stream's position, or with `nil` for everything.
  /// - Parameters:
  ///   - command: the server's name for PSYNC.
  ///   - name: of the file in `folder`.
  package init(
    _ connection: RedisConnection, after stream: CopyRecord.Stream?, command: String,
    folder: String, name: String
  ) throws(SourceError) {
    (self.connection, self.folder, path, spool) = (
      connection, folder, "\(folder)/\(name)", Spool(in: folder)
    )
    // A server that refuses these says why at PSYNC. Without a version, Valkey sends an older
    // format, in which fields have no deadlines.
    _ = try connection.attempt(["REPLCONF", "capa", "eof", "capa", "psync2"])
    _ = try connection.attempt(["REPLCONF", "version", "9.1.0"])
    let request: [String] =
      [command] + (stream.map { [$0.history, "\($0.position.offset + 1)"] } ?? ["?", "-1"])
    try connection.send([request.map { Array($0.utf8) }])
    shared.withLock { $0.received = stream?.position.offset ?? 0 }
    startThread { [self] in
      do throws(SourceError) {
        try run(asked: stream?.history)
      } catch {
        shared.withLock { $0.failure = error }
      }
    }
  }

  package var state: State { shared.withLock { $0 } }

  /// Removes and returns the next changes; none: all that have arrived were taken.
  package func takeChanges(max: Int) throws(SourceError) -> [UInt8] { try spool.take(max: max) }

  /// The cluster has everything before this offset.
  ///
  /// FAILOVER chooses the first replica that has acknowledged exactly the master's offset. So the
  /// master is told one byte less, or 1 instead of 0: no command ends there. WAIT still counts the
  /// copy, because its request for an acknowledgement lengthens the stream.
  /// - Parameter isExact: for a master that shuts down, and waits for the exact offset first.
  package func acknowledge(_ offset: UInt64, isExact: Bool = false) {
    shared.withLock { $0.stored = isExact ? offset : max(2, offset) - 1 }
  }

  /// Ends the thread soon, and deletes the file unless it was renamed.
  package func stop() {
    shared.withLock { $0.isStopped = true }
    unlink(path)
  }

  private func run(asked: String?) throws(SourceError) {
    var decoder: SyncDecoder = SyncDecoder()
    var file: Int32 = -1
    defer { if file >= 0 { close(file) } }
    var told: (offset: UInt64, at: UInt64) = (0, 0)
    while case let state = state, !state.isStopped {
      let now: UInt64 = Loop.now().monotonic
      // After a file the changes begin only with an acknowledgement, and the first may be too
      // early.
      let interval: UInt64 =
        state.received == state.fileOffset ? Self.ackInterval / 10 : Self.ackInterval
      if state.isStreaming, state.stored != told.offset || now >= told.at + interval {
        try connection.send([["REPLCONF", "ACK", "\(state.stored)"].map { Array($0.utf8) }])
        told = (state.stored, now)
      }
      guard let bytes = try connection.receive(within: Self.pollMilliseconds) else {
        guard now < state.heardAt + Self.silenceMax else {
          throw SourceError("it has been silent for a minute").at(connection.address)
        }
        continue
      }
      shared.withLock { $0.heardAt = now }
      let parts: [SyncDecoder.Part]
      do { parts = try decoder.take(bytes) } catch { throw error.at(connection.address) }
      for part in parts { try take(part, asked: asked, &file) }
    }
  }

  private func take(_ part: SyncDecoder.Part, asked: String?, _ file: inout Int32)
    throws(SourceError)
  {
    switch part {
    case .continues(let history):
      shared.withLock { ($0.history, $0.isStreaming) = (history ?? asked ?? "?", true) }
    case .beginsAgain(let history, let offset):
      file = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
      guard file >= 0 else { throw Spool.failure(folder) }
      shared.withLock { ($0.history, $0.fileOffset, $0.received) = (history, offset, offset) }
    case .file(let bytes):
      try Spool.write(bytes, to: file, folder)
      shared.withLock { $0.fileBytes += UInt64(bytes.count) }
    case .endOfFile:
      // The cluster may soon refer to the file.
      guard fsync(file) == 0 else { throw Spool.failure(folder) }
      close(file)
      file = -1
      shared.withLock { $0.isStreaming = true }
    case .changes(let bytes):
      try spool.append(bytes)
      let asks = bytes.suffix(64).contains("\r\nGETACK\r\n".utf8)
      shared.withLock { state in
        state.received += UInt64(bytes.count)
        if asks { state.ackRequests += 1 }
      }
    }
  }
}
