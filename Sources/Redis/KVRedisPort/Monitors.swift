import KVLinks
import KVRESP
import KVRedisCommands
import KVRedisSessions

/// A request as a monitor sees it.
struct MonitoredCommand: Sendable {
  /// Longer arguments, and more of them, are left out, so that one request cannot fill the memory.
  private static let shownBytesMax = 64 << 10

  let request: RESPRequest
  let command: CommandDescription
  let database: Int

  /// - Parameter wall: milliseconds since 1970.
  func line(from address: String, at wall: UInt64) -> [UInt8] {
    let time = "\(wall / 1_000).\(String(wall % 1_000 + 1_000).dropFirst())000"
    return "+\(time) [\(database) \(address)]".utf8 + Self.quoted(request, command) + [0x0D, 0x0A]
  }

  private static func quoted(_ request: RESPRequest, _ command: CommandDescription) -> [UInt8] {
    // HELLO can have a password after any of its options.
    let secrets: Int = command.name == "auth" ? 1 : command.name == "hello" ? 2 : .max
    var text: [UInt8] = []
    for place in request.indices {
      guard text.count < shownBytesMax else {
        return text + " \"... (\(request.count - place) more arguments)\"".utf8
      }
      let argument: ArraySlice<UInt8> =
        place < secrets ? request.bytes[request.range(place)] : ArraySlice("(redacted)".utf8)
      text += " \"".utf8
      for byte in argument.prefix(shownBytesMax) { escape(byte, into: &text) }
      if argument.count > shownBytesMax {
        text += "... (\(argument.count - shownBytesMax) more bytes)".utf8
      }
      text.append(UInt8(ascii: "\""))
    }
    return text
  }

  private static func escape(_ byte: UInt8, into text: inout [UInt8]) {
    switch byte {
    case UInt8(ascii: "\""), UInt8(ascii: "\\"): text += [UInt8(ascii: "\\"), byte]
    case 0x20..<0x7F: text.append(byte)
    case 0x07: text += "\\a".utf8
    case 0x08: text += "\\b".utf8
    case 0x09: text += "\\t".utf8
    case 0x0A: text += "\\n".utf8
    case 0x0D: text += "\\r".utf8
    default: text += "\\x\(String(Int(byte) + 0x100, radix: 16).dropFirst())".utf8
    }
  }
}

/// MONITOR: clients that see the commands of all clients of this node and its siblings, as these
/// arrive. Those of a transaction are shown when it has been carried out.
struct Monitors: Sendable {
  /// The clients of this port that have sent MONITOR.
  private var connections: [ConnectionID] = []

  @inline(__always)
  var isEmpty: Bool { connections.isEmpty }

  mutating func remove(_ client: RedisClient) { connections.removeAll { $0 == client.connection } }

  /// The client has begun or ended to monitor.
  mutating func follow(_ client: RedisClient, _ clients: inout RedisConnections) {
    remove(client)
    guard client.session.isMonitor else { return }
    connections.append(client.connection)
    clients.repeatAtSiblings(.monitor, for: client)
    clients.siblings.announceMonitor(now: clients.now.monotonic)
  }

  func show(
    _ request: RESPRequest, _ command: CommandDescription, _ step: Step, of client: RedisClient,
    _ clients: inout RedisConnections
  ) {
    let shown = MonitoredCommand(
      request: request.alone, command: command, database: client.session.selectedDatabase)
    switch step.action {
    case .commit where !client.unshown.isEmpty: return client.unshown.append(shown)
    case _ where client.session.isQueued(command):
      if client.session.wasAdmitted { client.unshown.append(shown) }
      return
    case .answer(let bytes) where bytes.first == UInt8(ascii: "-"): break
    default:
      for queued in client.unshown where command.name == "exec" {
        show(queued, of: client, &clients)
      }
    }
    if command.name == "exec" || !client.session.isInTransaction { client.unshown = [] }
    if client.session.wasAdmitted { show(shown, of: client, &clients) }
  }

  /// Shows EXEC, and before it the commands if they have run.
  func showTransaction(
    of client: RedisClient, _ result: Transaction.Result, _ clients: inout RedisConnections
  ) {
    let hasRun = if case .applied = result { true } else { false }
    for shown in client.unshown.suffix(hasRun ? .max : 1) { show(shown, of: client, &clients) }
    client.unshown = []
  }

  /// As in Redis, administrative commands are not shown, because they may contain secrets.
  private func show(
    _ shown: MonitoredCommand, of client: RedisClient, _ clients: inout RedisConnections
  ) {
    guard !shown.command.flags.contains(.admin) else { return }
    let (line, now) = (shown.line(from: client.from, at: clients.now.wall), clients.now.monotonic)
    if clients.siblings.haveMonitor { clients.siblings.show(line, now: now) }
    if clients.siblings.addresses.isEmpty {
      tell(line, besides: client.connection, &clients)
    } else if !isEmpty {
      clients.siblings.hold(.init(bytes: line, time: now, sender: client.connection), now: now)
    }
  }

  func tell(_ lines: [UInt8], besides sender: ConnectionID?, _ clients: inout RedisConnections) {
    for monitor in connections where monitor != sender {
      // The user may have lost the right since. No line may overtake the answer to MONITOR.
      guard let client = clients.client(of: monitor), client.awaitedConfirmations == 0,
        client.mayMonitor
      else { continue }
      clients.push(lines, to: client)
    }
  }
}
