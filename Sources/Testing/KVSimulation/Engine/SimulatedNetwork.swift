import KVBasics
import KVLinks
import KVStoreRequests
import KVWire

/// Connections between hosts as streams of bytes in virtual time.
///
/// Streams keep their order, as in TCP. Loss and reordering, which Raft must survive, affect whole
/// frames before they enter the stream. Only Raft frames are duplicated: a stream never delivers
/// bytes twice, and a client would take the refusal of a duplicated request for its answer.
/// Requests arrive twice only with different numbers, as when their clients repeat them.
package struct SimulatedNetwork {
  package var conditions = NetworkConditions()
  package internal(set) var counters = SwarmTotals()
  /// Events to be scheduled. The simulator takes them after each call.
  package var scheduled: [(time: UInt64, event: NetworkEvent)] = []
  /// Inputs for hosts. The simulator takes them after each call.
  package var deliveries: [(host: Int, input: LinkInput)] = []

  var hosts: [NetworkHost] = []
  private var hostOfAddress: [String: Int] = [:]
  private var portKindOfAddress: [String: PortKind] = [:]
  var ends: [NetworkEnd] = []
  var directions: [NetworkDirection] = []
  var generations: [UInt32] = []
  private var freeLinks: [Int] = []
  /// Whether a path is cut, at the position `from * hosts + to`.
  private var isCut: [Bool] = []
  /// What one host sends to some others arrives no earlier than at this time.
  package var jam: (from: Int, to: Set<Int>, until: UInt64)?
  var generator: SeededGenerator

  package init(generator: SeededGenerator) { self.generator = generator }

  /// Adds a machine. If it has an address, it listens there.
  package mutating func addHost(address: String?) -> Int {
    let host = hosts.count
    hosts.append(NetworkHost(address: address))
    if let address { hostOfAddress[address] = host }
    var wider = Array(repeating: false, count: hosts.count * hosts.count)
    for way in isCut.indices where isCut[way] {
      wider[way / host * hosts.count + way % host] = true
    }
    isCut = wider
    return host
  }

  /// Makes a machine also listen for Redis clients.
  package mutating func listenForRedis(at address: String, on host: Int) {
    hostOfAddress[address] = host
    portKindOfAddress[address] = .redis
  }

  /// Sets an additional delay in nanoseconds for everything that this host sends.
  package mutating func setExtraLatency(_ nanoseconds: Int, of host: Int) {
    hosts[host].extraLatency = nanoseconds
  }

  /// Removes a process. Its peers learn of it, unless the whole machine is down (`silently`).
  package mutating func crash(_ host: Int, silently: Bool, now: UInt64) {
    hosts[host].isUp = false
    hosts[host].isSilent = silently
    hosts[host].ends = [:]
    for end in ends.indices where ends[end].host == host && ends[end].state != .absent {
      ends[end].state = .closed
      if !silently { notifyLater(end ^ 1, "connection reset", now) }
      releaseIfClosed(end)
    }
  }

  package mutating func start(_ host: Int) { hosts[host].start() }

  package mutating func cut(from: Int, to: Int) { isCut[from * hosts.count + to] = true }

  package var hasCuts: Bool { isCut.contains(true) }

  package func isCut(from: Int, to: Int) -> Bool { isCut[from * hosts.count + to] }

  /// Opens all paths. Waiting bytes arrive soon, or when they are sent again.
  package mutating func healAll(now: UInt64) {
    for way in isCut.indices where isCut[way] {
      heal(from: way / hosts.count, to: way % hosts.count, now: now)
    }
  }

  package mutating func heal(from: Int, to: Int, now: UInt64) {
    isCut[from * hosts.count + to] = false
    for direction in directions.indices
    where ends[direction].host == from && ends[direction ^ 1].host == to
      && directions[direction].stall == nil
    {
      guard !directions[direction].waiting.isEmpty || directions[direction].isFinishWaiting
      else { continue }
      let delay = UInt64(generator.next(in: 0...200_000_000))
      schedule(now + delay, .flush(direction: direction, generation: generations[direction / 2]))
    }
  }

  package mutating func perform(_ effect: LinkEffect, from host: Int, now: UInt64) {
    switch effect {
    case .connect(let id, let address): connect(host, id, address, now)
    case .send(let id, let bytes):
      guard let end = hosts[host].ends[id] else { return }
      if ends[end].state == .connecting {
        directions[end].early += bytes
      } else {
        send(bytes, on: end, now)
      }
    case .finish(let id):
      guard let end = hosts[host].ends[id] else { return }
      sendEnd(of: end, now)
    case .close(let id), .abort(let id):
      guard let end = hosts[host].ends.removeValue(forKey: id) else { return }
      close(end, now)
    // The amounts are so small that pausing would hold back no additional bytes.
    case .pause, .resume: break
    }
  }

  private mutating func connect(_ host: Int, _ id: ConnectionID, _ address: String, _ now: UInt64) {
    let link = freeLinks.popLast() ?? addLink()
    let end = 2 * link
    ends[end] = NetworkEnd(host: host, id: id, state: .connecting)
    ends[end + 1] = NetworkEnd(host: hostOfAddress[address] ?? -1, state: .absent)
    ends[end].entrance = portKindOfAddress[address] ?? .node
    ends[end + 1].entrance = ends[end].entrance
    directions[end] = NetworkDirection()
    directions[end + 1] = NetworkDirection()
    hosts[host].ends[id] = end
    counters[.connections] += 1
    schedule(
      now + latency(from: host),
      .knock(link: link, generation: generations[link]))
  }

  private mutating func addLink() -> Int {
    ends.append(contentsOf: [NetworkEnd(), NetworkEnd()])
    directions.append(contentsOf: [NetworkDirection(), NetworkDirection()])
    generations.append(0)
    return generations.count - 1
  }

  private mutating func close(_ end: Int, _ now: UInt64) {
    let wasOpen = ends[end].state == .open || ends[end ^ 1].state == .open
    ends[end].state = .closed
    directions[end ^ 1].waiting = []
    if wasOpen { sendEnd(of: end, now) }
    releaseIfClosed(end)
  }

  private mutating func sendEnd(of end: Int, _ now: UInt64) {
    if directions[end].isEnded { return }
    directions[end].isEnded = true
    let time = arrivalTime(end, now)
    schedule(time, .finish(direction: end, generation: generations[end / 2]))
  }

  /// Splits bytes into frames, applies the network conditions to each, and sends the rest.
  private mutating func send(_ bytes: [UInt8], on end: Int, _ now: UInt64) {
    // Redis connections have no frames, and a stream loses no bytes.
    if ends[end].entrance == .redis { return enter(bytes, on: end, now) }
    guard conditions.touchesFrames else {
      let boundary = FrameBoundaries(continuing: directions[end].partial, bytes)
      counters[.frames] += boundary.count
      directions[end].frameCount += boundary.count
      directions[end].partial = boundary.rest
      enter(boundary.whole, on: end, now)
      return
    }
    let boundary = FrameBoundaries(continuing: directions[end].partial, bytes)
    directions[end].partial = boundary.rest
    var start = 0
    var passed: [UInt8] = []
    for frameEnd in boundary.ends {
      let frame = boundary.whole[start..<frameEnd]
      start = frameEnd
      counters[.frames] += 1
      directions[end].frameCount += 1
      if directions[end].frameCount == 1 {
        passed += frame
      } else if !alter(Array(frame), on: end, into: &passed, now) {
        return
      }
    }
    enter(passed, on: end, now)
  }

  /// Applies the network conditions to a frame. Returns false if the connection broke.
  private mutating func alter(
    _ frame: [UInt8], on end: Int, into passed: inout [UInt8], _ now: UInt64
  ) -> Bool {
    if generator.chance(conditions.breaking) {
      counters[.brokenConnections] += 1
      breakLink(end, "connection reset", now)
      return false
    }
    if generator.chance(conditions.loss) {
      counters[.lostFrames] += 1
      return true
    }
    if generator.chance(conditions.corruption) {
      counters[.corruptedFrames] += 1
      var damaged = frame
      let bit = generator.next(in: 0..<frame.count * 8)
      damaged[bit / 8] ^= 1 << UInt8(bit % 8)
      passed += damaged
      return true
    }
    if frame.first == FrameHeader.Kind.raft.rawValue, generator.chance(conditions.duplication) {
      counters[.duplicatedFrames] += 1
      hold(frame, on: end, now)
    }
    if conditions.repetition > 0, let again = Self.repetition(of: frame),
      generator.chance(conditions.repetition)
    {
      counters[.repeatedRequests] += 1
      hold(again, on: end, now)
    }
    if generator.chance(conditions.holding) {
      counters[.heldFrames] += 1
      hold(frame, on: end, now)
    } else {
      passed += frame
    }
    return true
  }

  /// The same request about a transaction, with a number for which its sender does not wait; `nil`:
  /// the frame is no such request.
  private static func repetition(of frame: [UInt8]) -> [UInt8]? {
    guard frame.first != FrameHeader.Kind.raft.rawValue else { return nil }
    var decoder = FrameDecoder(limits: .conversation)
    decoder.append(frame)
    guard case .request(let request)? = try? decoder.next(),
      case .redis(_, let work) = request.body
    else { return nil }
    switch try? PeerRequest(encoded: work) {
    case .transaction?: break
    case .store(.nativeTransaction(let native))?
    where SwarmTransactor.expectsCopies(of: native.transaction.keys): break
    default: return nil
    }
    return FrameCodec.encode(.request(Request(id: request.id | 1 << 40, body: request.body)))
  }

  private mutating func hold(_ frame: [UInt8], on end: Int, _ now: UInt64) {
    let delay = UInt64(generator.next(in: conditions.holdTime))
    schedule(
      now + delay, .release(direction: end, generation: generations[end / 2], frame: frame))
  }

  /// Adds bytes to the stream.
  private mutating func enter(_ bytes: [UInt8], on direction: Int, _ now: UInt64) {
    guard !bytes.isEmpty else { return }
    schedule(
      arrivalTime(direction, now),
      .arrive(direction: direction, generation: generations[direction / 2], bytes: bytes))
  }

  private mutating func arrivalTime(_ direction: Int, _ now: UInt64) -> UInt64 {
    var time = max(directions[direction].lastArrival, now + latency(from: ends[direction].host))
    if let jam, jam.from == ends[direction].host, jam.to.contains(ends[direction ^ 1].host) {
      time = max(time, jam.until)
    }
    directions[direction].lastArrival = time
    return time
  }

  private mutating func latency(from host: Int) -> UInt64 {
    UInt64(generator.next(in: conditions.latency) + hosts[host].extraLatency)
  }

  package mutating func handle(_ event: NetworkEvent, now: UInt64) {
    switch event {
    case .arrive(let direction, let generation, let bytes):
      guard generations[direction / 2] == generation else { return }
      arrive(bytes, direction, now)
    case .finish(let direction, let generation):
      guard generations[direction / 2] == generation else { return }
      finish(direction, now)
    case .release(let direction, let generation, let frame):
      guard generations[direction / 2] == generation, ends[direction].state == .open else { return }
      enter(frame, on: direction, now)
    case .flush(let direction, let generation):
      guard generations[direction / 2] == generation else { return }
      flush(direction, now)
    case .resend(let direction, let generation):
      guard generations[direction / 2] == generation else { return }
      resend(direction, now)
    case .knock(let link, let generation):
      guard generations[link] == generation else { return }
      knock(link, now)
    case .opened(let link, let generation):
      guard generations[link] == generation, ends[2 * link].state == .connecting else { return }
      ends[2 * link].state = .open
      deliver(2 * link, .connected(ends[2 * link].id))
      let early = directions[2 * link].early
      directions[2 * link].early = []
      if !early.isEmpty { send(early, on: 2 * link, now) }
    case .broke(let end, let generation, let reason):
      guard generations[end / 2] == generation else { return }
      markGone(end, reason)
    }
  }

  private mutating func knock(_ link: Int, _ now: UInt64) {
    let end = 2 * link
    let (requester, answerer) = (ends[end].host, ends[end + 1].host)
    guard ends[end].state == .connecting, ends[end + 1].state == .absent else { return }
    let isReachable =
      answerer >= 0 && !isCut(from: requester, to: answerer)
      && !isCut(from: answerer, to: requester) && !hosts[answerer].isSilent
    guard answerer < 0 || isReachable else {
      let patience = LinkPatience.connectMilliseconds * nanosecondsPerMillisecond
      let reason = "no answer in time"
      schedule(now + patience, .broke(end: end, generation: generations[link], reason: reason))
      return
    }
    guard answerer >= 0, hosts[answerer].isUp else {
      counters[.refusedConnections] += 1
      notifyLater(end, "connection refused", now)
      return
    }
    let id = hosts[answerer].accept(at: ends[end].entrance)
    ends[end + 1].id = id
    ends[end + 1].state = .open
    hosts[answerer].ends[id] = end + 1
    // A Redis client without a password must connect from the same machine.
    let nameless = ends[end].entrance == .redis ? "127.0.0.1:\(requester)" : "client-\(requester)"
    deliver(end + 1, .accepted(id, from: hosts[requester].address ?? nameless))
    let time = arrivalTime(end + 1, now)
    schedule(time, .opened(link: link, generation: generations[link]))
  }

  mutating func breakLink(_ end: Int, _ reason: String, _ now: UInt64) {
    notifyLater(end, reason, now)
    notifyLater(end ^ 1, reason, now)
  }

  mutating func notifyLater(_ end: Int, _ reason: String, _ now: UInt64) {
    let delay = UInt64(generator.next(in: 0...2_000_000))
    let time = max(now + delay, directions[end ^ 1].lastArrival)
    schedule(time, .broke(end: end, generation: generations[end / 2], reason: reason))
  }

  mutating func markGone(_ end: Int, _ reason: String) {
    guard ends[end].state == .open || ends[end].state == .connecting else { return }
    ends[end].state = .closed
    if ends[end ^ 1].state == .absent { ends[end ^ 1].state = .closed }
    let host = ends[end].host
    if hosts[host].ends.removeValue(forKey: ends[end].id) != nil {
      deliver(end, .closed(ends[end].id, reason: reason))
    }
    releaseIfClosed(end)
  }

  /// Frees a link for new connections when neither end can receive events from it any more.
  private mutating func releaseIfClosed(_ end: Int) {
    let other = ends[end ^ 1].state
    guard ends[end].state == .closed, other == .closed || other == .absent else { return }
    let link = end / 2
    generations[link] &+= 1
    ends[2 * link] = NetworkEnd()
    ends[2 * link + 1] = NetworkEnd()
    directions[2 * link] = NetworkDirection()
    directions[2 * link + 1] = NetworkDirection()
    freeLinks.append(link)
  }

  mutating func deliver(_ end: Int, _ input: LinkInput) {
    guard hosts[ends[end].host].isUp else { return }
    deliveries.append((ends[end].host, input))
  }

  mutating func schedule(_ time: UInt64, _ event: NetworkEvent) {
    scheduled.append((time, event))
  }
}
