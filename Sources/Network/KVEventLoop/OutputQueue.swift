import Glibc
import KVBasics

/// Blocks of memory that all connections of a loop reuse, so that idle connections need none.
final class BlockPool {
  /// The size of a block in bytes.
  static let blockBytes = 32 << 10
  /// The most free blocks that are kept.
  static let freeMax = 256
  @exclusivity(unchecked) private var free: [UnsafeMutableRawPointer] = []

  deinit { for block in free { block.deallocate() } }

  func take() -> UnsafeMutableRawPointer {
    free.popLast() ?? .allocate(byteCount: Self.blockBytes, alignment: 16)
  }

  func giveBack(_ block: UnsafeMutableRawPointer) {
    if free.count < Self.freeMax { free.append(block) } else { block.deallocate() }
  }
}

/// The bytes that wait to be sent on one connection. A single message, as most answers are, waits
/// as it is. Several are copied into blocks: many small messages become a few large pieces, which
/// are sent with one system call. Long messages are not copied.
struct OutputQueue {
  private struct Piece {
    var block: UnsafeMutableRawPointer
    var start = 0
    var end = 0
    /// Whether the memory belongs to an array in ``OutputQueue/kept`` instead of the pool.
    var isKept = false

    var isFull: Bool { isKept || end == BlockPool.blockBytes }
  }

  private static let keptBytesMin = 128 << 10

  /// The only message that waits, of which nothing was sent.
  private var single: [UInt8] = []
  private var pieces: [Piece] = []
  /// The long messages, in order. They are never changed, so their memory does not move.
  private var kept: [[UInt8]] = []
  private(set) var count = 0

  var isEmpty: Bool { count == 0 }

  mutating func append(_ bytes: [UInt8], pool: BlockPool) {
    if count == 0 {
      single = bytes
    } else {
      copySingle(pool)
      add(bytes, from: 0, pool)
    }
    count += bytes.count
  }

  private mutating func copySingle(_ pool: BlockPool, from start: Int = 0) {
    if single.isEmpty { return }
    add(single, from: start, pool)
    single = []
  }

  private mutating func add(_ bytes: [UInt8], from start: Int, _ pool: BlockPool) {
    bytes.withUnsafeBytes { memory in
      guard memory.count - start >= Self.keptBytesMin, let base = memory.baseAddress else {
        return copy(UnsafeRawBufferPointer(rebasing: memory[start...]), pool)
      }
      let block = UnsafeMutableRawPointer(mutating: base)
      pieces.append(Piece(block: block, start: start, end: memory.count, isKept: true))
      kept.append(bytes)
    }
  }

  private mutating func copy(_ source: UnsafeRawBufferPointer, _ pool: BlockPool) {
    var rest = source[...]
    while !rest.isEmpty {
      if pieces.last?.isFull ?? true {
        pieces.append(Piece(block: pool.take()))
      }
      let last = pieces.count - 1
      let end = pieces[last].end
      let part = rest.prefix(BlockPool.blockBytes - end)
      UnsafeMutableRawBufferPointer(
        start: pieces[last].block + end, count: BlockPool.blockBytes - end
      ).copyBytes(from: part)
      pieces[last].end += part.count
      rest = rest.dropFirst(part.count)
    }
  }

  /// Adds the bytes that `give` writes into the offered memory, until it returns 0.
  mutating func append(pool: BlockPool, from give: (UnsafeMutableRawBufferPointer) -> Int) {
    copySingle(pool)
    while true {
      if pieces.last?.isFull ?? true {
        pieces.append(Piece(block: pool.take()))
      }
      let last = pieces.count - 1
      let end = pieces[last].end
      let room = UnsafeMutableRawBufferPointer(
        start: pieces[last].block + end, count: BlockPool.blockBytes - end)
      let given = give(room)
      if given == 0 { break }
      pieces[last].end += given
      count += given
    }
    // Otherwise an empty block would remain.
    if let last = pieces.last, last.start == last.end { pool.giveBack(pieces.removeLast().block) }
  }

