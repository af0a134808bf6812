import KVLinks
import KVWire

/// The bytes that a connection gets at the end of a turn.
extension ServerLink {
  /// Adds a request.
  /// - Parameter effects: gets a large request at once, so that its bytes are not copied.
  mutating func write(
    _ request: Request, isLarge: Bool, takesBatches: Bool, _ effects: inout [LinkEffect]
  ) {
    if takesBatches, batch.add(request) { return batch.isFull ? flushBatch() : () }
    flushBatch()
    guard isLarge, let connection, case .redis(let shard, let work) = request.body else {
      return FrameCodec.encode(.request(request), into: &output)
    }
    var head: [UInt8] = []
    swap(&head, &output)
    FrameCodec.encodeHead(request.id, shard, work: work, into: &head)
    effects += [.send(connection, head), .send(connection, work)]
  }

  mutating func flushBatch() { batch.flush(into: &output) }
}
