import KVBasics
import KVEtcdMessages
import KVNamespaces
import KVPorts
import KVShardMap

/// What a replica does for namespaces besides applying their entries. As the leader it answers
/// reads, holds those that wait for events, ends leases, and removes compacted history. Times are
/// monotonic nanoseconds.
package struct NamespaceKeeper: Sendable {
  package var members = EtcdMembers()
  private var leases: LeaseTimers = LeaseTimers()
  package var answers: RecentAnswers = RecentAnswers()
  private var held: HeldReads = HeldReads()
  private var counts = RangeCounts()
  /// The namespaces with compacted history that is not removed yet.
  private var untrimmed: Set<NamespaceName> = []
  /// Whether a snapshot, a move or a restore may have changed namespaces: call ``review(_:now:)``.
  package var needsReview: Bool = true
  /// When the leader has something to do.
  package private(set) var deadline: UInt64 = .max

  package init() {}

  package var leaseCount: Int { leases.count }

  private mutating func noteDeadline() {
    deadline = untrimmed.isEmpty ? min(leases.deadline, held.deadline) : 1
  }

  // Facts.

  package mutating func beginLeading(now: UInt64) {
    leases.beginLeading(now: now)
    noteDeadline()
  }

  /// - Returns: the readers that must ask the next leader.
  package mutating func endLeading() -> [Requester] {
    leases.endLeading()
    return held.takeDue(at: .max).map(\.requester)
  }

  /// A script or a long turn has held up all writes for this time, until now.
  package mutating func writesWaited(for duration: UInt64, now: UInt64) {
    leases.renewalsWaited(for: duration, now: now)
  }

  /// The group had no leader for this time, until now, or this replica did not run.
  package mutating func noteOutage(of duration: UInt64, now: UInt64) {
    leases.noteOutage(of: duration, now: now)
  }

  package mutating func review(_ namespaces: [Namespace], now: UInt64) {
    leases.note(namespaces, now: now)
    untrimmed = Set(namespaces.filter(\.hasCompactedRows).map(\.name))
    needsReview = false
    noteDeadline()
  }

  /// Takes the result of an entry, and returns the reads that can be answered now.
  package mutating func applied(_ output: NamespaceOutput, to namespace: Namespace, now: UInt64)
    -> [HeldReads.Read]
  {
    leases.note(output, in: namespace, now: now)
    if namespace.hasCompactedRows {
      untrimmed.insert(output.name)
    } else {
      untrimmed.remove(output.name)
    }
    defer { noteDeadline() }
    return held.takeChanged(in: namespace)
  }

  // Reads.

  /// Keeps a read that waits for an event.
  /// - Returns: `false` if it must be answered now.
  package mutating func hold(
    _ request: NamespaceRequest, of requester: Requester, _ namespace: Namespace, countMax: Int,
    now: UInt64
  ) -> Bool {
    guard held.count < countMax, held.hold(request, of: requester, namespace, now: now) else {
      return false
    }
    noteDeadline()
    return true
  }

  /// The reads that have waited for long enough.
  package mutating func takeDue(now: UInt64) -> [HeldReads.Read] {
    defer { noteDeadline() }
    return held.takeDue(at: now)
  }

  /// Answers a read at the leader `own`, which has applied the entries up to `applied`.
  /// - Parameter ownURL: its URL for clients, given its address for nodes.
  package mutating func results(
    of request: NamespaceRequest, in namespace: Namespace, at own: ReplicaID, applied: UInt64,
    level: FeatureLevel, now: UInt64, ownURL: (String) -> String?
  ) -> [NamespaceResult] {
    // The closure reads the other parts while this one is changed.
    var known: RangeCounts = exchange(&counts, with: RangeCounts())
    defer { counts = known }
    return NamespaceResult.all(of: request, scans: namespace.scans(of: request)) { operation in
      namespace.read(operation, level, counts: &known) { () throws(EtcdError) in
        switch operation.unlimited {
        case .timeToLive(let id, let withKeys):
          try timeToLive(of: id, withKeys: withKeys, namespace, now: now).protobuf
        case .members: members.response(of: own, ownURL: ownURL).protobuf
        default: Self.status(of: namespace, at: own, applied: applied).protobuf
        }
      }
    }
  }

  private func timeToLive(of id: Int64, withKeys: Bool, _ namespace: Namespace, now: UInt64)
    throws(EtcdError) -> LeaseResponse
  {
    var response: LeaseResponse = LeaseResponse()
    (response.id, response.timeToLive) = (id, -1)
    guard let lease = namespace.lease(id) else { return response }
    response.timeToLive = leases.secondsLeft(of: lease, in: namespace.name, now: now)
    (response.granted, response.keys) = (lease.seconds, withKeys ? namespace.keys(ofLease: id) : [])
    guard response.keys.reduce(0, { $0 + $1.count + 4 }) <= EtcdLimits.answerBytesMax else {
      throw .answerTooLarge(limit: EtcdLimits.answerBytesMax)
    }
    return response
  }

  private static func status(of namespace: Namespace, at own: ReplicaID, applied: UInt64)
    -> StatusResponse
  {
    var response: StatusResponse = StatusResponse()
    (response.size, response.sizeInUse) = (namespace.bytes, namespace.bytes)
    (response.index, response.appliedIndex) = (applied, applied)
    response.leader = own.rawValue
    return response
  }

  // What the leader proposes by itself.

  package mutating func proposals(now: UInt64, _ level: FeatureLevel) -> [NamespaceRequest] {
    var operations: [NamespaceName: [NamespaceOperation]] = [:]
    for name in untrimmed.sorted() { operations[name] = [] }
    let due = leases.takeDue(
      now: now, max: NamespaceRequest.operationsMax, recordsAges: level.allowsLargeNamespaces)
    for (name, operation) in due { operations[name, default: []] += operation.map { [$0] } ?? [] }
    noteDeadline()
    return operations.sorted { $0.key < $1.key }.map { NamespaceRequest($0.key, $0.value) }
  }
}
