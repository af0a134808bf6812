import KVAccess
import KVBalancing
import KVBasics
import KVLinks
import KVProxy
import KVRESP

/// Asks several nodes for the state of the cluster, each on its own connection, because a
/// connection that serves clients may be busy with a long command.
struct Inquiry: Sendable {
  /// The results of one inquiry.
  struct Findings: Sendable {
    var views: [ClusterNodes] = []
    /// A node's answer to COMMAND, if it was asked.
    var commands: RESPReply?
    /// Why nodes did not answer.
    var problems: [String] = []
  }

  private struct Question: Sendable {
    let connection: ConnectionID
    let address: BackendAddress
    var endsAt: UInt64
    var parser = ReplyParser(limits: .standard)
    var endpoints: ClusterEndpoints?
    var awaited: [Item]
  }

  private enum Item: Sendable { case logIn, ping, slots, nodes, commands }

  /// With so many answers the inquiry ends, without waiting for the others.
  static let viewsWanted = 2
  /// How long the second answer may take after the first.
  private static let hurry: UInt64 = 50 * nanosecondsPerMillisecond

  private var questions: [Question] = []
  private var found = Findings()
  private var nextConnection: UInt64 = 1
  private(set) var isUnderWay = false

  /// When a node has been silent for too long; `.max`: no node is being asked.
  var deadline: UInt64 { questions.map(\.endsAt).min() ?? .max }

  /// Asks these nodes, once the present inquiry has ended.
  mutating func begin(
    _ nodes: [BackendAddress], withCommands: Bool, _ settings: RedisProxySettings, now: UInt64,
    _ links: inout [LinkEffect]
  ) {
    found = Findings()
    isUnderWay = true
    let portKind = settings.nodesUseTLS ? PortKind.secureProxyChecks : .proxyChecks
    for (place, address) in nodes.enumerated() {
      let connection = ConnectionID(portKind, nextConnection)
      nextConnection += 1
      var requests: [(Item, [String])] = [
        (.ping, ["PING"]), (.slots, ["CLUSTER", "SLOTS"]), (.nodes, ["CLUSTER", "NODES"]),
      ]
      if withCommands, place == 0 { requests.append((.commands, ["COMMAND"])) }
      var bytes: [UInt8] = []
      if let credentials = settings.upstream {
        bytes = RESPRequest([Array("AUTH".utf8)] + credentials.words).bytes
        requests.insert((.logIn, []), at: 0)
      }
      for (_, words) in requests where !words.isEmpty {
        bytes += RESPRequest(words.map { Array($0.utf8) }).bytes
      }
      links.append(.connect(connection, address.text))
      links.append(.send(connection, bytes))
      questions.append(
        Question(
          connection: connection, address: address,
          endsAt: now.addingClamped(settings.timeouts.question), awaited: requests.map(\.0)))
    }
  }

  /// Returns the findings once, when no node is being asked any more.
  mutating func takeFindings() -> Findings? {
    guard isUnderWay, questions.isEmpty else { return nil }
    isUnderWay = false
    defer { found = Findings() }
    return found
  }

  /// Gives up nodes that are silent for too long.
  mutating func expire(now: UInt64, _ links: inout [LinkEffect]) {
    for question in questions where question.endsAt <= now {
      end(question.connection, "it did not answer in time", &links)
    }
  }

  mutating func receive(_ input: LinkInput, now: UInt64, _ links: inout [LinkEffect]) {
    defer {
      // With one answer, do not wait long for the others: they may come from nodes that have
      // failed.
      if !found.views.isEmpty {
        let end = found.views.count < Self.viewsWanted ? now.addingClamped(Self.hurry) : now
        for place in questions.indices where questions[place].awaited.contains(.nodes) {
          questions[place].endsAt = min(questions[place].endsAt, end)
        }
      }
    }
    switch input {
    case .received(let connection, let bytes):
      guard let place = questions.firstIndex(where: { $0.connection == connection }) else { return }
      questions[place].parser.append(bytes)
      do throws(ReplyError) {
        while let reply = try questions[place].parser.next() {
          if let problem = take(reply, from: place) { return end(connection, problem, &links) }
          if questions[place].awaited.isEmpty { return end(connection, nil, &links) }
        }
      } catch {
        end(connection, error.description, &links)
      }
    case .closed(let connection, let reason, _): end(connection, reason, &links)
    case .finished(let connection): end(connection, "closed by the node", &links)
    case .accepted, .connected, .congested, .name, .certified: break
    }
  }

  /// - Returns: why this node's answer cannot be used; `nil`: it can.
  private mutating func take(_ reply: RESPReply, from place: Int) -> String? {
    let address = questions[place].address
    switch questions[place].awaited.removeFirst() {
    case .logIn, .ping:
      if case .error(let text, _) = reply { return String(decoding: text, as: UTF8.self) }
    // A server without a cluster gives this answer again to the next question.
    case .slots: questions[place].endpoints = ClusterEndpoints(reply)
    case .nodes:
      switch reply {
      case .bulk(let text), .verbatim(_, let text):
        guard
          let view = ClusterNodes(
            String(decoding: text, as: UTF8.self), asked: address,
            endpoints: questions[place].endpoints)
        else { return "its answer to CLUSTER NODES lists no node" }
        found.views.append(view)
      case .error(let text, _):
        let words = String(decoding: text, as: UTF8.self)
        guard words.contains("cluster support disabled") else { return words }
        found.views.append(ClusterNodes(alone: address))
      default: return "its answer to CLUSTER NODES is not a text"
      }
    case .commands: found.commands = reply
    }
    return nil
  }

  private mutating func end(
    _ connection: ConnectionID, _ problem: String?, _ links: inout [LinkEffect]
  ) {
    guard let place = questions.firstIndex(where: { $0.connection == connection }) else { return }
    let address = questions.remove(at: place).address
    if let problem { found.problems.append("\(address): \(problem)") }
    links.append(.close(connection))
  }
}

extension Credentials {
  /// The arguments of AUTH.
  var words: [[UInt8]] { (user.map { [$0] } ?? []) + [password] }
}
