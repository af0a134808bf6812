import Glibc
import KVBasics
import KVLinks

/// Input that was taken from a socket while its connection was congested, and is not reported yet.
///
/// Some clients send a whole pipeline before they read any answer. If the loop only stopped reading
/// from them, both sides would wait for each other. So it reads on once a client has read nothing
/// for a moment. Keeping its requests costs no more than it has sent, unlike keeping their answers.
struct ReadAhead {
  enum Socket {
    /// It is read as any other.
    case usual
    /// The connection is congested, and a timer checks whether the client reads.
    case watched
    /// The client does not read, and what it sends is kept.
    case stalled
    /// As ``watched``, after the client has sent more than can be kept.
    case overfull
  }

  /// A client that has read nothing for so many nanoseconds is stalled.
  static let stallTime: UInt64 = 50 * nanosecondsPerMillisecond

  var socket: Socket = .usual
  /// Whether the connection is in ``Loop/stalls``.
  var isTimed: Bool = false
  /// When it became ``Socket/overfull``, in monotonic nanoseconds.
  var overfullAt: UInt64 = 0
  private(set) var count: Int = 0
  /// Encrypted, if the connection is. The last one is apart so that short reads can be added to it.
  private var pieces: Queue<[UInt8]> = Queue()
  private var last: [UInt8] = []

  mutating func append(_ bytes: Slice<UnsafeMutableRawBufferPointer>) {
    if !last.isEmpty, last.count + bytes.count > LoopLimits.largeBytesMin {
      pieces.append(last)
      last = []
    }
    last += UnsafeRawBufferPointer(rebasing: bytes)
    count += bytes.count
  }

  /// Removes the oldest bytes, as many as one read returns at most.
  mutating func take() -> [UInt8] {
    var piece: [UInt8] = []
    if let first = pieces.popFirst() { piece = first } else { swap(&piece, &last) }
    count -= piece.count
    return piece
  }
}

extension Connection {
  /// Whether bytes that were read ahead can be reported now.
  fileprivate var takesBacklog: Bool { phase == .open && !isCongested && !isHeld && !isFinished }
}

extension Loop {
  /// Whether the next poll has bytes to report without waiting.
  var hasReadyBacklog: Bool { backlogged.contains(where: \.takesBacklog) }

  /// Call this when an accepted connection is congested or just was, after an attempt to send.
  @inline(never)
  func watchReading(of connection: Connection, hasSent: Bool) {
    guard connection.isCongested, limits.readAheadMax != nil else {
      return connection.readAhead.socket = .usual
    }
    if hasSent || connection.readAhead.socket == .usual { time(connection, as: .watched) }
  }

  private func time(_ connection: Connection, as socket: ReadAhead.Socket) {
    connection.readAhead.socket = socket
    if connection.readAhead.isTimed { return }
    connection.readAhead.isTimed = true
    stalls.add(connection, deadline: Self.monotonic() + ReadAhead.stallTime)
  }

  /// Finds the congested connections whose clients have stopped reading.
  func expireStalls(now: UInt64) {
    while let connection = stalls.popDue(now: now) {
      connection.readAhead.isTimed = false
      guard connection.phase == .open, connection.readAhead.socket != .usual else { continue }
      // Epoll only reports space in a socket when there is much of it.
      connection.isFull = false
      send(connection)
      guard connection.phase == .open, connection.isCongested else { continue }
      if now < connection.sentAt + ReadAhead.stallTime {
        time(connection, as: .watched)
      } else if connection.readAhead.socket != .overfull || readAheadRoom > 0 {
        connection.readAhead.socket = .stalled
        watch(connection)
      } else if now < connection.readAhead.overfullAt + limits.readAheadTimeout {
        time(connection, as: .overfull)
      } else {
        let reason: String =
          "it keeps sending without reading its answers, and no more than "
          + "\(connection.readAhead.count) bytes of its requests can wait: send shorter pipelines"
        fail(connection, reason, fault: .overfull)
      }
    }
  }

  private var readAheadRoom: Int { (limits.readAheadMax ?? 0) - readAheadBytes }

  /// Handles input, or an error, of an open connection that is stalled or has a backlog.
  @inline(never)
  func readAhead(_ connection: Connection, isBroken: Bool) {
    if isBroken { return fail(connection, text(of: socketError(of: connection.descriptor))) }
    guard connection.readAhead.socket == .stalled else { return }
    if inputBudget <= 0 { return firstLate = firstLate ?? connection }
    let size: Int = min(readBuffer.count, readAheadRoom)
    // Without room, it only matters whether there is more.
    let flags: Int32 = size > 0 ? 0 : Int32(MSG_PEEK)
    let count: Int = retrying {
      recv(connection.descriptor, readBuffer.baseAddress, max(1, size), flags)
    }
    if count < 0 {
      if errno != EAGAIN { fail(connection, "receiving: \(systemError())") }
    } else if count == 0 {
      // The end is read again after the backlog.
      connection.readAhead.socket = .usual
      watch(connection)
    } else if size <= 0 {
      connection.readAhead.overfullAt = wokeAt
      time(connection, as: .overfull)
      watch(connection)
    } else {
      if connection.readAhead.count == 0 { backlogged.append(connection) }
      connection.readAhead.append(readBuffer[..<count])
      readAheadBytes += count
      inputBudget -= count
    }
  }

  /// Reports a piece of each backlog whose connection would be read now.
  @inline(never)
  func reportBacklogs() {
    var left: Int = limits.inputPerTurnMax
    var served: [Connection] = []
    var others: [Connection] = []
    for connection in backlogged {
      if connection.phase != .open {
        readAheadBytes -= connection.readAhead.count
        connection.readAhead = ReadAhead()
      } else if connection.takesBacklog, left > 0 {
        left -= reportPiece(of: connection)
        if connection.readAhead.count > 0 { served.append(connection) }
      } else {
        others.append(connection)
      }
    }
    backlogged = others + served
  }

  private func reportPiece(of connection: Connection) -> Int {
    let piece: [UInt8] = connection.readAhead.take()
    readAheadBytes -= piece.count
    if let own = connection.encryption {
      piece.withUnsafeBytes { decrypt($0, of: connection, by: own) }
    } else {
      reports.append(.received(connection.id, piece))
    }
    if connection.phase == .open { watch(connection) }
    return piece.count
  }
}
