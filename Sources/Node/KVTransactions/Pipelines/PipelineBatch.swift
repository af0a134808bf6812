import KVBasics
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVWire

/// Pipelines that take effect at one moment: every group locks their keys, and when all have done
/// so, each carries out its share and unlocks.
struct PipelineBatch: Sendable {
  enum Stage: Sendable { case locking, executing, unlocking }

  /// Why a group has not locked, from the most harmless reason on.
  enum Obstacle: Comparable, Sendable {
    /// Other transactions have some keys for now.
    case busy
    /// A key stays locked or has moved, or the replies are too long.
    case someCommands
    /// The group is silent, full or not upgraded.
    case allCommands
  }

  private struct Share: Sendable {
    let group: GroupID
    var commands = KeyedCommands()
    /// The serial number of its lock; 0: not known; `nil`: it has none.
    var serial: UInt64? = 0
    var obstacle: Obstacle?
    /// Whether the group answers the commands when it locks. Replies may be too long, which must
    /// be known before any group writes.
    var isTried = false
    var outcomes: [CommandOutcome] = []

    var writes: KeyedCommands {
      isTried ? KeyedCommands(commands.lazy.filter(\.isWrite)) : commands
    }
  }

  let owner: LockOwner
  let jobs: [PipelineJob]
  let configuration: Configuration
  /// When it began, in monotonic nanoseconds.
  let begunAt: UInt64
  private(set) var stage = Stage.locking
  /// The groups whose answers it waits for.
  var awaited: Set<GroupID> = []
  private var shares: [Share] = []

  init(_ jobs: [PipelineJob], owner: LockOwner, _ configuration: Configuration, now: UInt64) {
    (self.jobs, self.owner, self.configuration, begunAt) = (jobs, owner, configuration, now)
    for job in jobs {
      for (command, group) in zip(job.commands, job.owners) {
        let place = place(of: group)
        if place == shares.count { shares.append(Share(group: group)) }
        shares[place].commands.append(command)
      }
    }
    for place in shares.indices { shares[place].isTried = !shares[place].commands.repliesBriefly }
  }

  private func place(of group: GroupID) -> Int {
    shares.indices.first { shares[$0].group == group } ?? shares.count
  }

  /// The requests of the present stage.
  var requests: [(GroupID, TransactionMessage)] {
    shares.compactMap { share in
      guard let serial = share.serial else { return nil }
      return switch stage {
      case .locking: (share.group, .prepare(preparation(of: share)))
      case .executing: (share.group, .resolve(owner.id, serial: serial, share.writes))
      case .unlocking: (share.group, .resolve(owner.id, serial: 0, []))
      }
    }
  }

  private func preparation(of share: Share) -> Preparation {
    var preparation = Preparation(owner: owner)
    preparation.keys = share.commands.flatMap(\.keys)
    if share.isTried { preparation.commands = share.commands }
    preparation.terms = Preparation.Terms(
      time: 0, announcedBytes: share.commands.growsData ? share.commands.argumentBytes : 0,
      replyBytesMax: min(jobs.count * GroupRead.runReplyBytesMax, GroupRead.replyBytesMax))
    return preparation
  }

  mutating func take(_ answer: TransactionAnswer, from group: GroupID, _ bugs: PlantedBugs) {
    guard awaited.remove(group) != nil else { return }
    let place = place(of: group)
    switch (stage, answer) {
    case (.locking, .result(.prepared(.locked(let trial)))):
      shares[place].serial = trial.serial
      shares[place].outcomes = trial.replies.map { .reply($0) }
    case (.locking, .result(.prepared(let refusal))):
      if refusal != .tooLong { shares[place].serial = nil }
      shares[place].obstacle = refusal == .busy ? .busy : .someCommands
    case (.locking, _): shares[place].obstacle = .allCommands
    case (.executing, .result(.commands(let outcomes)))
    where outcomes.count == shares[place].commands.facts.count(where: \.isWrite):
      if !shares[place].isTried { shares[place].outcomes = outcomes }
    // The group may have unlocked by itself, so not even the replies of its trial count.
    case (.executing, _): if !bugs.contains(.lostSharesConfirmed) { shares[place].outcomes = [] }
    case (.unlocking, _): break
    }
  }

  /// Ends the stage of locking.
  mutating func decide(mayExecute: Bool) {
    stage = mayExecute && shares.allSatisfy { $0.obstacle == nil } ? .executing : .unlocking
  }

  /// The worst obstacle in the groups of a job; `nil`: only other jobs have met one.
  func obstacle(of job: PipelineJob) -> Obstacle? {
    shares.filter { job.owners.contains($0.group) }.compactMap(\.obstacle).max()
  }

  /// The outcomes of each job, after the execution.
  var results: [[CommandOutcome]] {
    var rest = shares.map { $0.outcomes.makeIterator() }
    return jobs.map { job in
      job.owners.map {
        rest[place(of: $0)].next() ?? .reply(.error(CommandError.outcomeUnknown.text))
      }
    }
  }
}
