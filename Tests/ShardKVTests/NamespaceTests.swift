import KVBasics
import KVEtcdMessages
import KVSessions
import KVShardMap
import Testing

@testable import KVNamespaces
@testable import KVRedisCommands
@testable import KVSavedShards
@testable import KVShardCommands
@testable import ShardKV

/// What a comparison with etcd cannot show: limits, and the other features of a shard.
struct NamespaceTests {
  private static func group() -> TestMachine {
    var group = TestMachine.alone()
    group.level = .newest
    return group
  }

  @Test func aLongRangeEndsAfterAPage() throws {
    var group = Self.group()
    for key in ["a", "b", "c"] { group.perform(put(key, bytes: 600_000)) }
    guard case .page(let bytes, let next) = group.perform(everything()).outcome else {
      throw EtcdError.keyNotFound
    }
    let page = try RangeResponse(protobuf: bytes)
    #expect(page.keys.map(\.key) == [[0x61], [0x62]] && page.count == 3 && next == [0x63])
  }

  /// A range on its own has a quicker encoder.
  @Test(arguments: [false, true]) func aRangeIsEncodedAsInATransaction(isKeysOnly: Bool) throws {
    var group = Self.group()
    for size in [0, 1] + Array(110...130) + Array(16_360...16_390) {
      for _ in 0..<3 { group.perform(put("k\(size)", bytes: size)) }
    }
    var (range, txn) = (everything(), RequestOp())
    range.range?.isKeysOnly = isKeysOnly
    txn.txn = TxnRequest()
    txn.txn?.success = [range]
    guard case .response(let bytes) = group.perform(txn).outcome else {
      throw EtcdError.keyNotFound
    }
    var expected = try #require(try TxnResponse(protobuf: bytes).responses.first?.range)
    expected.header = nil
    let isSame = group.perform(range).outcome == .response(expected.protobuf)
    #expect(isSame && expected.keys.count == 54)
  }

  @Test(arguments: [FeatureLevel.newest, FeatureLevel(rawValue: 6)])
  func sortedRangesOverManyKeysDoNotShareAnEntry(level: FeatureLevel) throws {
    var group = Self.group()
    group.level = level
    for number in 0..<2_048 { group.perform(put("k\(number)")) }
    var sorted = everything()
    sorted.range?.sortTarget = .created
    sorted.range?.limit = 1
    let operations = Array(repeating: sorted, count: 20) + [put("a")]
    let request = NamespaceRequest(.standard, operations.map { .keys($0) })
    guard case .namespace(let done) = group.apply(.namespace(request, historyMax: 1 << 30)) else {
      throw EtcdError.keyNotFound
    }
    let postponed = done.results.indices.filter { done.results[$0].outcome == .later }
    #expect(postponed == (level == .newest ? [16, 17, 18, 19] : []))
  }

  @Test func aTransactionWhoseAnswerIsTooLongChangesNothing() {
    var group = Self.group()
    for number in 0..<24 { group.perform(put("k\(number)", bytes: 1_500_000)) }
    var (txn, deletion) = (RequestOp(), RequestOp())
    deletion.deleteRange = DeleteRangeRequest()
    deletion.deleteRange?.key = [0x6B]
    deletion.deleteRange?.rangeEnd = [0x6C]
    deletion.deleteRange?.wantsPrevious = true
    txn.txn = TxnRequest()
    txn.txn?.success = [put("a"), deletion]
    let before = group.machine.stateHash()
    #expect(group.perform(txn).outcome == .failure(.answerTooLarge(limit: 32 << 20)))
    #expect(group.machine.stateHash() == before)

    // Without the old values it succeeds, and watchers that want them are told to list again.
    deletion.deleteRange?.wantsPrevious = false
    #expect(group.perform(deletion).revision == 26)
    #expect(group.events(from: 26, withPrevious: true) == .compacted(27))
    if case .compacted = group.events(from: 26) { Issue.record("the keys alone are short") }
  }

  @Test(arguments: [FeatureLevel.newest, FeatureLevel(rawValue: 6)])
  func aDeletionThatIsTooLargeForTheHistoryCompactsIt(level: FeatureLevel) {
    var group = Self.group()
    group.level = level
    for number in 0..<1_100 { group.perform(put("k\(number)", bytes: 8_000)) }
    var deletion = RequestOp()
    deletion.deleteRange = DeleteRangeRequest()
    deletion.deleteRange?.key = [0x6B]
    deletion.deleteRange?.rangeEnd = [0x6C]
    var (read, both) = (RequestOp(), RequestOp())
    read.range = RangeRequest()
    read.range?.key = Array("k7".utf8)
    read.range?.revision = 1_101
    both.txn = TxnRequest()
    both.txn?.success = [deletion, read]
    let result = group.perform(.keys(both), historyMax: 1 << 20)
    guard case .response(let bytes) = result.outcome else {
      Issue.record("\(result)")
      return
    }
    #expect(result.revision == 1_102 && bytes.count > 8_000)
    let head = group.machine.namespace(.standard)?.head
    #expect(head?.keyBytes == 0 && (head?.historyBytes ?? 0 < 1 << 20) == (level == .newest))
    guard level == .newest else { return }
    #expect(group.events(from: 1_102) == .compacted(1_103))
    #expect(group.events(from: 1_103) == .events([], next: 1_104))
  }

