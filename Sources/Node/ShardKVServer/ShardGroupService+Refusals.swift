import Basics
import Raft
import Sessions
import ShardKV
import ShardMap
import Wire

/// The answers to clients whose requests this group does not carry out.
extension ShardGroupService {
  static let needsHigherLimits = Refusal.invalid(Reason(Limits.beforeUpgrade, .upgradeNeeded))

  var tooLarge: Refusal {
    let text =
      "the value would be longer than \(Limits.valueBytesMax(at: level)) bytes, or the key than "
      + "\(Limits.keyBytesMax): nothing was changed"
    return .invalid(
      Reason(!level.allowsLargeValues ? text + ". 'shardkv-cli upgrade' raises the limit" : text))
  }

  /// Decides what to do with a native client's write.
  func admit(_ id: WriteID, _ key: [UInt8], _ operation: WriteOperation) -> Admission {
    switch machine.refusal(write: id, key: key, operation: operation, level: level) {
    case .wrongGroup: .reply(wrongGroup(key))
    case .notReady: .reply(.refused(.notReady))
    case .expired: .reply(.refused(.sessionExpired))
    case .tooLarge where !level.allowsLargeValues && RequestSize(operation).needsLargeValues:
      .reply(.refused(Self.needsHigherLimits))
    case .tooLarge: .reply(.refused(tooLarge))
    case .answered(let answer): .reply(.written(answer))
    case nil:
      if let problem = RequestSize(operation).problem(settings.redis.sizes) {
        .reply(.refused(.invalid(Reason(problem))))
      } else {
        .propose(
          ShardGroupMachine.encode(.write(id, key: key, operation), rules: level),
          grows: operation != .delete)
      }
    }
  }

  /// The owner of the shard, as far as this group knows it. This saves the client a request to the
  /// controllers.
  func wrongGroup(_ shard: ShardID) -> Reply.Body {
    let configuration = machine.configuration
    let group = configuration.owner(of: shard)
    let owner = configuration.groups[group].map {
      ShardOwner(group: group, since: configuration.shards[shard.index].since, record: $0)
    }
    return .refused(.wrongGroup(configuration.number, owner: owner))
  }

  func wrongGroup(_ key: [UInt8]) -> Reply.Body {
    wrongGroup(identity.layout.shard(of: key))
  }

  /// The owner is not named if the entry only finishes a command in parts.
  func wrongGroup(_ entry: Entry) -> Reply.Body {
    switch try? ShardGroupMachine.decode(entry.payload) {
    case .write(_, let key, _)?: wrongGroup(key)
    case .transact(let request)?: wrongGroup(request.home)
    default: .refused(.wrongGroup(machine.configuration.number))
    }
  }

  /// The entry for a chunk of a frozen shard; none if the group cannot take it.
  mutating func install(
    _ chunk: [UInt8], of shard: ShardID, left: ConfigNumber, now: UInt64, clock: UInt64
  ) -> [[UInt8]] {
    let isTooLong = ShardGroupMachine.isTooLong(chunk, for: level)
    guard !isTooLong, let fitting = try? machine.fitted(chunk, of: shard, left: left, clock: clock)
    else {
      copies.rest(shard, now: now)
      aftermath.findings.append(
        .warning(
          isTooLong
            ? "shard \(shard) cannot arrive: \(ShardCopies.needsUpgrade)"
            : "a part of shard \(shard) arrived damaged, and is requested again"))
      return []
    }
    return [ShardGroupMachine.encode(.installChunk(shard, left: left, bytes: fitting))]
  }
}
