import Glibc
import KVBasics
import KVEventLoop
import KVTLS
import KVWire

/// Problems of a node's files and ports that its operator must fix.
struct Upkeep {
  typealias Notice = NodeStatus.Notice

  /// The last saved files that could not be used; `nil`: the newest are in effect.
  private(set) var refusal: Notice?
  /// The HTTP port, until it is open.
  private(set) var latePort: LatePort?
  private var reminder = ExpiryReminder()

  init(latePort: LatePort? = nil) { self.latePort = latePort }

  /// The last saved files are in effect.
  mutating func accepted() { refusal = nil }

  /// The last saved files cannot be used, so the previous ones remain in effect.
  /// - Parameters:
  ///   - kind: of the notice.
  ///   - what: the kind of file, such as `settings`.
  mutating func refused(_ kind: String, _ what: String, _ error: any Error) {
    let reason = "\(error)".split(separator: "\n").joined(separator: "; ")
    refusal = Notice(
      kind,
      "The newest \(what) are not in use: \(reason). Correct them before the next start.")
  }

  /// The HTTP port after it was opened. Returned once.
  mutating func takePort() -> (socket: ListeningSocket, limits: PortLimits)? {
    guard let port = latePort, let socket = port.opened.takeAll().first else { return nil }
    latePort = nil
    return (socket, port.limits)
  }

  /// All current notices, and those to log now.
  mutating func notices(
    _ expiry: CertificateExpiry?, _ now: Moment
  ) -> (all: [Notice], line: String?) {
    var notices: [Notice] = []
    var line: String?
    if let refusal { notices.append(refusal) }
    if let text = expiry?.notice(at: Int64(now.wall / 1_000)) {
      notices.append(Notice("certificate", text))
      if reminder.isDue(at: now.monotonic) { line = text }
    }
    if let latePort { notices.append(Notice("port", "\(latePort.sentence).")) }
    return (notices, line)
  }
}

/// A port that could not be opened at the start. A thread retries, because name resolution may be
/// slow.
struct LatePort {
  /// The reason, without a full stop.
  let sentence: String
  let limits: PortLimits
  /// Receives the socket.
  let opened = Mailbox<ListeningSocket>()

  /// - Parameter pause: microseconds between attempts.
  init(_ endpoint: String, _ limits: PortLimits, _ error: LoopError, pause: UInt32 = 1_000_000) {
    sentence = "This replica cannot serve HTTP yet and keeps trying: \(error)"
    self.limits = limits
    startThread { [opened] in
      let loop = Loop()
      while true {
        usleep(pause)
        if let socket = try? loop.openSocket(on: endpoint, sharesPort: false) {
          return opened.send(socket)
        }
      }
    }
  }
}