  @Test func theHistoryIsBoundedWithoutAnyCompaction() {
    var group = Self.group()
    for _ in 0..<2_000 { group.perform(.keys(put("a", bytes: 100)), historyMax: 10_000) }
    let namespace = group.machine.namespace(.standard)
    #expect(namespace?.revision == 2_001 && 3_000...12_000 ~= namespace?.head.historyBytes ?? 0)
    #expect(group.machine.shards[0].keys.runs.map.count < 100)
  }

  @Test func aCompactionFreesWhatTheLastRevisionHasDeleted() throws {
    var group = Self.group()
    for number in 0..<100 { group.perform(put("k\(number)", bytes: 10_000)) }
    var deletion = RequestOp()
    deletion.deleteRange = DeleteRangeRequest()
    deletion.deleteRange?.key = [0]
    deletion.deleteRange?.rangeEnd = [0]
    group.perform(.compact(revision: group.perform(deletion).revision))
    while group.machine.namespace(.standard)?.hasCompactedRows == true { group.perform(.revision) }
    #expect(group.machine.shards[0].keys.bytes < 10_000)
    guard case .events(let bytes, _) = group.events(from: 102) else { throw EtcdError.compacted }
    #expect(try WatchResponse(protobuf: bytes).events.count { $0.kind == .delete } == 100)
  }

  @Test(arguments: [ShardCommand.flush(0..<4), .flushDatabase(0, 0..<4)])
  func flushesKeepNamespacesAndFreeCollections(flush: ShardCommand) throws {
    var group = Self.group()
    group.perform(put("a"))
    let rows = group.machine.shards[0].keys.runs.map.count
    _ = group.run("XADD 0x 1-1 a b", "XADD 0y 1-1 a b", "SET 0z 1")
    #expect(group.machine.shards[0].keys.runs.map.count > rows)
    group.apply(flush)
    try group.restart()
    group.machine.advanceClock(to: 5)
    #expect(group.keys(at: 5).isEmpty && group.machine.shards[0].keys.runs.map.count == rows)
    #expect(group.perform(put("b")).revision == 3)
  }

