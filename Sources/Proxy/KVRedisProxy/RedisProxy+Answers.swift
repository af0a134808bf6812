import KVBalancing
import KVBasics
import KVLinks
import KVPorts
import KVRESP

/// Answers of nodes.
extension RedisProxy {
  mutating func receive(_ input: LinkInput, from upstream: Upstream) {
    switch input {
    case .connected:
      upstream.phase = .greeting
      upstream.activeAt = now.monotonic
    case .received(_, let bytes):
      upstream.activeAt = now.monotonic
      upstream.tally.receivedBytes &+= UInt64(bytes.count)
      upstream.replies.append(bytes)
      read(upstream)
      // Send what was held back while the node was silent.
      if upstream.hasUnsent { upstreams.mark(upstream) }
    case .finished: lose(upstream, .closed, "closed by the node")
    case .closed(_, let reason, _): lose(upstream, upstream.isReady ? .closed : .refused, reason)
    case .congested(_, let isCongested):
      upstream.isCongested = isCongested
      upstreams.mark(upstream)
    case .accepted, .name, .certified: break
    }
  }

  private mutating func read(_ upstream: Upstream) {
    do throws(ReplyError) {
      while let cut = try upstream.replies.next() {
        if case .greeting = upstream.phase {
          greet(upstream, cut)
        } else if upstream.feed != nil {
          deliver(upstream, cut)
        } else if upstream.calls.isEmpty || upstream.replies.bytes[cut.range.lowerBound] == 0x3E {
          // The node is about to close the connection, or sends something that was not requested.
          continue
        } else {
          take(cut, from: upstream)
        }
        if case .closed = upstream.phase { return }
      }
      let done = upstream.calls.isEmpty ? upstream.sentEnd : upstream.calls[0].start
      upstream.release(before: done)
      relieve(upstream)
      endRelieved(upstream)
    } catch {
      lose(upstream, .malformed, error.description)
    }
  }

  private mutating func greet(_ upstream: Upstream, _ cut: ReplyCutter.Cut) {
    let reply = upstream.replies.bytes[cut.range]
    // While a script keeps a node busy, it still accepts the commands that end the script.
    if reply.first == 0x2D, !reply.starts(with: Self.busy) {
      let reason = String(decoding: reply.dropFirst().dropLast(2), as: UTF8.self)
      return lose(upstream, .refused, reason)
    }
    upstream.greetings -= 1
    guard upstream.greetings == 0 else { return }
    if upstream.master != nil, !Self.isInSync(role: reply) {
      if let omitted = lostLine.admit(at: now.monotonic) {
        let text = "replica \(upstream.address) gets no reads until it is in sync with its master"
        effects.events.append(LogEvent(.info, text + omitted))
      }
      avoid(upstream)
      return drop(upstream)
    }
    upstream.phase = .ready
    upstreams.reached(upstream)
    upstreams.mark(upstream)
  }

  private static let busy = Array("-BUSY ".utf8)

  private mutating func take(_ cut: ReplyCutter.Cut, from upstream: Upstream) {
    let bytes = upstream.replies.bytes
    if cut.isTooLong {
      return finish(upstream, Joint.tooLong, 0..<Joint.tooLong.count)
    }
    let isError = bytes[cut.range.lowerBound] == 0x2D
    if upstream.calls[0].preludes > 0 {
      upstream.calls[0].preludes -= 1
      // EXEC itself only answers that something was refused.
      if isError, upstream.firstError == nil { upstream.firstError = Array(bytes[cut.range]) }
      return
    }
    guard isError || upstream.firstError != nil else { return finish(upstream, bytes, cut.range) }
    let first = upstream.firstError ?? Array(bytes[cut.range])
    upstream.firstError = nil
    guard isError || upstream.calls[0].flags.contains(.isConditional) else {
      return finish(upstream, bytes, cut.range)
    }
    let isRead = upstream.calls[0].flags.contains(.isReadOnly)
    if let redirection = Redirection(bytes[cut.range], from: upstream.address)
      ?? Redirection(first, from: upstream.address) ?? Redirection(first, ofRead: isRead)
    {
      return follow(redirection, upstream, reason: first)
    }
    upstream.tally.errors &+= 1
    let isBlock = upstream.calls[0].flags.contains(.isBlock)
    let error = isBlock && first.count > 1 ? Self.discarded(by: first, bytes[cut.range]) : first
    finish(upstream, error, 0..<error.count)
  }

