import KVPorts
import KVShardCommands
import KVShardMap

/// How the next run of a pipeline reaches the groups that have its keys. A run consists of the
/// commands that are carried out together.
struct RunPlan: Equatable, Sendable {
  /// Which groups a run concerns.
  enum Scope: Sendable {
    /// One group carries it out, or coordinates each command whose keys span several.
    case oneGroup
    /// All groups get their shares at once, and nobody sees the commands in another order. Carried
    /// out group by group, each change of groups would wait for a commit or a read.
    case atomic
    /// All groups get their shares at once, and only each key keeps its order.
    case split
    /// A blocking pop over several groups tries only its first queue: see ``PopShortcut``.
    case firstQueue
  }

  enum Route: Sendable {
    /// This node carries the run out, or coordinates it.
    case local
    /// This follower reads from its own state, once the leader has confirmed that.
    case follower
    /// It gets a request of its own, in which it can wait.
    case forwarded
    /// It shares requests with the runs of other clients.
    case batched
  }

  var scope: Scope
  var route: Route
  /// A shard of the group that gets the run; `nil`: this node's own group.
  var shard: ShardID?
  /// What the client remembers if the run is submitted.
  var coordinator: CoordinatorChoice
}

/// What the earlier runs of a pipeline have shown, so that the next plan does not fail again.
struct RunHistory: Sendable {
  /// The most commands of a run that goes to several groups at once.
  private(set) var countMax = Int.max
  /// How often reads over several groups have found their keys changed.
  private(set) var changedReads = 0
  /// Whether a batch has left commands open. The next run then has one group and its own request,
  /// in which it can wait.
  var runsAlone = false
  /// The position of a read that must be carried out alone, so that its answer can come in parts.
  var longRead: Int?
  /// Whether another node's long answer has found no memory, so that the read must be repeated.
  var awaitsAnswerRoom = false
  /// Whether the run under way has the route `follower`.
  var isAtFollower = false
  /// Whether this follower could not answer a read. The rest then goes to the leader.
  var needsLeader = false

  /// Records that no command of an atomic run was carried out.
  mutating func recordUndone(_ outcomes: ArraySlice<CommandOutcome>) {
    // Only if the answers were too long, another transaction is likely to succeed.
    countMax = outcomes.first == .later ? outcomes.count / 2 : 0
  }

  /// Records the outcomes of a batched run.
  /// - Returns: how many of the first outcomes count. The commands behind them are repeated.
  mutating func record(batched outcomes: [CommandOutcome], of scope: RunPlan.Scope) -> Int {
    for (done, outcome) in outcomes.enumerated() {
      switch outcome {
      case .reply: break
      // Later reads must not be older than one that is repeated.
      case .notReady:
        changedReads += 1
        return done
      case .later, .wrongGroup:
        runsAlone = true
        // Otherwise the long replies of other groups would pile up behind this command.
        if scope == .split { countMax = outcomes.count / 2 }
        guard scope == .atomic else { break }
        countMax = max(done, outcomes.count / 2)
        return done
      }
    }
    return outcomes.count
  }
}

/// The result of ``PortAction/batch(_:_:)``.
package struct BatchResult: Sendable {
  let requester: Requester
  /// `later`: the command was not carried out. `notReady`: a key has changed while it was read.
  package var outcomes: [CommandOutcome]
  /// Whether some have errors because their group has not answered.
  package var hasTimedOut = false

  /// The result if none of so many commands is carried out.
  package init(_ requester: Requester, count: Int) {
    self.requester = requester
    outcomes = Array(repeating: .later, count: count)
  }
}
