import KVBasics
import KVLinks
import KVRaftMessages
import KVShardMap
import KVWire

/// Another replica of this group, and this replica's connection to it.
struct PeerLink: Sendable {
  var address: ReplicaAddress
  var connection: ConnectionID?
  var isOpen = false
  /// Whether the replica has answered the hello.
  var isWelcome = false
  /// Whether it has ever done so.
  var wasWelcome = false
  /// Whether its program knows ``WireMessage/alive(hears:)``. The group's level implies that, so
  /// the message does not wait for the welcome, as those of Raft do not.
  var takesAlive = true
  /// Why it refused the last connection, as the log says.
  var refusal: String?
  /// When to try to connect again, in monotonic nanoseconds.
  var nextAttempt: UInt64 = 0
  var decoder = FrameDecoder()
  /// Set for a replica that is not a member: when its link is deleted, in monotonic nanoseconds.
  var leavesAt: UInt64?
  /// Whether the operator was already told that the group needs this unreachable replica.
  var isMissed = false

  init(address: ReplicaAddress, leavesAt: UInt64? = nil) {
    self.address = address
    self.leavesAt = leavesAt
  }
}

/// This replica's connections to the others, for its own messages; the others' messages arrive on
/// their own connections. Times are monotonic nanoseconds.
struct PeerLinks: Sendable {
  /// Links to replicas that are not in any known membership are kept while they are used, and for
  /// so long afterwards: a removed replica must learn of its removal, and a new one must answer.
  private static let strangerPause = 10_000 * nanosecondsPerMillisecond
  /// The time between two attempts to reach a replica at an address where another one answers.
  private static let takenPause = 1_000 * nanosecondsPerMillisecond
  /// The most links, for members and others together.
  private static let countMax = 2 * Membership.replicasMax

  private var peers: [PeerLink] = []
  private var nextConnection: UInt64 = 1

  subscript(place: Int) -> PeerLink {
    get { peers[place] }
    _modify { yield &peers[place] }
  }

  func place(of connection: ConnectionID) -> Int? {
    peers.firstIndex { $0.connection == connection }
  }

  func address(of replica: ReplicaID) -> ReplicaAddress? {
    peers.first { $0.address.id == replica }?.address
  }

  /// The connection for messages to a replica; `nil`: there is none.
  func connection(to replica: ReplicaID) -> ConnectionID? {
    guard let peer = peers.first(where: { $0.address.id == replica }), peer.isOpen else {
      return nil
    }
    return peer.connection
  }

  /// The open connections to members.
  func connections(to members: Membership) -> [ConnectionID] {
    peers.compactMap { $0.isOpen && members.includes($0.address.id) ? $0.connection : nil }
  }

  /// The connections to members that know ``WireMessage/alive(hears:)``.
  var connectionsTakingAlive: [ConnectionID] {
    peers.compactMap { $0.isOpen && $0.takesAlive && $0.leavesAt == nil ? $0.connection : nil }
  }

  var hasReachedAny: Bool { peers.contains(where: \.wasWelcome) }

  /// When something must be done for one of the links.
  var deadline: UInt64 {
    var deadline = UInt64.max
    for peer in peers {
      if peer.connection == nil { deadline = min(deadline, peer.nextAttempt) }
      if let end = peer.leavesAt { deadline = min(deadline, end) }
    }
    return deadline
  }

  /// The connections that must be opened now, with their addresses.
  /// - Parameter own: the address of this replica itself.
  mutating func openDue(
    now: UInt64, own: @autoclosure () -> String
  ) -> [(ConnectionID, String)] {
    var due: [(ConnectionID, String)] = []
    for place in peers.indices
    where peers[place].connection == nil && peers[place].nextAttempt <= now {
      if peers[place].address.peer == own() || isTaken(peers[place].address) {
        peers[place].nextAttempt = now + Self.takenPause
        continue
      }
      let connection = ConnectionID(.peers, nextConnection)
      nextConnection += 1
      peers[place].connection = connection
      peers[place].decoder = FrameDecoder()
      due.append((connection, peers[place].address.peer))
    }
    return due
  }

  /// Whether another replica answers at this address, because a new one has taken the place of a
  /// lost one.
  private func isTaken(_ address: ReplicaAddress) -> Bool {
    peers.contains {
      $0.isWelcome && $0.address.peer == address.peer && $0.address.id != address.id
    }
  }

  /// The connection is gone, and will be opened again.
  mutating func lost(_ place: Int, nextAttempt: UInt64) {
    peers[place].connection = nil
    peers[place].isOpen = false
    peers[place].isWelcome = false
    peers[place].nextAttempt = nextAttempt
  }

  // The replicas.

  /// A member has this address.
  /// - Returns: the link's place if the address was another, so that its connection must be closed.
  mutating func meet(_ address: ReplicaAddress) -> Int? {
    guard let place = peers.firstIndex(where: { $0.address.id == address.id }) else {
      peers.append(PeerLink(address: address))
      return nil
    }
    peers[place].leavesAt = nil
    return peers[place].address == address ? nil : place
  }

  /// Keeps links to members, and deletes the others after a while.
  mutating func keep(_ members: Membership, now: UInt64) {
    for place in peers.indices
    where peers[place].leavesAt == nil && !members.includes(peers[place].address.id) {
      peers[place].leavesAt = now + Self.strangerPause
    }
  }

  /// A replica has sent a message that the membership known here, which may be old, does not list.
  /// Answers need a connection to it, which is kept while it sends messages. After a pause it may
  /// send more without another hello.
  mutating func meetStranger(_ caller: ReplicaHello, now: UInt64) {
    if let place = peers.firstIndex(where: { $0.address.id == caller.from }) {
      peers[place].leavesAt = now + Self.strangerPause
    } else if !caller.address.isEmpty, peers.count < Self.countMax {
      peers.append(
        PeerLink(
          address: ReplicaAddress(id: caller.from, peer: caller.address),
          leavesAt: now + Self.strangerPause))
    }
  }

  /// The place of a non-member that has been silent for too long.
  func silentStranger(now: UInt64) -> Int? {
    peers.lastIndex { $0.leavesAt.map { $0 <= now } ?? false }
  }

  mutating func remove(at place: Int) { peers.remove(at: place) }
}