  @Test func aNumberedWriteIsAppliedOnce() throws {
    var group = Self.group()
    let session = try #require(
      group.machine.issueSession(
        shard: group.machine.layout.shard(of: NamespaceName.standard.key), nonce: 1))
    var request = NamespaceRequest(.standard, [.keys(put("a"))])
    let id = WriteID(session: session, sequence: 1, firstUnanswered: 1)
    request.id = id
    #expect(try NamespaceRequest(encoded: request.encoded()).id == id)
    group.apply(.namespace(request, historyMax: 1 << 20))
    try group.restart()
    #expect(
      group.apply(.namespace(request, historyMax: 1 << 20))
        == .repeatedInNamespace(id, operations: 1))
    #expect(group.perform(.revision).revision == 2)
  }

  @Test func aKeyProvesItsLockUntilItIsDeletedOrRestored() throws {
    var group = Self.group()
    func holds(_ key: String, _ created: Int64) -> Bool {
      let fence = NamespaceName.standard.fence(of: Array(key.utf8))
      let holds = group.machine.holds(
        [KeyCondition(key: fence, .namespaceKey(created: created))], now: 0)
      #expect(
        (group.perform(.held(Array(key.utf8), created: created)).outcome == .response([])) == holds)
      return holds
    }
    group.perform(.grant(26, seconds: 5))
    for key in ["a/1a", "b", "a/1a"] { group.perform(put(key, lease: 26)) }
    #expect(holds("a/1a", 2) && !holds("a/1a", 4) && !holds("c", 2) && !holds("c", 0))
    guard case .response(let bytes) = group.perform(.locks).outcome else {
      throw EtcdError.noLeader
    }
    #expect(try RangeResponse(protobuf: bytes).keys.map(\.key) == [Array("a/1a".utf8)])
    let held = try #require(group.machine.hold(ShardID(0)))
    group.perform(.revoke(26))
    #expect(!holds("a/1a", 2))
    try group.restoreNamespace(held, isReplacing: true)
    #expect(group.machine.namespace(.standard)?.keys(ofLease: 26).count == 2 && !holds("a/1a", 2))
    let token = group.perform(put("c")).revision
    #expect(holds("c", token))
  }

  @Test(arguments: [
    ShardLayout(mapping: .slots, shardCount: 1_024),
    ShardLayout(mapping: .firstByte, shardCount: 10),
  ])
  func aFenceIsInTheShardOfItsNamespace(layout: ShardLayout?) throws {
    let (name, key) = (try #require(NamespaceName("shop".utf8)), Array("{a}/}1".utf8))
    #expect(try #require(layout).shard(of: name.fence(of: key)) == layout?.shard(of: name.key))
    #expect(NamespaceName.fenced(by: name.fence(of: key)).map { $0 == (name, key) } == true)
    #expect(NamespaceName.fenced(by: name.key + key) == nil)
  }

  @Test func aFenceHoldsBackOnlyWhatCouldEndItsLock() {
    var group = Self.group()
    for lease: Int64 in [1, 2] {
      group.perform(.grant(lease, seconds: 5))
      group.perform(put("a/\(lease)", lease: lease))
    }
    let owner = LockOwner(
      id: TransactionID(coordinator: GroupID(1), number: 1),
      record: GroupRecord(identity: group.machine.identity, membershipIndex: 0, replicas: []),
      began: 0)
    group.machine.lock([NamespaceName.standard.fence(of: Array("a/1".utf8))], for: owner, time: 0)
    func deletion(_ key: String, _ end: String = "") -> NamespaceOperation {
      var operation = RequestOp()
      operation.deleteRange = DeleteRangeRequest()
      operation.deleteRange?.key = Array(key.utf8)
      operation.deleteRange?.rangeEnd = Array(end.utf8)
      return .keys(operation)
    }
    func waits(_ operation: NamespaceOperation) -> Bool {
      group.apply(.namespace(NamespaceRequest(.standard, [operation]), historyMax: 1 << 20))
        == .locked(isSweep: false)
    }
    let ending = [.revoke(1), .expire(1, renewal: 0), deletion("a", "b"), .keys(put("a/1"))]
    #expect(ending.map(waits) == [true, true, true, true])
    let others = [.renew(1), deletion("a/2"), .revoke(2), .keys(put("b"))]
    #expect(others.map(waits) == [false, false, false, false])
  }

  @Test func redisCommandsCannotReachANamespace() {
    var group = Self.group()
    group.perform(put("a"))
    let key = String(decoding: NamespaceName.standard.key, as: UTF8.self)
    #expect(DatabaseNames.isReserved(NamespaceName.standard.key))
    #expect(group.keys(at: 0).isEmpty && group.machine.keyCount() == 0)
    _ = group.run("SET \(key) 1", "DEL \(key)")
    #expect(group.perform(put("b")).revision == 3)
  }

  @Test func programsOfLevelFiveRefuseItsEntriesAndShards() throws {
    var group = Self.group()
    group.perform(put("a"))
    try group.restart()
    #expect(group.machine.shards[0].keys.level == .six)
    let entry = ShardCommand.encode(
      .namespace(NamespaceRequest(.standard, []), historyMax: 1), rules: .six)
    #expect(throws: ByteError.self) { try ShardCommand.decode(entry, level: .five) }
  }

  @Test func anExpiryMissesALeaseThatWasGrantedAgain() throws {
    var group = Self.group()
    group.perform(.grant(7, seconds: 2))
    let old = try #require(group.machine.namespace(.standard)?.lease(7))
    group.perform(.revoke(7))
    group.perform(.grant(7, seconds: 2))
    group.perform(.expire(7, renewal: old.renewal))
    #expect(group.machine.namespace(.standard)?.lease(7) != nil)
  }

  @Test func revisionsContinueAboveLostOnesEvenIfTheNamespaceWasLost() {
    var (known, lost) = (Self.group(), Self.group())
    known.perform(put("a"))
    known.apply(.raiseRevisions(0..<4, above: 1 << 33 + 50))
    #expect(known.events(from: 3) == .compacted(1 << 33))
    let token = known.perform(put("b")).revision
    #expect(token > 1 << 33)
    lost.apply(.raiseRevisions(0..<4, above: 1 << 33 + 1_000))
    #expect(lost.perform(put("c")).revision > token)
  }

  @Test func aNamespaceIsNotServedBeforeItsLastPartIsRestored() throws {
    var (source, target) = (Self.group(), Self.group())
    source.perform(.grant(7, seconds: 9))
    for number in 0..<50 { source.perform(put("k\(number)", bytes: 2_000, lease: 7)) }
    let held = try #require(source.machine.hold(ShardID(0)))
    try target.restoreNamespace(held, parts: 3)
    #expect(target.perform(put("a")).outcome == .failure(.beingRestored))
    try target.restoreNamespace(held)
    #expect(target.perform(everything()).outcome == source.perform(everything()).outcome)
    #expect(target.machine.namespace(.standard)?.keys(ofLease: 7).count == 50)
    #expect(target.machine.restoreTicket(for: ShardID(0), nonce: 2)?.keys == 1)
  }

  /// A backup of a namespace in several parts.
  private static func backup() throws -> HeldShard {
    var source = group()
    for number in 0..<50 { source.perform(put("k\(number)", bytes: 2_000)) }
    return try #require(source.machine.hold(ShardID(0)))
  }

  @Test func aBackupOfAnUnfinishedRestoreIsNotServedAndAnotherRestoreReplacesIt() throws {
    var (first, second) = (Self.group(), Self.group())
    try first.restoreNamespace(Self.backup(), parts: 2)
    try second.restoreNamespace(#require(first.machine.hold(ShardID(0))))
    #expect(second.perform(everything()).outcome == .failure(.beingRestored))
    var small = Self.group()
    small.perform(put("only"))
    try second.restoreNamespace(#require(small.machine.hold(ShardID(0))))
    #expect(second.perform(everything()).outcome == small.perform(everything()).outcome)
  }

  @Test(arguments: [false, true]) func aLeaseThatEndsDoesNotStopARestore(isReplacing: Bool) throws {
    var target = Self.group()
    target.perform(.grant(7, seconds: 2))
    try target.restoreNamespace(Self.backup(), isReplacing: isReplacing) { $0.perform(.revoke(7)) }
    guard case .response(let bytes) = target.perform(everything()).outcome else {
      throw EtcdError.keyNotFound
    }
    #expect(try RangeResponse(protobuf: bytes).count == (isReplacing ? 50 : 0))
  }
}

extension TestMachine {
  /// - Parameter meanwhile: runs after the ticket is issued.
  fileprivate mutating func restoreNamespace(
    _ held: HeldShard, parts: UInt64 = 100, isReplacing: Bool = false,
    meanwhile: (inout TestMachine) -> Void = { _ in }
  ) throws {
    let key = NamespaceName.standard.key
    let nonce = machine.shards[0].keys.changes + 1
    let ticket = try #require(machine.restoreTicket(for: ShardID(0), nonce: nonce))
    meanwhile(&self)
    var (next, count): (Int?, Int?) = (0, nil)
    for number in 1...parts {
      guard let first = next else { return }
      let part = try #require(held.withElement(of: key) { held.value(of: $0, from: first) })
      var builder = RestoredKeys.Builder()
      builder.add(
        key: key, value: part.value, version: 1, deadline: 0, kind: .namespace, before: count)
      let entry = builder.entry(ticket, number: number, first: 1, isReplacing: isReplacing)
      apply(.restore(try RestoredKeys(entry: entry)))
      (next, count) = (part.next, (count ?? 0) + HeldShard.elementCount(ofPart: part.value))
    }
  }
}

private func put(_ key: String, bytes: Int = 1, lease: Int64 = 0) -> RequestOp {
  var (operation, request) = (RequestOp(), PutRequest())
  (request.key, request.lease) = (Array(key.utf8), lease)
  request.value = Array(repeating: 7, count: bytes)
  operation.put = request
  return operation
}

private func everything() -> RequestOp {
  var (operation, request) = (RequestOp(), RangeRequest())
  (request.key, request.rangeEnd) = ([0], [0])
  operation.range = request
  return operation
}

extension TestMachine {
  @discardableResult
  fileprivate mutating func perform(_ operation: NamespaceOperation, historyMax: Int = 1 << 30)
    -> NamespaceResult
  {
    let output = apply(.namespace(NamespaceRequest(.standard, [operation]), historyMax: historyMax))
    guard case .namespace(let done) = output else { fatalError("\(output)") }
    return done.results[0]
  }

  @discardableResult
  fileprivate mutating func perform(_ operation: RequestOp) -> NamespaceResult {
    perform(.keys(operation))
  }

  fileprivate mutating func events(from start: Int64, withPrevious: Bool = false)
    -> NamespaceResult.Outcome
  {
    var request = HistoryRequest()
    (request.rangeEnd, request.start, request.wantsPrevious) = ([0], start, withPrevious)
    return perform(.changes(request)).outcome
  }
}
