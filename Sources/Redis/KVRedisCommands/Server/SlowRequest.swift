import KVRESP

/// A request that took long, for SLOWLOG.
package struct SlowRequest: Hashable, Sendable {
  package let number: Int64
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
}
