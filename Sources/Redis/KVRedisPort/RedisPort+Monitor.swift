import KVLinks
import KVRESP
import KVRedisCommands
import KVRedisSessions

/// A request as a monitor sees it.
struct MonitoredCommand: Sendable {
  let request: RESPRequest
  let command: CommandDescription
  let database: Int
}

/// MONITOR: clients that see the commands of all clients of this node and its siblings, as these
/// arrive. Those of a transaction are shown when it has been carried out.
extension RedisPort {
  /// Longer arguments, and more of them, are left out, so that one request cannot fill the memory.
  private static let shownBytesMax: Int = 64 << 10

  @inline(__always)
  var isMonitored: Bool { !monitors.isEmpty || siblings.haveMonitor }

  mutating func followMonitoring(of client: RedisClient) {
    monitors.removeAll { $0 == client.connection }
    guard client.session.isMonitor else { return }
    monitors.append(client.connection)
    repeatAtSiblings(.monitor, for: client)
    siblings.announceMonitor(now: now.monotonic)
  }

  mutating func show(
    _ request: RESPRequest, _ command: CommandDescription, _ step: Step, of client: RedisClient
  ) {
    let shown = MonitoredCommand(
      request: request.alone, command: command, database: client.session.selectedDatabase)
    switch step.action {
    case .commit where !client.unshown.isEmpty: return client.unshown.append(shown)
    case _ where client.session.isQueued(command):
      if client.session.wasAdmitted { client.unshown.append(shown) }
      return
    case .answer(let bytes) where bytes.first == UInt8(ascii: "-"): break
    default: if command.name == "exec" { for queued in client.unshown { show(queued, of: client) } }
    }
    if command.name == "exec" || !client.session.isInTransaction { client.unshown = [] }
    if client.session.wasAdmitted { show(shown, of: client) }
  }

  /// Shows EXEC, and before it the commands if they have run.
  mutating func showTransaction(of client: RedisClient, _ result: Transaction.Result) {
    let hasRun = if case .applied = result { true } else { false }
    for shown in client.unshown.suffix(hasRun ? .max : 1) { show(shown, of: client) }
    client.unshown = []
  }

  /// As in Redis, administrative commands are not shown, because they may contain secrets.
  private mutating func show(_ shown: MonitoredCommand, of client: RedisClient) {
    let (request, command) = (shown.request, shown.command)
    guard !command.flags.contains(.admin) else { return }
    let time: String = "\(now.wall / 1_000).\(String(now.wall % 1_000 + 1_000).dropFirst())000"
    let head: String = "+\(time) [\(shown.database) \(client.from)]"
    let line: [UInt8] = head.utf8 + Self.quoted(request, command) + [0x0D, 0x0A]
    if siblings.haveMonitor { siblings.show(line, now: now.monotonic) }
    if siblings.addresses.isEmpty {
      tellMonitors(line, besides: client.connection)
    } else if !monitors.isEmpty {
      siblings.hold(
        .init(bytes: line, time: now.monotonic, sender: client.connection), now: now.monotonic)
    }
  }

  mutating func tellMonitors(_ lines: [UInt8], besides sender: ConnectionID?) {
    for monitor in monitors where monitor != sender {
      // The user may have lost the right since. No line may overtake the answer to MONITOR.
      guard let client = clients.client(of: monitor), client.awaitedConfirmations == 0,
        client.mayMonitor
      else { continue }
      push(lines, to: client)
    }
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
