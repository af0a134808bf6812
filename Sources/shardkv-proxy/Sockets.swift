import Glibc
import KVBasics
import KVDaemon
import KVEventLoop
import KVProxyOptions

/// The listening sockets of the process, both its own and inherited ones. Connections wait in each
/// of them, so a worker must accept from each.
struct Sockets {
  enum Role: String {
    case clients, admin
    /// For clients, passed by systemd, which also chose the address.
    case given
  }

  private(set) var all: [(role: Role, socket: ListeningSocket)] = []

  /// Where to report that this process serves; `nil`: no process waits for that.
  private(set) var predecessor: Int32?

  /// The first inherited descriptor, after the standard streams.
  static let firstInherited: Int32 = 3
  /// Names the roles of the sockets that a predecessor passes on, and the descriptor at which it
  /// waits for news.
  static let variable = "SHARDKV_PROXY_SOCKETS"

  /// Takes the sockets that a predecessor or systemd (sd_listen_fds(3)) passes on.
  init() {
    func variable(_ name: String) -> String? { getenv(name).map { String(cString: $0) } }
    var roles: [Role] = []
    if let text = variable(Self.variable) {
      roles = text.split(separator: " ").compactMap { Role(rawValue: String($0)) }
      predecessor = Self.firstInherited + Int32(roles.count)
    } else if variable("LISTEN_PID") == "\(getpid())", let count = Int(variable("LISTEN_FDS") ?? "")
    {
      let names = (variable("LISTEN_FDNAMES") ?? "").split(
        separator: ":", omittingEmptySubsequences: false)
      roles = (0..<max(0, min(count, 1_000))).map { index in
        index < names.count && names[index] == "admin" ? .admin : .given
      }
    }
    for (index, role) in roles.enumerated() {
      if let socket = ListeningSocket(inherited: Self.firstInherited + Int32(index)) {
        all.append((role, socket))
      }
    }
    // Not for programs that this one starts.
    for name in [Self.variable, "LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES"] { unsetenv(name) }
  }

  /// Opens sockets at these addresses, at least one for each of `workers`. Inherited sockets are
  /// used first, and those that are not needed are closed.
  mutating func openForClients(
    _ addresses: [String], workers: Int, _ loop: Loop
  ) throws(Failure) -> [ListeningSocket] {
    var open: [ListeningSocket] = []
    let given = all.filter { $0.role == .given }.map(\.socket)
    let places = given.isEmpty ? addresses : unique(given.map(\.address))
    for place in places {
      var here = given.isEmpty ? take(.clients, at: place) : given.filter { $0.address == place }
      if here.isEmpty { here = [try openFirst(place, loop)] }
      for copied in 0..<max(0, workers - here.count) {
        // An inherited socket may not share its port: then all threads accept from the same socket.
        guard
          let more = (try? loop.openSocket(on: here[0].address, sharesPort: true))
            ?? here[copied % here.count].copy()
        else {
          throw Failure(
            .temporary,
            "cannot listen at \(place): the system has no file descriptor left")
        }
        here.append(more)
      }
      open += here
    }
    drop(.clients)
    all += open.filter { socket in !given.contains(socket) }
      .map { (given.isEmpty ? Role.clients : .given, $0) }
    return open
  }

  /// Opens the admin port. If that fails, the proxy still serves clients.
  mutating func openForAdmin(_ address: String?, _ loop: Loop, _ log: EventLog) -> ListeningSocket?
  {
    var open: ListeningSocket?
    if let address {
      do throws(LoopError) {
        open = take(.admin, at: address).first
        if open == nil { open = try loop.openSocket(on: address, sharesPort: false) }
      } catch {
        log.write(
          .warning,
          "no admin port: \(error); choose another address with --admin-listen")
      }
    }
    drop(.admin)
    if let open { all.append((.admin, open)) }
    return open
  }

  /// Refuses an address at which another process listens already: sharing the port would take some
  /// of its clients.
  private func openFirst(_ address: String, _ loop: Loop) throws(Failure) -> ListeningSocket {
    do throws(LoopError) {
      return try loop.openSocket(on: try loop.freeAddress(address), sharesPort: true)
    } catch {
      guard error.mayPass else {
        throw Failure(.configuration, "\(error); choose another address with --listen")
      }
      throw Failure(
        .temporary,
        "\(error). This may be temporary: start the proxy again, or choose another address with "
          + "--listen")
    }
  }

  /// Port 0 matches the port that the system chose.
  private mutating func take(_ role: Role, at address: String) -> [ListeningSocket] {
    guard let wanted = Endpoint(address) else { return [] }
    var port = wanted.port
    var taken: [ListeningSocket] = []
    var others: [(role: Role, socket: ListeningSocket)] = []
    for candidate in all {
      if candidate.role == role, let here = Endpoint(candidate.socket.address),
        here.host == wanted.host || isName(wanted.host), port == 0 || here.port == port
      {
        port = here.port
        taken.append(candidate.socket)
      } else {
        others.append(candidate)
      }
    }
    all = others
    return taken
  }

  private mutating func drop(_ role: Role) {
    all.removeAll { candidate in
      guard candidate.role == role else { return false }
      candidate.socket.close()
      return true
    }
  }

  private func isName(_ host: String) -> Bool {
    !host.contains(":") && host.contains(where: \.isLetter)
  }
}

/// Each address once, in the order of their first occurrence.
func unique(_ addresses: [String]) -> [String] {
  var seen: Set<String> = []
  return addresses.filter { seen.insert($0).inserted }
}
