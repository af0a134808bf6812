import KVAccess
import KVBasics
import KVLinks
import KVMachines
import KVRaftMessages
import KVShardMap
import KVStoreRequests
import KVWire

/// A request at the port for nodes and native clients, decoded completely.
package enum ServiceRequest: Sendable {
  /// Any request but `redis`.
  case native(Request.Body)
  /// The sender considers this group the owner of the shard. `bytes` is the encoded length.
  indirect case peer(PeerRequest, ShardID, bytes: Int)

  /// `nil`: this program cannot read it.
  package init?(_ body: Request.Body) {
    guard case .redis(let shard, let bytes) = body else {
      self = .native(body)
      return
    }
    guard let request = try? PeerRequest(encoded: bytes) else { return nil }
    self = .peer(request, shard, bytes: bytes.count)
  }

  /// The answer to a request that this program cannot read.
  package static let unreadable = Reply.Body.refused(
    .invalid(Reason("these bytes are not a valid request of a Redis client", .unreadable)))

  /// The right that a client needs. Requests that only nodes send need all rights.
  package var right: Right {
    switch self {
    case .peer(let request, _, _): request.right
    case .native(let body):
      switch body {
      case .get, .getAnywhere, .staleGet, .query, .plan, .status: .read
      case .write, .openSession: .write
      case .machines(let document): MachineRequest.isPreview(document) ? .read : .administer
      case .control, .register, .shardData, .deleteShard, .report, .copyShard, .membership, .reach,
        .redis:
        .administer
      }
    }
  }

  /// Whether it has at most so many bytes, and cannot store much more than that.
  package func isShortWrite(bytesMax: Int) -> Bool {
    switch self {
    case .native(.write(_, _, let operation)): operation.byteCount < bytesMax
    case .peer(.store(let request), _, _): request.isShortWrite(bytesMax: bytesMax)
    default: false
    }
  }

  /// About how many bytes a write of a client has; 0 for other requests.
  package var writtenBytes: Int {
    switch self {
    case .native(.write(_, _, let operation)): operation.byteCount
    case .peer(.store(let request), _, let bytes) where request.isWrite: bytes
    case .peer(.namespace(let request), _, let bytes) where request.isWrite: bytes
    default: 0
    }
  }

  /// Whether any replica of a shard group may answer, after it has asked its leader for the index
  /// that it must have applied.
  package var isForAnyReplica: Bool {
    switch self {
    case .native(.getAnywhere), .peer(.store(.backup), _, _): true
    default: false
    }
  }
}

/// What to do with a request.
package enum Admission: Sendable {
  /// Propose this command; `grows`: it may make the data grow.
  case propose([UInt8], grows: Bool = false)
  /// Propose an entry that the request shares with others.
  indirect case share(ProposedWrite)
  /// Confirm leadership, then call ``NodeService/read(_:of:_:)``.
  case read
  case reply(Reply.Body)
  /// The service answers later, by ``ServiceAction/reply(_:_:)``.
  case taken
  /// The same if that may take long. The caller is told that its request is not lost.
  case queued
  /// Decide again when the request is no longer blocked.
  case wait(Wait)
}

/// The result of a confirmed read.
package enum ReadResult: Sendable {
  case reply(Reply.Body)
  /// The service has answered its own client, or answers later.
  case taken
  /// Like `reply`, or `taken` for `nil`, for a read that has gone through so many bytes.
  indirect case scanned(bytes: Int, Reply.Body?)
  /// Read again when the read is no longer blocked.
  case wait(Wait)
  /// A read with ``ReadContext/mayDecline`` must go to the leader.
  case declined
}

/// What a request waits for. The node keeps it for half a second at most, and asks
/// ``NodeService/isBlocked(_:)`` when the state may have changed.
package enum Wait: Sendable {
  /// The group has not reached this configuration.
  case configuration(ConfigNumber)
  /// The request's shard has not arrived, or it writes a locked key. `orScripts`: it also waits
  /// while scripts run.
  indirect case data(ServiceRequest, orScripts: Bool)
  /// Scripts run on a copy of the state, which must stay right, or wait for memory.
  case scripts
  /// Memory is about to be freed. The node itself knows when.
  case memory
  /// A transaction that has locked one of these keys may be committed already.
  case keys([[UInt8]])
  /// A read of whole shards waits only for the locks that existed when it was confirmed, which have
  /// serial numbers up to this one.
  case shards(Range<Int>, upTo: UInt64)
  /// Pipelines have locks.
  case pipelines
  /// The elements for a blocking command from this connection belong to clients that have waited
  /// longer. If that lasts too long, the command gets the given answer.
  indirect case turn(StoreRequest, ConnectionID, otherwise: Reply.Body)

  /// The keys of a request that waits until none of them is locked; otherwise empty.
  package var keys: [[UInt8]] {
    switch self {
    case .keys(let keys): keys
    case .data(.peer(.store(let request), _, _), _): request.keys
    default: []
    }
  }
}

/// What a leader can take on now.
package struct AdmissionContext: Sendable {
  /// Whether there is room for another request that waits.
  package let mayWait: Bool
  private let refusesWrites: Bool
  private let refusesGrowth: Bool
  /// Whether writes that may make the data grow wait until memory is freed.
  package var awaitsMemory = false

  package init(mayWait: Bool, refusesWrites: Bool, refusesGrowth: Bool) {
    self.mayWait = mayWait
    self.refusesWrites = refusesWrites
    self.refusesGrowth = refusesGrowth
  }

  /// Whether disk and memory suffice for a write.
  package func acceptsWrite(thatGrows grows: Bool) -> Bool {
    !refusesWrites && !(refusesGrowth && grows)
  }
}

/// What a replica knows without asking another.
package struct LocalContext: Sendable {
  package var applied: LogIndex
  /// The greatest possible age of the applied state, in milliseconds; `nil`: unknown.
  package var age: UInt64?
  package var hasLeader = true
  /// Whether this is the leader, and it has room for another request that waits.
  package var mayWait = false
  /// Whether the request would be held until the next leader is known.
  package var isHeld = false

  package init(applied: LogIndex) { self.applied = applied }
}

/// The circumstances of a confirmed read.
package struct ReadContext: Sendable {
  /// The last entry in the state.
  package var applied: LogIndex
  /// The present time of the group's clock as the leader has it; 0: unknown.
  package var time: UInt64 = 0
  /// Whether a follower reads for a client that can also ask the leader.
  package var mayDecline = false
  package var form = AnswerForm.parts
  /// Whether the read has waited for locks, so that newer ones must not delay it again.
  package var hasWaited = false

  package init(applied: LogIndex) { self.applied = applied }
}

/// How a caller takes long answers.
package enum AnswerForm: Sendable {
  /// Its program is below feature level 5, and reads only frames of up to 16 MiB.
  case released
  /// In one large frame.
  case whole
  /// In parts that it fetches, if the command allows that.
  case parts

  package init(_ hello: Hello) {
    self = !hello.level.allowsLargeValues ? .released : hello.takesParts ? .parts : .whole
  }
}

extension Wait {
  /// Whether running scripts make the request wait.
  package var isForScripts: Bool {
    switch self {
    case .data(_, orScripts: true), .scripts: true
    default: false
    }
  }
}
