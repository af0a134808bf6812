import KVBasics
import KVJournal
import KVPorts
import KVServices
import KVShardMap
import KVWire

/// A replica from which its group was recovered: see ``Survivor``.
extension Node {
  /// Whether an answer now could contradict what was done after the replica's last entry.
  func comesTooEarly(_ request: ServiceRequest) -> Bool {
    guard isBehind else { return false }
    guard case .native(let body) = request else { return true }
    switch body {
    case .get, .getAnywhere, .staleGet, .write, .openSession, .copyShard, .control, .plan,
      .machines:
      return true
    // A group that knows more must learn how little is known here, so that it registers again.
    case .report(let wanted, _):
      return wanted.map { $0 <= service.configurationNumber.next } ?? true
    default: return false
    }
  }

  /// Reports what the service has found out, and notes when it is no longer behind.
  mutating func noteFindings() {
    for finding in service.takeFindings() {
      switch finding {
      case .warning(let text): effects.events.append(LogEvent(.warning, text))
      case .superseded(let reason): leave(because: "\(reason). \(settings.replacementAdvice)")
      case .dissolved(let reason): dissolve(because: reason)
      case .createdAgain(let reason): if provesLeadership() { dissolve(because: reason) }
      }
    }
    endResumption()
    guard var survivor = roster.survivor, survivor.stage == .behind, !service.isBehind else {
      return
    }
    survivor.stage = .serving
    roster.survivor = survivor
    effects.background.append(.perform(.removals, survivor.effects))
    effects.events.append(
      LogEvent(
        .info,
        "\(identity.group == .none ? "the controllers" : "group \(identity.group)") can now "
          + "continue after entry \(survivor.last), and new replicas can join"))
  }

  /// Whether this leader has committed an entry since the first call in its term. A leader that was
  /// replaced without knowing it cannot, and its empty state says nothing about the group.
  private mutating func provesLeadership() -> Bool {
    if let proof = roster.leadershipProof, proof.term == raft.term {
      return raft.commitIndex >= proof.index
    }
    roster.leadershipProof = raft.propose([], kind: .clock)
    return false
  }

  /// Tells the other replicas to stop. This one stops when the controllers have repeated their
  /// answer, because the message could be lost together with its connection.
  private mutating func dissolve(because reason: String) {
    if roster.isDissolved { return leave(because: reason) }
    roster.isDissolved = true
    for (connection, _) in callers.peers {
      outbox.send(.dismissal(reason: reason), on: connection)
    }
  }

  /// How many recoveries of its group this replica knows about; `nil`: it has no data of the group
  /// yet, and so nothing that could contradict it.
  var knownRecoveries: UInt64? { raft.lastIndex == .zero ? nil : raft.term.recoveries }

  /// Ends a replica that was given up, when another one reports that the group was recovered.
  mutating func isOvertaken(by theirs: UInt64?) -> Bool {
    guard let theirs, let ours = knownRecoveries, theirs > ours else { return false }
    leave(
      because:
        "group \(identity.group) was recovered without this replica. \(settings.replacementAdvice)")
    return true
  }

  /// Why a replica with entries from before a recovery cannot be in this group; `nil`: it has none,
  /// or does not say.
  func problem(of replica: ReplicaID, _ theirs: UInt64?) -> String? {
    guard let theirs, let ours = knownRecoveries, theirs < ours else { return nil }
    return "group \(identity.group) was recovered without replica \(replica). "
      + settings.replacementAdvice
  }

  /// Why a caller can never be in this group again: it was given up, and knows this replica by its
  /// old id. `nil`: this is not such a caller, or it is too early to say.
  func farewell(to caller: ReplicaHello) -> String? {
    guard let survivor = roster.survivor, survivor.stage == .serving,
      caller.group == identity.group, caller.identity == identity.groupIdentity,
      survivor.former.contains(caller.to), survivor.gaveUp(caller.from)
    else { return nil }
    return
      "group \(identity.group) was recovered without replica \(caller.from), and continued after "
      + "entry \(survivor.last). \(settings.replacementAdvice)"
  }
}
