import KVBasics

/// A request to the other data replicas of a machine. They share its ports, so two connections to
/// one address may reach two processes, which must look like one server.
///
/// Siblings always run the same program, so the form in bytes may change with any version.
package enum SiblingRequest: Hashable, Sendable {
  /// The counters of INFO.
  case counters
  /// The slow log, the denials, and the Redis clients with these IDs; `nil`: all clients.
  case clients([Int64]?)
  /// The page of metrics.
  case metrics(isOpenMetrics: Bool)
  /// Why the machine is not ready, as text; empty: this replica gives no reason.
  case readiness
  /// What is left of a CLIENT PAUSE, as milliseconds and whether it only holds writes; empty: none.
  case remainingPause
  /// Ends the wait of the client with this ID. The answer is empty unless that client waits here.
  case unblock(Int64, withError: Bool)

  // These have empty answers.
  case close([Int64])
  case pause(milliseconds: Int64, writesOnly: Bool)
  case unpause
  case resetStatistics
  case forgetSlowRequests
  case forgetDenials
  /// A client of the sender has sent MONITOR. This is repeated for as long as there is one.
  case monitor
  /// Lines for those clients, with the sender's turn in monotonic nanoseconds.
  case monitored([UInt8], time: UInt64)

  /// Invalidations for the client with this ID: one list of keys for each message; `nil`: all keys.
  /// The answer is empty unless that client is here.
  case invalidate(Int64, [[[UInt8]]?])

  func write(to writer: inout ByteWriter) {
    func add(_ kind: UInt8, _ numbers: [Int64] = [], flag: Bool = false, _ lists: [[[UInt8]]?] = [])
    {
      writer.u8(kind)
      writer.u8(flag ? 1 : 0)
      writer.varint(numbers.count)
      for number in numbers { writer.u64(UInt64(bitPattern: number)) }
      writer.varint(lists.count)
      for list in lists {
        writer.u8(list == nil ? 0 : 1)
        writer.blobs(list ?? [])
      }
    }
    switch self {
    case .counters: add(1)
    case .clients(let ids): add(2, ids ?? [], flag: ids != nil)
    case .metrics(let isOpenMetrics): add(3, flag: isOpenMetrics)
    case .readiness: add(4)
    case .close(let ids): add(5, ids)
    case .unblock(let id, let withError): add(6, [id], flag: withError)
    case .pause(let milliseconds, let writesOnly): add(7, [milliseconds], flag: writesOnly)
    case .unpause: add(8)
    case .resetStatistics: add(9)
    case .forgetSlowRequests: add(10)
    case .monitor: add(11)
    case .monitored(let lines, let time): add(12, [Int64(bitPattern: time)], [[lines]])
    case .invalidate(let id, let lists): add(13, [id], lists)
    case .remainingPause: add(14)
    case .forgetDenials: add(15)
    }
  }

  init(from reader: inout ByteReader) throws(ByteError) {
    let (kind, flag) = (try reader.u8("kind of request"), try reader.u8("flag") != 0)
    var (numbers, lists) = ([Int64](), [[[UInt8]]?]())
    for _ in 0..<(try reader.count("numbers", limit: reader.remaining)) {
      numbers.append(Int64(bitPattern: try reader.u64("number")))
    }
    for _ in 0..<(try reader.count("lists", limit: reader.remaining)) {
      let (isPresent, list) = (try reader.u8("presence") != 0, try reader.blobs("list"))
      lists.append(isPresent ? list : nil)
    }
    switch (kind, numbers.first) {
    case (1, _): self = .counters
    case (2, _): self = .clients(flag ? numbers : nil)
    case (3, _): self = .metrics(isOpenMetrics: flag)
    case (4, _): self = .readiness
    case (5, _): self = .close(numbers)
    case (6, let id?): self = .unblock(id, withError: flag)
    case (7, let milliseconds?): self = .pause(milliseconds: milliseconds, writesOnly: flag)
    case (8, _): self = .unpause
    case (9, _): self = .resetStatistics
    case (10, _): self = .forgetSlowRequests
    case (11, _): self = .monitor
    case (12, let time?):
      self = .monitored(lists.first??.first ?? [], time: UInt64(bitPattern: time))
    case (13, let id?): self = .invalidate(id, lists)
    case (14, _): self = .remainingPause
    case (15, _): self = .forgetDenials
    default: throw .malformed(field: "kind of request", offset: reader.offset)
    }
  }
}
