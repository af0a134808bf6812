import KVBasics
import KVPorts
import KVServices
import KVShardCommands
import KVStoreRequests
import KVWire
import ShardKV

/// How the commands of clients get into the log: as one entry, or in parts with other entries in
/// between.
extension Node {
  /// Proposes a command, whose clients then wait for its result.
  /// - Returns: `false` if the log cannot take it now.
  @inline(__always)
  mutating func propose(
    _ payload: [UInt8], for requester: Requester, request: ServiceRequest? = nil,
    others: [CommandShare] = []
  ) -> Bool {
    let proposal = Proposal(
      term: raft.term, since: now.monotonic, requester: requester, request: request, others: others)
    if needsParts(payload.count) { return enqueue(.init(LongEntry(payload), proposal)) }
    guard let id = raft.propose(payload) else { return false }
    capacity.memory.reserve(entry: payload.count)
    waiters.proposals[id.index] = proposal
    return true
  }

  /// The same for a write that is long, or must wait for memory.
  mutating func enqueue(_ write: ProposedWrite) -> Bool {
    let proposal = Proposal(
      term: raft.term, since: now.monotonic, requester: write.requester, others: write.others)
    var command = LongProposals.Command(
      write.long ?? LongEntry(write.payload), proposal, growth: write.growth)
    (command.answerBytes, command.temporaryBytes) = (write.answerBytes, write.temporaryBytes)
    // Long commands count against the limits of the lanes.
    guard command.work >= GrowthEstimate.bytesMin, command.count <= GrowthEstimate.bytesMin,
      write.others.isEmpty,
      [.redis, .native].contains(write.requester.origin), raft.role == .leader
    else { return enqueue(command) }
    if write.requester.origin == .native { callers.noteQueued(write.requester, now: now.monotonic) }
    waiters.long.addSlow(command)
    proposeParts()
    return true
  }

  private func needsParts(_ bytes: Int) -> Bool {
    bytes > settings.entryBytesMax && level.allowsLargeValues && identity.group != .none
  }

  private mutating func enqueue(_ command: LongProposals.Command) -> Bool {
    let lane: CommandParts.Lane =
      command.proposal.requester.origin == .scripts ? .scripts : .clients
    guard raft.role == .leader, lane == .scripts || waiters.long.hasRoom(for: command.count)
    else { return false }
    waiters.long.add(command, to: lane)
    proposeParts()
    return true
  }

  /// Proposes the next entries of long commands.
  /// - Returns: whether there are commands, so that Raft may have something ready.
  @discardableResult
  mutating func proposeParts() -> Bool {
    guard waiters.long.count > 0 else { return false }
    while proposeNext(of: .scripts) {}
    tell(.scriptWrites(areInParts: waiters.long.first(of: .scripts) != nil))
    if waiters.long.slow.count > 0 { admitSlowWrites() }
    while proposeNext(of: .clients) {}
    return true
  }

  private mutating func admitSlowWrites() {
    var long = LongProposals()
    swap(&long, &waiters.long)
    let left = long.admitSlow(
      applied: applied, lacksAnswerRoom: capacity.memory.lacksAnswerRoom, now: now.monotonic,
      hasLeft: hasGivenUp)
    waiters.long = long
    for proposal in left { reply(proposal, .refused(.notReady)) }
  }

  /// Whether the Redis client or the other node that has made a request is gone.
  func hasGivenUp(_ requester: Requester) -> Bool {
    requester.origin == .native
      ? !callers.contains(requester.connection) : service.hasGivenUp(requester.connection)
  }

