import KVBasics
import KVServices
import KVShardMap
import KVWire
import Raft

extension Node {
  /// This node's status.
  package func status() -> NodeStatus {
    let usage = service.usage
    var status = NodeStatus(
      cluster: identity.cluster, group: identity.group, replica: identity.replica, role: raft.role)
    status.term = raft.term
    status.leader = raft.leader
    status.firstIndex = raft.firstIndex
    status.lastIndex = raft.lastIndex
    if raft.lastTerm != raft.term { status.lastTerm = raft.lastTerm }
    status.commitIndex = raft.commitIndex
    status.appliedIndex = applied
    status.snapshotIndex = raft.snapshot.index
    status.journalBytes = disk.journal.journalFileBytes
    status.snapshotBytes = disk.journal.snapshotBytes
    status.configuration = service.configurationNumber
    status.replicas = roster.members.map(\.address)
    status.voters = raft.membership.voters
    status.outgoing = raft.membership.outgoing
    status.learners = raft.membership.learners
    status.membershipIndex = raft.membershipIndex
    status.isMembershipSettled = raft.isMembershipSettled
    status.followers = followerReports
    status.shards = usage.shards
    status.counters = counterList(usage)
    status.disk = diskReport
    status.memory = capacity.memory.report
    status.clock = clockReport
    status.agreement = agreementReport
    status.doubt = raft.trust.cause
    status.level = level
    status.knownLevel = settings.level
    status.isOfCopy = raft.trust.report.isOfCopy
    (status.copied, status.isSupervised) = (copied, settings.isSupervised)
    status.neighbors = roster.neighbors.replicas
    if raft.leader == nil { status.neighbors += roster.neighbors.machines }
    status.version = settings.redis.program.version
    status.commit = measures.program.commit
    status.recovered = roster.survivor.map {
      NodeStatus.Recovered(at: $0.madeAt, last: $0.last.index, isBehind: service.isBehind)
    }
    status.openPorts = settings.openPorts
    status.notices = counters.notices + settings.accessNotices + usage.notices
    // A replica that catches up has not reached its group's level.
    if applied > .zero, applied >= raft.commitIndex, let notice = settings.rulesNotice(at: level) {
      status.notices.append(notice)
    }
    if let obstacle = roster.copyCheck.obstacle ?? roster.search.obstacle {
      status.notices.append(NodeStatus.Notice("membership", obstacle))
    }
    status.uptimeSeconds = elapsed(since: schedule.startedAt) / 1_000_000_000
    status.lastStamp = raft.stamp
    status.controllers = controllersReport
    reportLinks(to: &status)
    if raft.role == .leader {
      status.groupRoom = groupRoom
      service.report(to: &status)
    }
    return status
  }

  /// This node's status, with the history of the last hour.
  func statusWithHistory() -> NodeStatus {
    var status = self.status()
    status.history = history.report(now)
    return status
  }

  /// Which writes of clients a leader accepts. It refuses nothing while another replica may take
  /// over.
  private var groupRoom: NodeStatus.Room {
    seeksCapacity || awaitsMemory ? .enough : refusesWrites ? .out : refusesGrowth ? .low : .enough
  }

  /// If the controllers have not answered for so long, they may have lost their majority.
  private static var silenceMax: UInt64 { 2_000 }

  private var controllersReport: NodeStatus.Controllers {
    var report = NodeStatus.Controllers()
    var isCutOff = raft.leader == nil
    if identity.group != .none {
      report.addresses = clerk.knownControllers
      if raft.role == .leader {
        let silence = clerk.controllersOweSince.map { elapsed(since: $0) } ?? 0
        report.silentMilliseconds = silence / nanosecondsPerMillisecond
        isCutOff = silence / nanosecondsPerMillisecond >= Self.silenceMax || service.isBehind
      }
    }
    if isCutOff, service.configurationNumber > .zero {
      report.configuration = service.configuration
    }
    return report
  }

  private var followerReports: [NodeStatus.Follower] {
    raft.progress.map {
      NodeStatus.Follower(
        replica: $0.id, match: $0.match,
        silentMilliseconds: UInt64($0.ticksSinceHeard) * RaftSettings.tickMilliseconds)
    }
  }

  private func counterList(_ usage: ServiceUsage) -> [NodeStatus.Counter] {
    [
      NodeStatus.Counter(name: "blockedClients", value: UInt64(usage.blockedClients)),
      NodeStatus.Counter(name: "configurationFetches", value: counters.configurationFetches),
      NodeStatus.Counter(name: "connections", value: UInt64(callers.count)),
      NodeStatus.Counter(name: "contradictions", value: counters.contradictions),
      NodeStatus.Counter(name: "damagedFiles", value: counters.damagedFiles),
      NodeStatus.Counter(name: "elections", value: counters.elections),
      NodeStatus.Counter(name: "followerReads", value: counters.followerReads),
      NodeStatus.Counter(name: "leaderships", value: counters.leaderships),
      NodeStatus.Counter(name: "leaseReads", value: counters.leaseReads),
      NodeStatus.Counter(
        name: "longestRecentTurnMicroseconds", value: counters.process.longestRecentTurnMicroseconds
      ),
      NodeStatus.Counter(
        name: "longestTurnMicroseconds", value: counters.process.longestTurnMicroseconds),
      NodeStatus.Counter(name: "messagesReceived", value: counters.messagesReceived),
      NodeStatus.Counter(name: "messagesSent", value: counters.messagesSent),
      NodeStatus.Counter(name: "requests", value: counters.requests),
      NodeStatus.Counter(name: "scrubs", value: counters.scrubs),
      NodeStatus.Counter(name: "snapshotsMade", value: counters.snapshotsMade),
      NodeStatus.Counter(name: "snapshotsReceived", value: counters.snapshotsReceived),
      NodeStatus.Counter(name: "snapshotsWithoutRoom", value: counters.snapshotsWithoutRoom),
      NodeStatus.Counter(name: "statesAgreed", value: counters.statesAgreed),
      NodeStatus.Counter(name: "statesDiffered", value: counters.statesDiffered),
      NodeStatus.Counter(name: "syncs", value: counters.syncs),
    ]
  }

  /// The size of the journal since the newest snapshot began, in bytes, for tests of compaction.
  package var journalBytesSinceSnapshot: UInt64 { disk.journal.bytesSinceSnapshot }

  /// The size of the newest snapshot in bytes, for tests of compaction.
  package var newestSnapshotBytes: UInt64 { disk.journal.newestSnapshotBytes }
}
