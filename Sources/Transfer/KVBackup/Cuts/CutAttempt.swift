import KVClerk
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVWire

/// The states of all groups at one moment, which nodes keep for a backup.
package struct ConsistentCut: Sendable {
  package let ticket: UInt64
  /// The address of the node with each shard, by number.
  package let holders: [String]

  /// Tells each of these nodes to `keep` or `release` its state.
  package func operations(_ step: CutRequest.Step) -> [ClerkOperation] {
    let work = CutRequest(ticket: ticket, step).encoded()
    return Set(holders).sorted().map { .redisAt(address: $0, ShardID(0), work: work) }
  }
}

/// Why an attempt has no cut.
package enum CutFailure: Error, Equatable, Sendable {
  /// No group serves the shard now, for this reason.
  case unavailable(ShardID, String)
  /// A pause has ended too early, or could not begin.
  case missed
  case noMemory(GroupID)
  /// The group's leader keeps as many states as it may.
  case tooMany(GroupID)
  /// The group's leader runs a program that does not know cuts.
  case olderProgram(GroupID)
  /// A node has refused the request for good.
  case refused(Reason)
}

/// One attempt to get a ``ConsistentCut``, in rounds of one request to each group.
///
/// All leaders pause their commits. When all have answered, each keeps its state and goes on. So
/// there is a moment at which all had these states. A transaction may be committed by then and not
/// have reached all its groups; the last round adds its writes to their states.
package struct CutAttempt: Sendable {
  private enum Round {
    /// Finds the leaders, so that no group is paused meanwhile.
    case search
    case pause, capture, complete
  }

  private let ticket: UInt64
  private let configuration: Configuration
  private let pauseMilliseconds: Int
  /// The groups with shards.
  private let groups: [(id: GroupID, record: GroupRecord)]
  private var round = Round.search
  private var holders: [String] = []
  /// The nodes that keep a state.
  private var captors: [GroupID: String] = [:]
  /// The requests of the present round, to be sent together.
  package private(set) var operations: [ClerkOperation] = []

  /// - Parameters:
  ///   - ticket: a random number.
  ///   - pauseMilliseconds: the longest pause, at most ``CutRequest/pauseMillisecondsMax``.
  package init(ticket: UInt64, _ configuration: Configuration, pauseMilliseconds: Int) {
    self.ticket = ticket
    self.configuration = configuration
    self.pauseMilliseconds = pauseMilliseconds
    groups = Set(configuration.shards.map(\.owner)).sorted().compactMap { id in
      configuration.groups[id].map { (id, $0) }
    }
    operations = groups.map { ask($0, .pause(milliseconds: 0)) }
  }

  /// What to send after a failure, so that the groups need not wait for their time limits.
  package var releases: [ClerkOperation] {
    round == .search ? [] : groups.map { ask($0, .release) }
  }

  /// Takes the outcomes of all ``operations``, in their order.
  /// - Returns: `nil` if another round follows.
  package mutating func take(_ outcomes: [ClerkOutcome]) throws(CutFailure) -> ConsistentCut? {
    let results = zip(groups, outcomes).map { group, outcome in
      Result { () throws(CutFailure) in try answer(outcome, of: group.id) }
    }
    for case (let group, .success(.captured(let capture))) in zip(groups, results) {
      captors[group.id] = capture.address
    }
    let answers = try results.map { result throws(CutFailure) in try result.get() }
    let steps: [CutRequest.Step]
    switch round {
    case .search:
      (round, steps) = (.pause, groups.map { _ in .pause(milliseconds: pauseMilliseconds) })
    case .pause:
      round = .capture
      steps = try answers.map { answer throws(CutFailure) in
        guard case .paused(let number) = answer else { throw .missed }
        return .capture(pause: number)
      }
    case .capture:
      round = .complete
      steps = try completions(
        of: answers.map { answer throws(CutFailure) in
          guard case .captured(let capture) = answer else { throw .missed }
          return capture
        })
    case .complete: return ConsistentCut(ticket: ticket, holders: holders)
    }
    operations = zip(groups, steps).map { ask($0, $1) }
    return nil
  }

  /// Finds the holder of each shard, and the decisions for each group's locks. A group that was not
  /// asked has no decisions, because it keeps its last shard until it has delivered them.
  private mutating func completions(of captures: [GroupCapture]) throws(CutFailure)
    -> [CutRequest.Step]
  {
    var found: [ShardID: String] = [:]
    for capture in captures {
      for shard in capture.shards { found[shard] = capture.address }
    }
    holders = try configuration.shards.indices.map { index throws(CutFailure) in
      let (shard, owner) = (ShardID(index), configuration.shards[index].owner)
      if let address = found[shard] { return address }
      throw .unavailable(
        shard, owner == .none ? "no group owns it" : "it has not arrived at group \(owner)")
    }
    let decisions = captures.flatMap(\.decisions)
    return zip(groups, captures).map { group, capture in
      let locks = Set(capture.locks)
      return .complete(decisions.filter { $0.group == group.id && locks.contains($0.id) })
    }
  }

  private func ask(_ group: (id: GroupID, record: GroupRecord), _ step: CutRequest.Step)
    -> ClerkOperation
  {
    let work = CutRequest(ticket: ticket, step).encoded()
    return captors[group.id].map { .redisAt(address: $0, ShardID(0), work: work) }
      ?? .toGroup(group.id, group.record, .redis(ShardID(0), work: work))
  }

  private func answer(_ outcome: ClerkOutcome, of group: GroupID) throws(CutFailure) -> CutAnswer {
    let problem: String
    switch outcome {
    case .reply(.redis(let bytes)):
      guard let answer = try? CutAnswer(encoded: bytes), answer != .again else { throw .missed }
      guard answer != .noMemory else { throw .noMemory(group) }
      guard answer != .tooMany else { throw .tooMany(group) }
      return answer
    case _ where outcome.isUnreadable: throw .olderProgram(group)
    case .reply(.refused(.invalid(let reason))): throw .refused(reason)
    case .failed(let error) where error.code == .invalid:
      throw .refused(Reason(error.message, error.reason))
    case .reply(let body): problem = "group \(group) answers \(body)"
    case .failed(let error): problem = error.message
    }
    let shard = configuration.shards.firstIndex { $0.owner == group } ?? 0
    throw .unavailable(ShardID(shard), problem)
  }
}

extension ClerkOutcome {
  /// Whether the node's program does not know the request. The oldest ones give no code for that.
  package var isUnreadable: Bool {
    switch self {
    case .reply(.refused(.invalid(let reason))): reason.code ?? .unreadable == .unreadable
    case .failed(let error): error.code == .invalid && error.reason ?? .unreadable == .unreadable
    case .reply: false
    }
  }
}
