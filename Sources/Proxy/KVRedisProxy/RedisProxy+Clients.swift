import KVBasics
import KVLinks
import KVPorts
import KVRESP
import KVRedisSessions

/// Client connections and their requests.
extension RedisProxy {
  mutating func accept(_ connection: ConnectionID, from: String) {
    let (worker, settings, now) = (worker, settings, now.monotonic)
    let client = clients.add(connection) { place, number in
      // Unique among the clients of all workers.
      let id = Int64(number - 1) * Int64(worker.count) + Int64(worker.number) + 1
      return ProxyClient(
        connection, from: from, place: place, number: number,
        RedisSession(id: id, settings: settings.server),
        settings.accounts.asksForLogin ? .stranger : settings.limits.request, now: now)
    }
    counters.connections += 1
    let most = settings.connectionsPerAddressMax
    guard addressCounts.enter(client.host) > most, most > 0 else { return }
    client.answers.output = Array("-ERR max number of clients of one address reached\r\n".utf8)
    end(client)
  }

  mutating func receive(_ input: LinkInput, from client: ProxyClient) {
    switch input {
    case .received(_, let bytes):
      guard !client.isClosing else { return }
      client.parser.append(bytes)
      client.lastRequestAt = now.monotonic
      serve(client)
      clients.mark(client)
    case .finished:
      client.isFinished = true
      // Nobody would receive the answer of the blocking command.
      if client.isBlocked || client.isSubscriber { return end(client) }
      clients.mark(client)
    case .congested(_, let isCongested):
      client.isCongested = isCongested
      clients.mark(client)
    case .closed: forget(client)
    case .accepted, .connected, .name, .certified: break
    }
  }

  /// Closes the connection of a client after the remaining bytes were sent.
  mutating func end(_ client: ProxyClient) {
    if client.isGone { return }
    if !client.answers.output.isEmpty {
      effects.links.append(.send(client.connection, client.answers.output))
      client.answers.output = []
    }
    effects.links.append(.close(client.connection))
    forget(client)
  }

  private mutating func forget(_ client: ProxyClient) {
    client.isGone = true
    clients.remove(client)
    addressCounts.leave(client.host)
    // An element must not be popped for a client that has left, so close the connections on which
    // it waits.
    for upstream in client.own { drop(upstream) }
    client.own = []
    for held in client.refused { pendingBytes -= held.bytes.count }
    client.refused = []
  }

  /// Starts the client's next requests, as far as possible.
  mutating func serve(_ client: ProxyClient) {
    client.isStalled = false
    do throws(ProtocolError) {
      while mayBegin(client) {
        if let delayed = client.delayed {
          client.delayed = nil
          begin(delayed, client)
        } else if let request = try client.parser.next() {
          begin(request, client)
        } else {
          break
        }
      }
    } catch {
      refuse(error, client)
    }
    limitInput(of: client)
  }

  private mutating func mayBegin(_ client: ProxyClient) -> Bool {
    if client.isClosing || client.isGone { return false }
    if client.isBarred {
      guard client.answers.isEmpty else {
        client.isStalled = true
        return false
      }
      client.isBarred = false
      client.blockingRight = nil
    }
    if client.answers.count >= settings.limits.pipelineMax || client.isCongested {
      client.isStalled = true
      return false
    }
    if pendingBytes > settings.limits.pendingBytesMax {
      client.isStalled = true
      if !client.isCrowded { crowded.append(client) }
      client.isCrowded = true
      return false
    }
    return true
  }

  /// Stops reading from a client while its requests cannot be answered.
  private mutating func limitInput(of client: ProxyClient) {
    let isPaused = client.isStalled && client.parser.bufferedBytes > Self.inputBytesMax
    guard isPaused != client.isPaused, !client.isGone else { return }
    client.isPaused = isPaused
    effects.links.append(isPaused ? .pause(client.connection) : .resume(client.connection))
  }

  private static var inputBytesMax: Int { 256 << 10 }

  mutating func refuse(_ error: ProtocolError, _ client: ProxyClient) {
    effects.events.append(
      LogEvent(.warning, "Redis client \(client.from) sent \(error.summary)"))
    let request = client.answers.open()
    give(request, error.reply.map { [0x2D] + $0 + [0x0D, 0x0A] } ?? [], client)
    client.isClosing = true
    clients.mark(client)
  }

  /// Answers a request, or sends it to the right node.
  mutating func execute(_ request: RESPRequest, _ client: ProxyClient) {
    counters.requests += 1
    guard let entry = cluster.commands.find(request) else { return refuseUnknown(request, client) }
    // The path of nearly all requests: the slot of one key decides where they go.
    if entry.treatment == .passed, entry.keyPlace > 0, client.isPlain,
      entry.accepts(argumentCount: request.count), entry.isReadOnly || client.session.mayWrite
    {
      let slot = Self.slot(request.bytes, request.range(Int(entry.keyPlace)))
      var flags: Call.Flags = entry.isReadOnly ? .isReadOnly : []
      if entry.isReadOnly, fitsReplica(request, entry, client) {
        flags.insert(.fitsReplica)
      } else if queue(request, slot: slot, client) {
        return
      }
      let call = client.call(client.answers.open(slot: slot), slot: slot, flags, at: now)
      return send(call, request.bytes, request.whole, client)
    }
    begin(request, entry, client)
  }
}
