import KVBasics
import KVSessions
import KVShardMap
import KVWire

extension Pending.Work {
  /// `nil`: a write without its number.
  ///
  /// - Parameter shard: see ``Pending/shard``.
  func body(_ write: WriteID?, at shard: ShardID?) -> Request.Body? {
    switch self {
    case .refresh: .query(nil)
    case .openSession(let shard): .openSession(shard)
    case .user(.get(let key, .linearizable)): .get(key: key)
    case .user(.get(let key, .linearizableAnywhere)): .getAnywhere(key: key)
    case .user(.get(let key, .stale)): .staleGet(key: key)
    case .user(.write(let key, let operation)): write.map { .write($0, key: key, operation) }
    case .user(.transact(_, let request)):
      if let write, let shard {
        .redis(shard, work: Self.work(write, shard, request))
      } else {
        nil
      }
    case .user(.values(let request)): shard.map { .redis($0, work: request.encoded()) }
    case .user(.namespace(_, let work, isNumbered: false)): shard.map { .redis($0, work: work) }
    case .user(.namespace(_, let work, isNumbered: true)):
      if let write, let shard { .redis(shard, work: Self.work(work, then: write)) } else { nil }
    case .user(.query(let number)): .query(number)
    case .user(.control(let command, let expected)):
      write.map { .control($0, command, expected: expected) }
    case .user(.plan(let command)): .plan(command)
    case .user(.register(let group, let record)): .register(group, record)
    case .user(.report(let number, let report)): .report(number, report)
    case .user(.toGroup(_, _, let body)): body
    case .user(.redis(let shard, let work, _)), .user(.redisAt(_, let shard, let work)):
      .redis(shard, work: work)
    case .user(.membership(_, _, let command)): .membership(command)
    case .user(.machines(let document)): .machines(document)
    case .user(.status), .look: .status
    case .user(.reach(_, let group, let record)): .reach(group, record)
    }
  }

  private static func work(
    _ write: WriteID, _ shard: ShardID, _ request: TransactRequest
  ) -> [UInt8] {
    var writer = ByteWriter(reserving: request.size.bytes + 16 * request.commands.count + 256)
    writer.raw(TransactRequest.head)
    writer.writeID(write)
    writer.shardID(shard)
    writer.transactRequest(request)
    return writer.bytes
  }

  private static func work(_ work: [UInt8], then write: WriteID) -> [UInt8] {
    var writer: ByteWriter = ByteWriter(reserving: work.count + 48)
    writer.raw(work)
    writer.writeID(write)
    return writer.bytes
  }

  /// Why a program of this level cannot take the request; `nil`: it can.
  func obstacle(at level: FeatureLevel) -> String? {
    if !level.allowsLargeValues, needsLargeValues { return Limits.beforeUpgrade }
    guard case .user(.machines) = self, !level.managesMachines else { return nil }
    return "the controllers run a version that knows no machines: upgrade all nodes first"
  }

  /// Whether a reply that is not a refusal matches this operation.
  func isAnswered(by reply: Reply.Body) -> Bool {
    switch (self, reply) {
    case (.refresh, .configuration), (.openSession, .session),
      (.user(.get(_, .linearizable)), .value), (.user(.get(_, .linearizable)), .noKey),
      (.user(.get(_, .linearizableAnywhere)), .value),
      (.user(.get(_, .linearizableAnywhere)), .noKey), (.user(.get(_, .stale)), .stale),
      (.user(.write), .written), (.user(.query), .configuration),
      (.user(.control), .done), (.user(.plan), .planned), (.user(.plan), .done),
      (.user(.register), .done), (.user(.membership), .done),
      (.user(.report), .configuration), (.user(.report), .done),
      (.user(.toGroup(_, _, .copyShard)), .shardChunk), (.user(.toGroup(_, _, .copyShard)), .done),
      (.user(.toGroup(_, _, .shardData)), .shardChunk),
      (.user(.toGroup(_, _, .deleteShard)), .done), (.user(.status), .status),
      (.look, .status), (.user(.machines), .machines), (.user(.machines), .done),
      (.user(.reach), .reached),
      (.user(.toGroup(_, _, .openSession)), .session), (.user(.toGroup(_, _, .redis)), .redis),
      (.user(.toGroup(_, _, .query)), .configuration),
      (.user(.redis), .redis), (.user(.redisAt), .redis), (.user(.transact), .redis),
      (.user(.values), .redis), (.user(.namespace), .redis):
      true
    default: false
    }
  }
}

extension Refusal {
  /// Whether this refusal describes the state of the group, instead of redirecting to another
  /// replica.
  var isAnswerOfGroup: Bool {
    switch self {
    case .notReady, .wrongGroup, .sessionExpired, .invalid: true
    case .wrongLeader, .noLeader, .overloaded, .noRoom, .outcomeUnknown: false
    }
  }
}

extension Clerk {
  /// Why an operation is refused before it is sent.
  func refusal(of operation: ClerkOperation) -> ClerkError? {
    func error(_ code: ClerkError.Code, _ message: String) -> ClerkError {
      ClerkError(code: code, message: message)
    }
    if let problem = problem(of: operation) { return error(.invalid, problem) }
    if userCount >= settings.operationsMax {
      return error(
        .unavailable, "too many operations are under way: the limit is \(settings.operationsMax)")
    }
    return nil
  }

  private func problem(of operation: ClerkOperation) -> String? {
    switch operation {
    case .get(let key, _): return Limits.problem(keyBytes: key.count)
    case .write(let key, let change):
      return Limits.problem(keyBytes: key.count)
        ?? RequestSize(change).problem(SizeLimits(at: .newest))
    case .transact(_, let request): return request.problem
    case .values(let request): return request.problem
    case .control(let command, _), .plan(let command): return controlProblem(command)
    case .toGroup(_, let record, let body):
      switch body {
      case .shardData, .deleteShard, .copyShard, .openSession(.some), .query(nil), .redis: break
      default: return "this request cannot be sent to a group by its record"
      }
      return record.peerAddresses.isEmpty ? "the group has no addresses" : nil
    case .membership(let group, let record, _):
      let isReachable = group == .none || record.map { !$0.peerAddresses.isEmpty } ?? false
      return isReachable ? nil : "the group has no addresses"
    case .status(let address), .redisAt(let address, _, _), .reach(let address, _, _):
      return address.isEmpty ? "an empty address" : nil
    case .query, .report, .register, .redis, .namespace, .machines: return nil
    }
  }

  private func controlProblem(_ command: ControlCommand) -> String? {
    switch command {
    case .join(let requests):
      let bytes = requests.reduce(0) { sum, request in
        request.seeds.reduce(sum + 16) { $0 + $1.utf8.count }
      }
      return bytes <= settings.controlBytesMax
        ? nil : "a join with \(bytes) bytes of addresses: the limit is \(settings.controlBytesMax)"
    case .leave(let groups, _), .giveUp(let groups), .drain(let groups), .undrain(let groups):
      return groups.count <= settings.controlBytesMax / 16
        ? nil : "a list of \(groups.count) groups: the limit is \(settings.controlBytesMax / 16)"
    case .move, .weight, .policy, .rebalance, .balanceLoad, .moveRate, .eviction: return nil
    }
  }
}
