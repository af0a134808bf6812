import KVBasics
import KVShardMap
import KVWire

/// Transactions and reads of several keys. Released programs do not know these requests, and groups
/// support transactions only after a confirmed upgrade.
extension Clerk {
  /// The group will never execute this operation.
  mutating func refuse(_ id: OperationID, _ pending: Pending, _ reason: Reason, at endpoint: Int) {
    let program = endpoints[endpoint].welcome?.level ?? .zero
    var isTransaction = false
    switch pending.work {
    case .user(.transact): isTransaction = true
    case .user(.values): break
    // Older programs cannot read the request, and the oldest give no code for that.
    case .user(.namespace) where !(reason.code?.isDenial ?? false):
      return refuseBeforeUpgrade(id, Self.needsUpgrade)
    case .user(.write) where reason.code == .upgradeNeeded:
      return refuseBeforeUpgrade(id, reason.text)
    default: return fail(id, .invalid, reason)
    }
    if !program.allowsNativeTransactions || isTransaction && reason.code == .upgradeNeeded {
      return refuseBeforeUpgrade(
        id, pending.work.needsLargeValues ? Limits.beforeUpgrade : Self.needsUpgrade)
    }
    let isUnreadable = isTransaction && reason.code == .unreadable
    fail(id, .invalid, isUnreadable ? Self.unknownCommand : reason)
  }

  /// The group cannot execute this operation until it is upgraded.
  mutating func refuseBeforeUpgrade(_ id: OperationID, _ text: String) {
    // The shard's previous owner may have executed an earlier attempt.
    if operations[id]?.mayHaveBeenApplied == true { return fail(id, .outcomeUnknown, Reason(text)) }
    fail(id, .invalid, Reason(text, .upgradeNeeded))
  }

  private static let needsUpgrade =
    "the servers with these keys cannot do this until all nodes are upgraded and the upgrade is "
    + "confirmed: 'shardkv-cli upgrade' shows what to do"
  private static let unknownCommand = Reason(
    "a command of the transaction is unknown, is not about keys, or has too few or too many "
      + "arguments. Nothing was changed")

  /// This leader serves the first key, but not all of them, and its group is below feature level 5.
  mutating func findKeys(of request: ValuesRequest, for id: OperationID) {
    guard let pauses = operations[id]?.pauses, let configuration else { return }
    let shards = Set(request.keys.map { configuration.layout.shard(of: $0) })
    // The configuration may be outdated at first.
    if shards.count > 1, configuration.onlyOwner == nil, pauses > 2 {
      return fail(
        id, .invalid,
        Reason(
          "reading keys of several shards at one moment needs a cluster whose upgrade is confirmed "
            + "('shardkv-cli upgrade' shows what to do), or a common tag in braces, such as "
            + "{user1}:name and {user1}:mail"))
    }
    waitForConfiguration(id, "the shards of its keys are moving")
  }
}