  /// - Returns: whether the lane has made progress.
  private mutating func proposeNext(of lane: CommandParts.Lane) -> Bool {
    guard var command = waiters.long.first(of: lane) else { return false }
    let (count, offset) = (command.count, command.offset)
    if offset == 0 {
      if let refusal = refusalToBegin(command) { return refuse(command, of: lane, refusal) }
      guard let verdict = reserveMemory(for: command, lane) else { return false }
      if verdict == .refused { return refuse(command, of: lane, .noRoom) }
    }
    let part = needsParts(count) ? command.rest.prefix(settings.partBytes) : []
    guard
      !needsParts(count)
        || waiters.long.entryCount(of: lane, after: applied) < settings.partsAheadMax,
      // Scripts run on a copy of the state, which must stay right.
      !part.isEmpty || lane == .scripts || !service.isBlocked(.scripts)
    else { return false }
    let isFirst = offset == 0 && !part.isEmpty && level.announcesParts
    let step: CommandParts.Step =
      isFirst
      ? .begin(lane, count: count, part)
      : part.isEmpty ? .finish(lane, count: count) : .add(lane, offset: offset, part)
    let payload =
      needsParts(count) ? ShardCommand.encode(.parts(step)) : Array(command.rest.prefix(count))
    guard let id = raft.propose(payload) else {
      return hasWaitedTooLong(command) && refuse(command, of: lane, .notReady)
    }
    waiters.long.proposed(
      bytes: part.count, of: lane, at: id.index, applied: applied, now: now.monotonic)
    let copied = command.isKeptAsValue ? 0 : count
    capacity.memory.reserve(
      part.isEmpty ? copied + command.growth + command.temporaryBytes : part.count)
    if part.isEmpty {
      if needsParts(count) { effects.rarePaths.insert(.proposedInParts) }
      command.proposal.since = now.monotonic
      waiters.proposals[id.index] = command.proposal
      waiters.long.removeFirst(of: lane)
    }
    return true
  }

  /// Why a command of which no part is in the log will not be carried out; `nil`: it will.
  private func refusalToBegin(_ command: LongProposals.Command) -> Refusal? {
    // A client that has sent its request again elsewhere must not be in the queue twice.
    let requester = command.proposal.requester
    if requester.origin == .native, command.proposal.others.isEmpty,
      !callers.contains(requester.connection)
    {
      return .notReady
    }
    return capacity.memory.mayEverFit(command.growth, temporary: command.temporaryBytes)
      ? nil : .noRoom
  }

  /// - Returns: `nil` if the command must wait for its memory.
  private mutating func reserveMemory(for command: LongProposals.Command, _ lane: CommandParts.Lane)
    -> MemoryVerdict?
  {
    // The joined command and the state each have the bytes, and a collection copies them twice
    // more. But followers never had the request.
    let count = command.count
    let isChecked =
      count > LargeRequests.certainBytes && !LockStep.isResolution(Array(command.rest.prefix(3)))
    let (size, growth) = (isChecked ? count : 0, command.growth)
    let (lasting, atOnce) = command.isKeptAsValue ? (size, size) : (2 * size, 3 * size)
    guard size + growth + command.temporaryBytes > 0 else { return .granted }
    // All writes would wait together with scripts.
    if lane == .scripts {
      return capacity.memory.lackingBytes(lasting: lasting + growth, atOnce: atOnce + growth) > 0
        ? .refused : .granted
    }
    // What only needs memory for a moment can run at a full node, whose data it may free.
    let key = waiters.long.reserve(
      .bytes(
        lasting: size + growth > 0 ? lasting + growth : .min / 2,
        peak: atOnce + growth + command.temporaryBytes))
    serveMemoryQueue()
    return capacity.memory.queue.verdicts[key]
  }

  private func hasWaitedTooLong(_ command: LongProposals.Command) -> Bool {
    now.monotonic >= waiters.long.stallBegin(of: command) + MemoryQueue.timeout
  }

  /// - Returns: `true`, because the next command of the lane can continue.
  private mutating func refuse(
    _ command: LongProposals.Command, of lane: CommandParts.Lane, _ refusal: Refusal
  ) -> Bool {
    waiters.long.removeFirst(of: lane)
    reply(command.proposal, .refused(refusal))
    return true
  }

  /// This replica no longer leads. The next leader drops the parts that are in the log.
  mutating func abandonLongProposals() {
    let proposals = waiters.long.abandon()
    if !proposals.isEmpty { effects.rarePaths.insert(.partsAbandoned) }
    tell(.scriptWrites(areInParts: false))
    for proposal in proposals { reply(proposal, .refused(.wrongLeader(hint: leaderAddress))) }
  }
}