  /// The answer to EXEC, with the reason why its commands were refused.
  private static func discarded(by first: [UInt8], _ answer: ArraySlice<UInt8>) -> [UInt8] {
    guard answer.starts(with: Array("-EXECABORT".utf8)), !first.elementsEqual(answer) else {
      return Array(answer)
    }
    return Array("-EXECABORT Transaction discarded because of: ".utf8) + first.dropFirst()
  }

  /// Removes the first call of a connection, and passes its answer on.
  private mutating func finish(_ upstream: Upstream, _ bytes: [UInt8], _ range: Range<Int>) {
    let call = upstream.calls[0]
    upstream.calls.removeFirst()
    pendingBytes -= Int(call.length)
    if call.flags.contains(.asksRole) { return take(role: bytes[range], of: upstream) }
    upstream.tally.answers &+= 1
    upstream.tally.firstByte.record(nanoseconds: now.monotonic - min(now.monotonic, call.since))
    if call.flags.contains(.asksNumber) {
      upstream.number = strictInteger(bytes, in: range.dropFirst().dropLast(2))
      return
    }
    if call.flags.contains(.needsOwn), !call.flags.contains(.keepsOwn),
      let client = clients[call.requester]
    {
      release(upstream, of: client, isBroken: bytes[range].starts(with: Self.protocolError))
    }
    if settings.recordedFrom != nil, let client = clients[call.requester] {
      noteAnswer(call, of: upstream, client)
    }
    answer(call, bytes, range)
  }

  /// The last answer of a node before it closes the connection.
  private static let protocolError = Array("-ERR Protocol error".utf8)

  /// Passes on an answer, or a part of one, to the client that made the call.
  mutating func answer(_ call: Call, _ bytes: [UInt8], _ range: Range<Int>) {
    guard let client = clients[call.requester] else { return }
    let request = call.requester.request
    clients.mark(client)
    if client.joints.isEmpty, client.muted.isEmpty { return give(request, bytes, range, client) }
    var (bytes, range) = (bytes, range)
    if let joint = client.joints[request] {
      guard let whole = joint.take(Int(call.requester.part), bytes, range) else { return }
      client.joints[request] = nil
      (bytes, range) = (whole, 0..<whole.count)
    }
    if client.muted.remove(request) != nil { range = 0..<0 }
    give(request, bytes, range, client)
  }

  /// Follows a redirection: sends the first call of a connection to the right node.
  private mutating func follow(
    _ redirection: Redirection, _ upstream: Upstream, reason: [UInt8]
  ) {
    counters.redirects[redirection.kind, default: 0] += 1
    var call = upstream.calls[0]
    let bytes = upstream.bytes(of: call)
    upstream.calls.removeFirst()
    pendingBytes -= Int(call.length)
    if upstream.master != nil {
      // A replica's view of the cluster may be old, so ask the master instead of following it.
      avoid(upstream)
      guard let client = clients[call.requester] else { return }
      return send(call, bytes, 0..<bytes.count, client)
    }
    var target: Int?
    if case .moved(let slot, let address) = redirection {
      let node = cluster.place(of: address)
      cluster.move(slot: slot, to: node, now: now.monotonic)
      target = node
    } else if case .ask(let address) = redirection {
      target = cluster.place(of: address)
    }
    guard let client = clients[call.requester] else { return }
    if call.flags.contains(.needsOwn) {
      let watch = client.watch
      release(upstream, of: client)
      if call.flags.contains(.isWatched) {
        // No connection watches the keys at their new node.
        let bytes = nullArray(client)
        return answer(call, bytes, 0..<bytes.count)
      }
      if call.flags.contains(.keepsOwn) {
        // After several WATCH commands, the keys of the earlier ones are no longer watched.
        client.watch = watch.map { Watch(slot: $0.slot, isLost: !call.flags.contains(.isReadOnly)) }
      }
    }
    if isQueued(call, bytes, client) { return }
    if redirection == .later(.tryagain), sendEachKey(of: call, bytes, client) { return }
    guard let target, call.redirects < settings.redirectsMax else {
      return hold(call, bytes, client, reason: reason)
    }
    call.redirects += 1
    if case .ask = redirection {
      call.flags.insert(.isAsking)
    } else {
      call.flags.remove(.isAsking)
    }
    send(call, bytes, 0..<bytes.count, client, to: target)
  }
}
