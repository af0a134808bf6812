import KVLinks

/// The known addresses of hosts that are given by name.
///
/// A name server that does not answer can block a lookup for many seconds, so each lookup has its
/// own thread, which ends with the answer. In the meantime, and if a lookup finds no address, the
/// last known addresses stay in use. A connection that is still being opened when the answer comes
/// continues with the new addresses, because an address that is gone may stay silent for long.
struct HostNames {
  struct Answer: Sendable {
    var name: String
    var found: Result<[String], LoopError>
  }

  private struct Host {
    /// IP addresses in the order in which they are to be tried.
    var addresses: [String] = []
    /// Connections that were begun since the last answer.
    var waiting: [Connection] = []
    /// The connection for which the last lookup was started.
    var requester: ConnectionID?
    var isAsked = false
    /// Whether other code looks the name up, and reports changes.
    var isTaught = false
    /// Whether the latest lookup found no address.
    var isLost = false

    /// Returns those of ``waiting`` that are trying none of ``addresses``, and forgets all.
    mutating func takeWaiting() -> [Connection] {
      defer { waiting = [] }
      return waiting.filter { $0.address.map { !addresses.contains($0) } ?? true }
    }
  }

  /// The most names that are remembered; above that, unused ones are forgotten.
  static let rememberedMax = 4_096
  /// The most lookups at a time.
  static let questionsMax = 64

  /// Returns the IP addresses of a name. It may block.
  typealias Resolver = @Sendable (String) throws(LoopError) -> [String]

  let answers = Mailbox<Answer>()
  let resolve: Resolver
  private var hosts: [String: Host] = [:]
  private var questions = 0

  init(_ resolve: @escaping Resolver) { self.resolve = resolve }

  /// The known addresses of a host; also starts another lookup. If there are none, the connection
  /// waits for ``take(_:)``.
  mutating func addresses(
    of name: String, for connection: Connection
  ) throws(LoopError) -> [String] {
    if hosts[name] == nil, hosts.count >= Self.rememberedMax {
      hosts = hosts.filter { $0.value.isAsked || $0.value.isTaught }
    }
    var host = hosts[name] ?? Host(requester: connection.id)
    if !host.isTaught, !host.isAsked, questions < Self.questionsMax {
      host.isAsked = tryStartingThread { [answers, resolve] in
        let found = Result { () throws(LoopError) in try resolve(name) }
        answers.send(Answer(name: name, found: found))
      }
      host.requester = connection.id
      if host.isAsked { questions += 1 }
    }
    if host.isAsked {
      host.waiting.removeAll { $0.phase != .connecting }
      host.waiting.append(connection)
    } else if host.addresses.isEmpty {
      throw LoopError("too many names are being looked up")
    }
    hosts[name] = host
    return host.addresses
  }

  /// Takes the result of a lookup.
  /// - Returns: the connections that waited for it, or are trying an address that the name no
  ///   longer has; and the connection for which it is news that the name no longer resolves, or
  ///   resolves again.
  mutating func take(_ answer: Answer) -> (waiting: [Connection], news: ConnectionID?) {
    questions -= 1
    guard var host = hosts[answer.name], !host.isTaught else { return ([], nil) }
    let wasLost = host.isLost
    switch answer.found {
    case .success(let addresses):
      host.isLost = false
      // A different order of the same addresses is no reason to start again with one that does not
      // answer.
      if Set(addresses) != Set(host.addresses) { host.addresses = addresses }
    case .failure: host.isLost = true
    }
    let waiting = host.takeWaiting()
    host.isAsked = false
    hosts[answer.name] = host
    return (waiting, host.isLost == wasLost ? nil : host.requester)
  }

  /// Sets the addresses of a name that other code looks up from now on.
  /// - Returns: the connections that waited for them.
  mutating func learn(_ addresses: [String], of name: String) -> [Connection] {
    var host = hosts[name] ?? Host()
    host.addresses = addresses
    hosts[name] = Host(addresses: addresses, isTaught: true)
    return host.takeWaiting()
  }

  /// Moves an address to the beginning, because it answers, or to the end, because it is being
  /// tried. A caller may give up before all addresses were tried, so the next connection must begin
  /// with another one.
  mutating func move(_ address: String, of name: String, toFront: Bool) {
    guard var addresses = hosts[name]?.addresses, let place = addresses.firstIndex(of: address)
    else { return }
    addresses.remove(at: place)
    addresses.insert(address, at: toFront ? 0 : addresses.count)
    hosts[name]?.addresses = addresses
  }
}
