import KVBasics
import KVLinks
import KVNode
import KVRESP

/// A Redis client on a simulated host, with one connection to each address.
final class RedisProcess: SimulatedProcess {
  private struct Link {
    var address: String
    var parser = ReplyParser()
    var waiting: [(LabRedisClient.Answer) -> Void] = []
  }

  private struct Request {
    var arguments: [[UInt8]]
    var address: String
    var completion: (LabRedisClient.Answer) -> Void
  }

  private(set) var messages: [RESPReply] = []
  private var requests: [Request] = []
  private var links: [ConnectionID: Link] = [:]
  private var nextConnection: UInt64 = 1
  private var isLeaving = false

  var nextDeadline: UInt64? { nil }

  func submit(
    _ arguments: [[UInt8]], to address: String,
    completion: @escaping (LabRedisClient.Answer) -> Void
  ) {
    requests.append(Request(arguments: arguments, address: address, completion: completion))
  }

  /// Closes all connections in the next turn. Open requests get no answer.
  func leave() { isLeaving = true }

  func turn(_ now: Moment, _ inputs: [NodeInput]) -> NodeEffects {
    var effects = NodeEffects()
    for case .link(let link) in inputs {
      switch link {
      case .accepted, .connected, .finished, .congested, .name, .certified: break
      case .received(let connection, let bytes): receive(bytes, on: connection)
      case .closed(let connection, _, _):
        for completion in links.removeValue(forKey: connection)?.waiting ?? [] {
          completion(.lost)
        }
      }
    }
    let new = requests
    requests = []
    for request in new { send(request, &effects) }
    if isLeaving {
      effects.links += links.keys.sorted().map { .close($0) }
      (links, isLeaving) = ([:], false)
    }
    return effects
  }

  private func receive(_ bytes: [UInt8], on connection: ConnectionID) {
    links[connection]?.parser.append(bytes)
    while let reply = try? links[connection]?.parser.next() {
      let isInvalidation =
        if case .push(let parts) = reply { parts.first == .bulk("invalidate") } else { false }
      if isInvalidation || links[connection]?.waiting.isEmpty ?? true {
        messages.append(reply)
      } else {
        links[connection]?.waiting.removeFirst()(.reply(reply))
      }
    }
  }

  private func send(_ request: Request, _ effects: inout NodeEffects) {
    let known = links.filter { $0.value.address == request.address }.keys.min()
    let connection = known ?? ConnectionID(.redis, nextConnection)
    if known == nil {
      nextConnection += 1
      links[connection] = Link(address: request.address)
      effects.links.append(.connect(connection, request.address))
    }
    links[connection]?.waiting.append(request.completion)
    var bytes = Array("*\(request.arguments.count)\r\n".utf8)
    for argument in request.arguments {
      bytes += Array("$\(argument.count)\r\n".utf8) + argument + [0x0D, 0x0A]
    }
    // Requests that are sent together arrive together, as with a real socket.
    if case .send(connection, let earlier)? = effects.links.last {
      effects.links[effects.links.count - 1] = .send(connection, earlier + bytes)
    } else {
      effects.links.append(.send(connection, bytes))
    }
  }
}
