import KVAccess
import KVBasics
import KVLinks
import KVPorts
import KVRaftMessages
import KVWire
import Raft

/// Notices links between nodes that are cut, and helps other nodes around them.
extension Node {
  mutating func sendAlive() {
    linkWatch.sent(now: now.monotonic)
    if raft.isRemoved { return }
    let heard = linkWatch.heardLately(now: now.monotonic)
    if !heard.isEmpty { candidacy.noteContact(now: now.monotonic) }
    let isFit = hasRoom && capacity.disk.fault == nil && !succession.isDraining
    let wish = candidacy.wish(in: raft.term, isFit: isFit, now: now.monotonic)
    let alive = WireMessage.alive(hears: heard, wish, faults: faults)
    for connection in peers.connectionsTakingAlive { outbox.send(alive, on: connection) }
    if heard.count + 1 < roster.members.count {
      for peer in linkWatch.report(now: now.monotonic) where peer.isSilent {
        if let address = roster.member(peer.replica)?.address.peer { clerk.noteSilent(address) }
      }
    }
    if let leader = raft.leader, leader != identity.replica { linkWatch.noteOtherLeader() }
    let candidates = raft.role == .leader && !isTransferring ? raft.membership.voters : []
    guard
      let next = linkWatch.betterLeader(
        than: identity.replica, among: candidates.sorted(), now: now.monotonic)
    else { return }
    let address = roster.member(next)?.address.peer ?? "\(next)"
    effects.events.append(
      LogEvent(
        .warning,
        "a link to another replica is cut; handing leadership over to \(address), which reaches it")
    )
    beginTransfer(to: next, for: nil)
  }

  /// A replica that was removed while it was cut off learns that now.
  mutating func takeAlive(from caller: ReplicaHello, hearing heard: [ReplicaID], _ wish: LeaderWish)
  {
    linkWatch.take(heard, wish, from: caller.from, now: now.monotonic)
    if let witness = roster.member(caller.from)?.address.peer {
      for member in roster.members where heard.contains(member.address.id) {
        clerk.noteAlive(member.address.peer, witness: witness, now: now.monotonic)
      }
    }
    guard raft.role == .leader, !roster.membership.includes(caller.from) else { return }
    peers.meetStranger(caller, now: now.monotonic)
    raft.tellIfRemoved(caller.from)
  }

  /// Passes a connection on to the member that its hello names.
  mutating func relay(_ hello: Hello, of login: Login, on connection: ConnectionID) {
    let isOtherMember = roster.members.contains {
      $0.address.peer == hello.target && $0.address.id != identity.replica
    }
    guard login.right == .administer, hello.replica == nil, isOtherMember, relays.hasRoom else {
      return close(
        connection, "this node only relays a limited number of nodes to the members of its group")
    }
    var direct = hello
    direct.target = ""
    callers.remove(connection)
    effects.links += relays.open(
      connection, to: hello.target, sending: FrameCodec.encode(.hello(direct)))
  }

  /// Adds what this node knows about its links.
  func reportLinks(to status: inout NodeStatus) {
    (status.peers, status.faults) = (linkWatch.report(now: now.monotonic), faults)
    (status.detours, status.unreachable) = (clerk.detours, clerk.unreachable(now: now.monotonic))
    guard settings.bugs.contains(.silenceUnreported) else { return }
    (status.peers, status.faults) = ([], [:])
    for place in status.followers.indices { status.followers[place].silentMilliseconds = 0 }
  }
}
