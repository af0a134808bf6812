import KVChecksums
import KVEtcdMessages
import KVNode
import KVRaftMessages
import KVRedisCommands
import KVSessions
import KVShardCommands
import KVShardMap
import Raft

/// A host with one of its successive data folders. The promises of a replica bind it as long as it
/// keeps its folder.
package struct HostLife: Hashable, Sendable, CustomStringConvertible {
  package var host: Int
  package var folder: Int

  package init(_ host: SimulatedHost) {
    self.host = host.index
    folder = host.folder
  }

  package var description: String {
    "host \(host)" + (folder == 0 ? "" : " with folder \(folder)")
  }
}

/// The answers to all writes of a run, regardless of the group that had the shard at the time.
package final class WriteLedger {
  var answers: [WriteID: WriteAnswer] = [:]
  package init() {}
}

/// Checks the rules that all replicas of one group must obey during their whole life. It looks at
/// each replica after each of its turns.
package final class GroupWatch {
  package let group: GroupID
  private let fail: (String) -> Void

  /// The terms that had a leader, including elections that a power cut could have undone.
  @exclusivity(unchecked) private var ledTerms: Set<UInt64> = []
  /// The leader of each term.
  @exclusivity(unchecked) private var leaderOfTerm: [UInt64: HostLife] = [:]
  /// The term and checksum of the command at each index, as the first replica applied it; 0 if no
  /// replica applied a command there.
  private var commands: [UInt64] = []
  /// The hashes of the state at some indexes, with the host that showed each one first.
  private var hashes: [UInt64: (hash: UInt64, host: Int)] = [:]
  /// The term of the committed entry at each index, for entries of every kind.
  @exclusivity(unchecked) private var termOfIndex: [Term?] = []
  /// The durable promises of each host.
  @exclusivity(unchecked) private var durablePromises: [Promised?] = []
  @exclusivity(unchecked) private var lastSeen: [NodeObservation?] = []
  @exclusivity(unchecked) private var incarnations: [Int] = []
  /// The memberships that were committed.
  @exclusivity(unchecked) package internal(set) var memberships: MembershipWatch
  /// The last index in the log of each leader that was removed from the group, by its term.
  private var strangersLast: [UInt64: LogIndex] = [:]
  @exclusivity(unchecked) private var elections = ElectionWatch()
  @exclusivity(unchecked) private var reads = ReadWatch()
  /// The highest index that any replica knew as committed.
  @exclusivity(unchecked) private var committed = LogIndex.zero
  private let ledger: WriteLedger
  var didMigrate = false
  /// The highest stamp that a replica has applied, in milliseconds since 1970.
  @exclusivity(unchecked) var appliedClock: UInt64 = 0
  /// The parts of long commands that were seen in the log.
  private var parts: [CommandParts.Lane: [UInt8]] = [:]
  /// The chunks of moving shards that were seen in the log.
  private var chunks: Set<[UInt8]> = []
  package private(set) var repeatedChunks = 0
  package private(set) var evictedKeys = 0
  /// How often the copying of a shard that another group serves was begun, and how often it was
  /// given up.
  package private(set) var copies = (begun: 0, givenUp: 0)

  private struct Promised {
    var folder: Int
    var doubts: UInt64
    var promises: HardState
  }

  /// Called with the new leader's host when a term has its first leader.
  package var didElect: ((Int) -> Void)?
  /// Called with a host that has become a candidate, before its requests for votes are sent.
  package var didCampaign: ((Int) -> Void)?
  /// Called when the group has locked keys for a transaction that it coordinates.
  package var didLock: (() -> Void)?
  /// Called when an entry for a namespace is first applied.
  var didChangeNamespace: ((NamespaceRequest, [NamespaceResult]) -> Void)?
  /// Called with the commands of a transaction's last entry, whatever its outcome is.
  var didCommit: ((KeyedCommands) -> Void)?
  package private(set) var leaderChanges = 0
  package private(set) var commandCount = 0
  @exclusivity(unchecked) package private(set) var configuration = ConfigNumber.zero
  /// The highest index that any replica applied.
  @exclusivity(unchecked) package private(set) var furthest = LogIndex.zero
  /// The entry at `furthest`. A log may have another one there, which was never committed.
  var lastCommitted: EntryID {
    let index = Int(clamping: furthest.rawValue)
    let term = termOfIndex.indices.contains(index) ? termOfIndex[index] : nil
    return EntryID(index: furthest, term: term ?? .zero)
  }
  /// The host that applied the entry at `furthest` first.
  @exclusivity(unchecked) package private(set) var furthestHost: Int?

  package init(
    group: GroupID, members: Membership, ledger: WriteLedger, fail: @escaping (String) -> Void
  ) {
    self.group = group
    memberships = MembershipWatch(members)
    self.ledger = ledger
    self.fail = fail
  }

  /// The membership that was in force for a host after its last turn.
  func membershipShown(by host: Int) -> Membership? {
    lastSeen.indices.contains(host) ? lastSeen[host]?.membership : nil
  }

  /// Allows other leaders in the terms that this host led.
  func forgetTerms(ledBy host: Int) {
    leaderOfTerm = leaderOfTerm.filter { $0.value.host != host }
  }

  /// Checks the reads of a turn. Call it before ``observe(_:life:incarnation:isSettled:name:)``.
  package func observeReads(_ effects: NodeEffects, host: Int, incarnation: Int, name: String) {
    let problem = reads.observe(
      effects, host: host, incarnation: incarnation, committed: committed)
    if let problem { fail("\(name) \(problem)") }
  }

  /// Checks what a replica shows after a turn. `isSettled` says that the node is not waiting for a
  /// sync, so that everything it shows is durable.
  package func observe(
    _ observation: NodeObservation, life: HostLife, incarnation: Int, isSettled: Bool, name: String
  ) {
    let host = life.host
    if host >= lastSeen.count {
      lastSeen.append(contentsOf: repeatElement(nil, count: host + 1 - lastSeen.count))
      incarnations.append(contentsOf: repeatElement(0, count: host + 1 - incarnations.count))
      durablePromises.append(
        contentsOf: repeatElement(nil, count: lastSeen.count - durablePromises.count))
    }
    checkPromises(observation, life, isSettled, name)
    // The observation is taken out of the array, which saves a copy with all of its parts.
    var before = lastSeen[host].take()
    if incarnations[host] != incarnation { before = nil }
    if let problem = elections.observe(observation, after: before)
      ?? SnapshotWatch.problem(of: observation, after: before)
    {
      fail("\(name) \(problem)")
    }
    if observation.role == .leader, ledTerms.insert(observation.term.rawValue).inserted {
      leaderChanges += 1
      didElect?(host)
    }
    if observation.isElected {
      let leader = leaderOfTerm.updateValue(life, forKey: observation.term.rawValue)
      if let leader, leader != life {
        fail("\(leader) and \(life) (\(name)) both led in term \(observation.term)")
      }
    }
    if observation.leadsAsStranger { checkStranger(observation, name) }
    if let before {
      if observation.term < before.term || observation.commitIndex < before.commitIndex
        || observation.appliedIndex < before.appliedIndex
        || observation.configuration < before.configuration
      {
        fail("\(name) went back: \(before), then \(observation)")
      }
      checkCommit(observation, after: before, name)
      checkTransfer(observation, after: before, name)
      checkMatches(observation, after: before, name)
    }
    if let term = observation.appliedTerm {
      let index = Int(clamping: observation.appliedIndex.rawValue)
      if index >= termOfIndex.count {
        termOfIndex.append(contentsOf: repeatElement(nil, count: index + 1 - termOfIndex.count))
      }
      if let known = termOfIndex[index], known != term {
        fail("\(name) committed term \(term) at \(observation.appliedIndex), others \(known)")
      }
      termOfIndex[index] = term
    }
    if observation.appliedIndex > observation.commitIndex {
      fail("\(name) applied an entry that is not committed: \(observation)")
    }
    if observation.role == .candidate, before?.term != observation.term { didCampaign?(host) }
    committed = max(committed, observation.commitIndex)
    lastSeen[host] = observation
    incarnations[host] = incarnation
    if observation.appliedIndex > furthest {
      furthest = observation.appliedIndex
      furthestHost = host
      if observation.configuration < configuration {
        fail(
          "\(name) applied the most entries, but is in configuration \(observation.configuration) "
            + "after \(configuration)")
      }
      configuration = observation.configuration
    }
  }

  /// Checks that a leader counts replicas only for entries of its own term; older entries are
  /// committed together with those (Raft §5.4.2). A leader that counts for older entries may see
  /// them overwritten, but this happens rarely.
  private func checkCommit(
    _ observation: NodeObservation, after last: NodeObservation, _ name: String
  ) {
    guard last.role == .leader, observation.role == .leader, last.term == observation.term,
      observation.commitIndex > last.commitIndex,
      observation.appliedIndex == observation.commitIndex, let term = observation.appliedTerm,
      term < observation.term
    else { return }
    fail(
      "\(name) leads term \(observation.term) and committed an entry of term \(term) by counting "
        + "replicas")
  }

  /// Checks that, within a term, a leader never lowers the index up to which a follower has the
  /// log: late replies must not change it.
  private func checkMatches(
    _ observation: NodeObservation, after last: NodeObservation, _ name: String
  ) {
    guard observation.role == .leader, last.role == .leader, observation.term == last.term,
      observation.membershipIndex == last.membershipIndex
    else { return }
    for position in observation.matches.indices
    where observation.peerDoubts[position] == last.peerDoubts[position] {
      let (now, before) = (observation.matches[position], last.matches[position])
      guard now < before else { continue }
      fail("\(name) knew that a follower has \(before), but now assumes \(now)")
    }
  }

  /// Checks the promises of a replica: it votes once in each term and never returns to an earlier
  /// term. If its disk forgot a promise, the replica must know that it is in doubt.
  private func checkPromises(
    _ observation: NodeObservation, _ life: HostLife, _ isSettled: Bool, _ name: String
  ) {
    let promises = observation.promises
    let doubts = observation.trust.doubts
    if let last = durablePromises[life.host], last.folder == life.folder, last.doubts == doubts {
      let kept = last.promises
      let forgotVote =
        kept.term == promises.term && kept.vote != nil && kept.vote != promises.vote
      if promises.term < kept.term || forgotVote {
        fail("\(name) promised \(kept), but now shows \(promises)")
      }
    }
    if isSettled {
      durablePromises[life.host] = Promised(
        folder: life.folder, doubts: doubts, promises: promises)
    }
  }

  /// Checks that a leader that was removed from the group appends nothing to its log: it only
  /// transfers its leadership.
  private func checkStranger(_ observation: NodeObservation, _ name: String) {
    let last = strangersLast[observation.term.rawValue] ?? observation.lastIndex
    strangersLast[observation.term.rawValue] = last
    if observation.lastIndex > last {
      fail(
        "\(name) was removed but still leads, and its log grew from \(last) to "
          + "\(observation.lastIndex)")
    }
  }

  /// Checks that a leader appends nothing to its log while it transfers its leadership.
  private func checkTransfer(
    _ observation: NodeObservation, after last: NodeObservation, _ name: String
  ) {
    guard let target = last.transferTarget, observation.transferTarget == target,
      observation.role == .leader, last.term == observation.term,
      observation.lastIndex > last.lastIndex
    else { return }
    fail(
      "\(name) is transferring its leadership to \(target), but its log grew from "
        + "\(last.lastIndex) to \(observation.lastIndex)")
  }

  /// Checks that all replicas apply the same command at each index, and that a write that is in the
  /// log several times always gets the same answer.
  package func applied(_ applied: AppliedCommand, name: String) {
    let index = Int(clamping: applied.entry.index.rawValue)
    if index >= commands.count {
      commands.append(contentsOf: repeatElement(0, count: index + 1 - commands.count))
    }
    let sum = UInt64(CRC32C.checksum(applied.payload)) | applied.entry.term.rawValue << 32 | 1 << 63
    if commands[index] == 0 {
      commands[index] = sum
      commandCount += 1
      checkAnswer(applied, name)
    } else if commands[index] != sum {
      fail("\(name) applied a different command at \(index) than its group: \(applied.entry)")
    }
  }

  /// Checks that clients receive the results of their own commands, and not of others that replaced
  /// them at the same index.
  package func answered(_ told: [(proposed: Term, entry: EntryID)], name: String) {
    for (term, entry) in told where term != entry.term {
      fail(
        "\(name) answered for \(entry), although the client's command was proposed in term \(term)")
    }
  }

  package func hash(_ hash: UInt64, at index: LogIndex, host: Int, name: String) {
    if let known = hashes[index.rawValue] {
      if known.hash != hash {
        fail("\(name) has a different state at \(index) than host \(known.host)")
      }
    } else {
      hashes[index.rawValue] = (hash, host)
    }
  }

  /// Returns whether a command of a shard migration was applied since the last call.
  package func takeMigration() -> Bool {
    defer { didMigrate = false }
    return didMigrate
  }

  /// Returns the command that a step completes.
  private func join(_ step: CommandParts.Step) -> ShardCommand? {
    switch step {
    case .add(let lane, let offset, let part):
      parts[lane] = (offset == 0 ? [] : parts[lane] ?? []) + part
    case .begin(let lane, _, let part): parts[lane] = Array(part)
    case .drop(let lane): parts[lane] = nil
    case .finish(let lane, let count):
      let whole = parts.removeValue(forKey: lane) ?? []
      if whole.count != count {
        fail("group \(group) has \(whole.count) of \(count) bytes in parts")
      }
      return try? ShardCommand.decode(whole, level: .newest)
    }
    return nil
  }

  private func checkAnswer(_ applied: AppliedCommand, _ name: String) {
    guard group != .none, var command = try? ShardCommand.decode(applied.payload, level: .newest)
    else {
      return
    }
    if case .parts(let step) = command { command = join(step) ?? command }
    if case .installChunk = command, !chunks.insert(applied.payload).inserted {
      repeatedChunks += 1
    }
    if case .locks(.lock(let owner, _, _)) = command, owner.id.coordinator == group { didLock?() }
    if case .locks(.lockShards(let owner, _)) = command, owner.id.coordinator == group {
      didLock?()
    }
    if case .namespace(let request, _) = command, case .redis(let bytes)? = applied.replies.first {
      didChangeNamespace?(request, (try? NamespaceResult.decoded(bytes)) ?? [])
    }
    if case .nativeTransaction(let request) = command { didCommit?(request.transaction.commands) }
    if case .locks(.commit(_, let writes, _)) = command {
      for part in writes { didCommit?(part.commands) }
    }
    if case .evict(let keys) = command { evictedKeys += keys.count }
    if case .stage = command { copies.begun += 1 }
    if case .unstage = command { copies.givenUp += 1 }
    switch command {
    case .write, .writes, .commands, .multiExec, .nativeTransaction, .flush, .restore,
      .raiseRevisions, .scripted, .suspendExpiry,
      .forgetScripts, .notify, .flushDatabase, .swapDatabases, .deleteLibrary, .follow, .evict,
      .parts, .locks, .namespace, .share:
      break
    case .adopt, .installChunk, .deleteShard, .confirmDeleted, .lend, .endLending, .stage, .unstage,
      .adoptKeeping, .startEmpty, .reroute:
      didMigrate = true
    }
    for case (let write, .written(let answer)) in zip(command.nativeWrites, applied.replies) {
      let identity = WriteID(
        session: write.id.session, sequence: write.id.sequence, firstUnanswered: 0)
      if let first = ledger.answers.updateValue(answer, forKey: identity), first != answer {
        fail("\(name) applied \(identity) twice: \(first), then \(answer)")
      }
    }
  }
}

extension ShardCommand {
  var nativeWrites: [NativeWrite] {
    switch self {
    case .write(let id, let key, let operation): [NativeWrite(id, key: key, operation)]
    case .writes(let writes): writes
    default: []
    }
  }
}