  /// Sends as many bytes as the socket accepts. Returns 0, or an error other than "try again".
  mutating func send(to descriptor: Int32, pool: BlockPool) -> Int32 {
    if !single.isEmpty { return sendSingle(to: descriptor, pool) }
    while count > 0 {
      let (sent, offered) = sendOnce(to: descriptor)
      if sent < 0 { return -sent == Int(EAGAIN) ? 0 : Int32(-sent) }
      consume(sent, pool: pool)
      if sent < offered { return 0 }
    }
    return 0
  }

  private mutating func sendSingle(to descriptor: Int32, _ pool: BlockPool) -> Int32 {
    let sent = single.withUnsafeBytes { bytes in
      let sent = retrying {
        Glibc.send(descriptor, bytes.baseAddress, bytes.count, Int32(MSG_NOSIGNAL))
      }
      return sent < 0 ? -Int(errno) : sent
    }
    if sent < 0, -sent != Int(EAGAIN) { return Int32(-sent) }
    count -= max(0, sent)
    if count == 0 { single = [] } else { copySingle(pool, from: max(0, sent)) }
    return 0
  }

  /// Sends the waiting bytes and then `bytes` with one system call and without copying `bytes`.
  /// Whatever the socket does not accept waits. Returns 0, or an error other than "try again".
  mutating func send(to descriptor: Int32, followedBy bytes: [UInt8], pool: BlockPool) -> Int32 {
    copySingle(pool)
    guard pieces.count < Self.partsMax else {
      append(bytes, pool: pool)
      return send(to: descriptor, pool: pool)
    }
    let waiting = count
    let sent = bytes.withUnsafeBytes { sendParts(to: descriptor, followedBy: $0).sent }
    if sent < 0, -sent != Int(EAGAIN) { return Int32(-sent) }
    consume(min(max(0, sent), waiting), pool: pool)
    let rest = max(0, sent - waiting)
    if rest < bytes.count {
      add(bytes, from: rest, pool)
      count += bytes.count - rest
    }
    return 0
  }

  mutating func removeAll(pool: BlockPool) {
    if single.isEmpty { return consume(count, pool: pool) }
    (single, count) = ([], 0)
  }

  /// Makes one system call. Returns the number of sent bytes, or the error as a negative number.
  private func sendOnce(to descriptor: Int32) -> (sent: Int, offered: Int) {
    // A library must not change SIGPIPE for the whole process, so each call has a flag against it.
    let flags = Int32(MSG_NOSIGNAL)
    if pieces.count == 1 {
      let piece = pieces[0]
      let length = piece.end - piece.start
      let sent = retrying { Glibc.send(descriptor, piece.block + piece.start, length, flags) }
      return (sent < 0 ? -Int(errno) : sent, length)
    }
    return sendParts(to: descriptor)
  }

  /// The most pieces for one system call.
  private static let partsMax = 64

  private func sendParts(
    to descriptor: Int32, followedBy last: UnsafeRawBufferPointer? = nil
  ) -> (sent: Int, offered: Int) {
    withUnsafeTemporaryAllocation(of: iovec.self, capacity: Self.partsMax + 1) { parts in
      var used = 0
      var offered = 0
      for piece in pieces.prefix(Self.partsMax) {
        let length = piece.end - piece.start
        parts[used] = iovec(iov_base: piece.block + piece.start, iov_len: length)
        used += 1
        offered += length
      }
      if let last {
        parts[used] = iovec(
          iov_base: UnsafeMutableRawPointer(mutating: last.baseAddress), iov_len: last.count)
        used += 1
        offered += last.count
      }
      var message = msghdr()
      message.msg_iov = parts.baseAddress
      message.msg_iovlen = used
      let sent = retrying { sendmsg(descriptor, &message, Int32(MSG_NOSIGNAL)) }
      return (sent < 0 ? -Int(errno) : sent, offered)
    }
  }

  private mutating func consume(_ sent: Int, pool: BlockPool) {
    var rest = sent
    var finished = 0
    while rest > 0, finished < pieces.count {
      let length = pieces[finished].end - pieces[finished].start
      if rest < length {
        pieces[finished].start += rest
        break
      }
      if pieces[finished].isKept {
        kept.removeFirst()
      } else {
        pool.giveBack(pieces[finished].block)
      }
      finished += 1
      rest -= length
    }
    if finished == pieces.count { pieces.removeEach() } else { pieces.removeFirst(finished) }
    count -= sent
  }
}
