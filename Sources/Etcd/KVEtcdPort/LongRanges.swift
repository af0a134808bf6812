import KVBasics
import KVEtcdMessages

/// The long ranges of one node. Each gets its next page when its client has taken the last one, and
/// only a few are sent at a time, so that their memory is bounded. Times are monotonic nanoseconds.
struct LongRanges: Sendable {
  private struct Active: Sendable {
    var pages: PagedRange
    /// A hash of the address and port of its connection.
    let client: UInt64
    /// Whether it waits neither for the leader nor for the port to take a page.
    var needsPage: Bool
    var isCongested = false
    var stalledAt: UInt64?
  }

  private typealias Waiting = (id: CallID, request: RangeRequest, client: UInt64)

  /// More ranges would share the speed of one connection, and each would look slow.
  private static let perClientMax = 4
  /// A client that takes longer for a page gives its place to a range that waits.
  private static let patience: UInt64 = 3_000 * nanosecondsPerMillisecond
  private static let kindsMax = 4_096
  private static let waitingBytesMax = 4 << 20

  var activeMax = 32
  /// The most ranges including those of slow clients. Above it, the slowest ones are broken off.
  private var openMax: Int { 3 * activeMax }
  private var active: [CallID: Active] = [:]
  /// They hold no page, and begin again.
  private var waiting: [Waiting] = []
  private var waitingBytes = 0
  /// Hashes of the kinds of ranges that have been long since all were last answered.
  private var kinds: Set<UInt64> = []
  private var tookOldest = false
  /// Whether ``advance(now:)`` may have something to do, and when it has otherwise.
  private(set) var hasWork = false
  private(set) var deadline: UInt64 = .max

  var bytes: Int { active.values.reduce(waitingBytes) { $0 + $1.pages.bytes } }

  private static func bytes(of request: RangeRequest) -> Int {
    request.key.count + request.rangeEnd.count + 512
  }

  /// The pages that a client asks for one by one differ only in their first keys.
  private static func kind(of request: RangeRequest, in name: NamespaceName) -> UInt64 {
    var (request, hash) = (request, StableHash())
    (request.key, request.revision) = ([], 0)
    hash.add(name.bytes + request.protobuf)
    return hash.value
  }

  private var isFull: Bool { active.count >= activeMax || !waiting.isEmpty }

  /// Whether a range will probably be long and wait. Its first page would then be read for nothing,
  /// and those of a crowd would leave the leader no time to finish any range.
  func wouldWait(_ request: RangeRequest, in name: NamespaceName) -> Bool {
    isFull && !request.rangeEnd.isEmpty && kinds.contains(Self.kind(of: request, in: name))
  }

  mutating func add(_ request: RangeRequest, in name: NamespaceName, from: String, as id: CallID)
    throws(EtcdError)
  {
    hasWork = true
    if active.isEmpty && waiting.isEmpty || kinds.count == Self.kindsMax { kinds = [] }
    kinds.insert(Self.kind(of: request, in: name))
    var hash = StableHash()
    hash.add(Array(from.utf8))
    let client = hash.value
    if !isFull, !busyClients.contains(client) {
      active[id] = Active(pages: PagedRange(request), client: client, needsPage: false)
      return
    }
    guard waitingBytes < Self.waitingBytesMax else { throw .tooManyRequests }
    waiting.append((id, request, client))
    waitingBytes += Self.bytes(of: request)
  }

  /// `nil`: the call is no long range.
  func request(of id: CallID) -> RangeRequest? {
    active[id]?.pages.request ?? waiting.first { $0.id == id }?.request
  }

  /// - Returns: `nil` if it is not this range's turn.
  mutating func take(_ result: NamespaceResult, for id: CallID) throws(EtcdError)
    -> PagedRange.Step?
  {
    let step: PagedRange.Step? = try active[id]?.pages.take(result)
    if case .ask? = step { proceed(id) }
    return step
  }

  /// Call this when the port has taken a page.
  mutating func proceed(_ id: CallID) {
    active[id]?.needsPage = true
    hasWork = true
  }

  mutating func setCongested(_ id: CallID, _ isCongested: Bool) {
    active[id]?.isCongested = isCongested
    active[id]?.stalledAt = nil
    hasWork = true
  }

  mutating func remove(_ id: CallID) {
    hasWork = true
    guard active.removeValue(forKey: id) == nil,
      let place = waiting.firstIndex(where: { $0.id == id })
    else { return }
    waitingBytes -= Self.bytes(of: waiting.remove(at: place).request)
  }

  /// What the leaders must be asked, and the calls that must end to make room for others.
  mutating func advance(now: UInt64) -> (asks: [(CallID, NamespaceOperation)], stalled: [CallID]) {
    guard hasWork || now >= deadline else { return ([], []) }
    (hasWork, deadline) = (false, .max)
    let slow = findSlow(now: now)
    while active.count < min(activeMax + slow.count, openMax),
      let (id, request, client) = takeWaiting()
    {
      waitingBytes -= Self.bytes(of: request)
      active[id] = Active(pages: PagedRange(request), client: client, needsPage: true)
    }
    var asks: [(CallID, NamespaceOperation)] = []
    for (id, range) in active.sorted(by: { $0.key < $1.key })
    where range.needsPage && !range.isCongested {
      active[id]?.needsPage = false
      asks.append((id, range.pages.operation))
    }
    let freePlaces = max(0, activeMax + slow.count - active.count)
    guard active.count >= openMax else { return (asks, []) }
    let busy = busyClients
    let wanted = waiting.count { !busy.contains($0.client) }
    return (asks, Array(slow.prefix(min(wanted, freePlaces))))
  }

  /// The ranges whose clients have not taken their page in time, the slowest first.
  private mutating func findSlow(now: UInt64) -> [CallID] {
    var slow: [(since: UInt64, id: CallID)] = []
    for (id, range) in active.sorted(by: { $0.key < $1.key })
    where range.needsPage && range.isCongested {
      let since = range.stalledAt ?? now
      active[id]?.stalledAt = since
      if now >= since + Self.patience {
        slow.append((since, id))
      } else if !waiting.isEmpty {
        deadline = min(deadline, since + Self.patience)
      }
    }
    return slow.sorted { $0 < $1 }.map(\.id)
  }

  /// The oldest and the newest take turns: none waits for ever, and a crowd of stalled clients
  /// holds up a later one only once.
  private mutating func takeWaiting() -> Waiting? {
    let busy = busyClients
    func mayBegin(_ range: Waiting) -> Bool { !busy.contains(range.client) }
    guard
      let place = tookOldest
        ? waiting.lastIndex(where: mayBegin) : waiting.firstIndex(where: mayBegin)
    else { return nil }
    tookOldest.toggle()
    return waiting.remove(at: place)
  }

  /// The connections that have as many ranges as one may.
  private var busyClients: [UInt64] {
    Dictionary(active.values.map { ($0.client, 1) }, uniquingKeysWith: +)
      .filter { $0.value >= Self.perClientMax }.keys.sorted()
  }
}
