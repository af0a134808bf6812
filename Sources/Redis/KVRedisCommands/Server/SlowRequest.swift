import KVBasics
import KVRESP

/// A request that took long, for SLOWLOG.
package struct SlowRequest: Hashable, Sendable {
  package fileprivate(set) var number: Int64
  /// Seconds since 1970.
  package let time: Int64
  package let microseconds: Int64
  /// The arguments, shortened.
  let arguments: [[UInt8]]
  let address: [UInt8]
  let client: [UInt8]

  /// As many arguments as Redis keeps, and as many bytes of each.
  private static let (argumentsMax, bytesMax) = (32, 128)

  package init(
    number: Int64, time: Int64, microseconds: Int64, _ command: KeyedCommand, address: String,
    client: [UInt8]
  ) {
    self.number = number
    self.time = time
    self.microseconds = microseconds
    self.address = Array(address.utf8)
    self.client = client
    let (first, count) = command.argumentsAsSent(limit: Self.argumentsMax)
    var shown = first.prefix(Self.argumentsMax).map { argument -> [UInt8] in
      let rest = argument.count - Self.bytesMax
      let head = Array(argument.prefix(Self.bytesMax))
      return rest > 0 ? head + "... (\(rest) more bytes)".utf8 : head
    }
    let rest = count - Self.argumentsMax
    if rest > 0 { shown[shown.count - 1] = Array("... (\(rest + 1) more arguments)".utf8) }
    arguments = shown
  }

  package var reply: RESPReply {
    .array([
      .integer(number), .integer(time), .integer(microseconds),
      .array(arguments.map { .bulk($0) }), .bulk(address), .bulk(client),
    ])
  }
}

/// The latest slow requests, the newest first.
package struct SlowLog: Sendable {
  package private(set) var requests: [SlowRequest] = []
  private var nextNumber: Int64 = 0
  /// How long a request takes at least that is recorded.
  package static let microsecondsMin: Int64 = 10_000
  private static let countMax = 128

  package init() {}

  package mutating func add(
    time: Int64, microseconds: Int64, _ command: KeyedCommand, address: String, client: [UInt8]
  ) {
    requests.insert(
      SlowRequest(
        number: nextNumber, time: time, microseconds: microseconds, command, address: address,
        client: client), at: 0)
    nextNumber += 1
    if requests.count > Self.countMax { requests.removeLast() }
  }

  package mutating func removeAll() { requests = [] }

  /// Adds the log of another replica of the machine. The numbers still rise with each request.
  package mutating func add(_ other: SlowLog) {
    nextNumber = nextNumber.addingClamped(other.nextNumber)
    let all = (requests + other.requests).sorted {
      ($0.time, $0.number, $0.microseconds) > ($1.time, $1.number, $1.microseconds)
    }
    requests = Array(all.prefix(Self.countMax))
    for place in requests.indices { requests[place].number = nextNumber - 1 - Int64(place) }
  }

  package func write(to writer: inout ByteWriter) {
    writer.varint(Int(nextNumber))
    writer.varint(requests.count)
    for request in requests { request.write(to: &writer) }
  }

  package init(from reader: inout ByteReader) throws(ByteError) {
    nextNumber = Int64(try reader.count("next number"))
    for _ in 0..<(try reader.count("requests", limit: Self.countMax)) {
      requests.append(try SlowRequest(from: &reader))
    }
  }
}

extension SlowRequest {
  fileprivate func write(to writer: inout ByteWriter) {
    for value in [number, time, microseconds, Int64(arguments.count)] { writer.varint(Int(value)) }
    for text in [address, client] + arguments { writer.blob(text) }
  }

  fileprivate init(from reader: inout ByteReader) throws(ByteError) {
    (number, time) = try (Int64(reader.count("number")), Int64(reader.count("time")))
    microseconds = Int64(try reader.count("duration"))
    let count = try reader.count("arguments", limit: Self.argumentsMax)
    (address, client) = try (reader.blob("address"), reader.blob("name"))
    arguments = try (0..<count).map { _ throws(ByteError) in try reader.blob("argument") }
  }
}
