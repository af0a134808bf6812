import KVBasics
import KVClerk
import KVPorts
import KVRedisCommands
import KVServices
import KVSessions
import KVShardCommands
import KVShardMap
import KVStoreRequests
import ShardKV
import Testing

@testable import KVNodeFixtures
@testable import KVRedisPort
@testable import KVShardService

/// The small parts that serve clients.
struct ClientPartsTests {
  private var group: Group

  init() throws { group = try Group(groups: 2) }

  @Test func writesThatReturnValuesGoAloneForASecondAfterAFullReply() throws {
    var writes = WriteBatches()
    let pop = try request("LPOP b")
    writes.noteFullReply(now: 0)
    let isAlone = [second - 1, second].map {
      writes.add(pop, of: client(1), .newest, now: $0) != nil
    }
    let (brief, shared) = (writes.takeBrief(.newest), writes.takeReturningValues(.newest, now: 0))
    #expect(isAlone == [true, false] && brief == nil && shared?.requester == client(1))
  }

  private func put(_ key: String, _ sequence: UInt64) -> NativeWrite {
    let session = SessionID(issued: group.now.wall, nonce: 1)
    return NativeWrite(
      WriteID(session: session, sequence: sequence, firstUnanswered: 1), key: bytes(key),
      .append(value: [1]))
  }

  private func entry(_ write: NativeWrite, _ level: FeatureLevel = .newest) -> [UInt8] {
    ShardCommand.encode(.write(write.id, key: write.key, write.operation), rules: level)
  }

  @Test mutating func nativeWritesShareAnEntryAndHaveTheirOwnResults() throws {
    var batch = NativeWriteBatch()
    let writes = [put("b", 1), put("a", 2), put("b", 1), put("b", 3)]
    let areShared = writes.indices.map {
      batch.add(entry(writes[$0]), of: client(UInt64($0), .native), .newest)
    }
    let taken = batch.take(.newest)
    let payload = try #require(taken).payload
    #expect(!areShared.contains(false) && batch.isEmpty)
    #expect(taken?.requesters == (0..<4).map { client($0, .native) })
    #expect(payload == ShardCommand.encode(.writes(writes), rules: .newest))
    #expect(throws: ByteError.self) { try ShardCommand.decode(payload, level: .five) }
    let (output, first) = (group.apply(payload), Output.write(.written(version: 1)))
    #expect(output == .writes([first, .wrongGroup, first, .write(.written(version: 2))]))
  }

  @Test func aNativeWriteHasItsOwnEntryIfItIsAloneOrLargeOrTheGroupIsOlder() {
    var batch = NativeWriteBatch()
    let (small, one) = (entry(put("b", 1)), client(1, .native))
    let areShared = [
      batch.add(entry(put("b", 1), .five), of: one, .five),
      batch.add([UInt8](repeating: 0, count: 9_000), of: one, .newest),
      batch.add(small, of: one, .newest),
    ]
    let taken = batch.take(.newest)
    #expect(areShared == [false, false, true] && taken?.payload == small)
  }

  @Test func readsWaitForTheClockWhileTheLeaderCanAdvanceIt() {
    var context = ReadContext(applied: .zero)
    context.time = 10
    var (full, follower) = (group.leader, group.leader)
    (full.room, follower.isLeader) = (.noWrites, false)
    let cases: [(ReplicaState, UInt64)] = [
      (group.leader, 9), (group.leader, 10), (full, 9), (full, 10), (follower, 10),
    ]
    let endings = cases.map { replica, clock in
      var reads = ClockReads()
      reads.add(nil, of: client(1), context)
      return reads.takeEnded(replica, clock: clock)?.1
    }
    #expect(endings == [nil, .reached, .noRoom, .reached, .notLeader])
  }

  @Test mutating func workersOnTheSameQueuesShareTheirQuestion() throws {
    var waits = RemoteWaits()
    let pops = try ["BLPOP a c 0", "BRPOP c a 5"].map(command)
    for pop in pops {
      let wait = ForeignWait(subject: .init(pop), command: pop, shards: [ShardID(1)])
      _ = waits.ask(for: wait, group.configuration, &group.clerk, group.now)
    }
    let operations = group.operations()
    #expect(operations.map(\.tag) == [OperationOwner.remoteWaits.rawValue])
    let supplied = ClerkOutcome.reply(.redis(StoreResult.count(3).encoded()))
    let answer = waits.answered(try #require(operations.first).id, supplied)
    #expect(answer?.subject == .init(pops[0]) && answer?.supply == 3)
  }

  @Test func theSupplyOfAStreamIsComputedOnceForEachConsumerGroup() throws {
    var (blocked, subjects) = (BlockedClients(), Set<ForeignWait.Subject>())
    for number in 0..<100 {
      let read = try command("XREADGROUP GROUP g\(number / 50) c\(number) BLOCK 0 STREAMS a >")
      blocked.add(.init(client(1), read, order: blocked.makeOrder(), until: .max))
      subjects.insert(.init(read))
    }
    var calls = 0
    let woken = blocked.take(waitingFor: bytes("a")) { _ in
      calls += 1
      return 2
    }
    #expect(woken.map(\.order) == [1, 2, 51, 52] && calls == 2 && subjects.count == 2)
  }

  @Test mutating func aNodeIsHeldUntilThereIsSomethingOrHalfASecond() throws {
    var waits = RemoteWaits()
    let isHeld = try ["b", "d", "b"].enumerated().map { place, key in
      waits.hold(
        try command("BLPOP \(key) 0").arguments, of: client(UInt64(place), .native), group.machine,
        WaitingLines(), countMax: 2, now: 0) == nil
    }
    try group.run("LPUSH b x")
    let supplied = waits.takeSupplied(
      [bytes("b"), bytes("d")], group.machine, WaitingLines(), now: 0
    ).map(\.0)
    let due = [second / 2 - 1, second / 2].map {
      waits.takeDue(group.machine, WaitingLines(), now: $0).map(\.0)
    }
    #expect(isHeld == [true, true, false] && supplied == [client(0, .native)])
    #expect(due == [[], [client(1, .native)]])
  }

  @Test mutating func aForwardedRequestThatNoLeaderHasTakenChangedNothing() throws {
    var forwarding = Forwarding()
    forwarding.send(
      try request("SET a 1").encoded(), to: ShardID(1), isWrite: true, for: client(1),
      &group.clerk, now: group.now, timeout: second, longTimeout: 0)
    let operations = group.operations()
    let (id, outcome, _) = try #require(operations.first)
    let answers = (0..<2).map { _ in forwarding.answered(id, outcome) }
    let hasFailed = if case .refused(.failed)? = answers[0]?.1 { true } else { false }
    #expect(hasFailed && answers[0]?.0 == client(1) && answers[1] == nil)
  }

  @Test func notificationsFollowTheStateAndOtherwiseTheSettings() throws {
    var notifier = KeyspaceNotifier(try #require(KeyNotifications("KEA")))
    let event = KeyEvent(.string, "set", bytes("b"))
    let counts = [nil, "K$", "", nil].map { letters in
      _ = notifier.follow(letters)
      return notifier.messages(for: [event]).count
    }
    #expect(counts == [2, 1, 0, 2])
  }

  @Test mutating func usesOfKeysAreSentTenTimesASecond() {
    var uses = KeyUses()
    for _ in 0..<3 {
      uses.add([bytes("b")])
      uses.send(to: ["g:8", "g:9"], &group.clerk, group.now)
      group.now.monotonic += second / 20
    }
    #expect(group.clerk.pendingCount == 4 && !uses.areWaiting)
  }

  @Test mutating func aScanContinuesAtItsCursorAlsoAtAnotherNode() throws {
    for key in ["b1", "b2", "b3"] { try group.run("SET \(key) x") }
    var (found, cursor) = ([[UInt8]](), UInt64?.some(0))
    var random = SeededGenerator(seed: 1)
    while let start = cursor, found.count < 9 {
      var reader = KeyspaceReader()
      let question = KeyspaceQuestion(
        topic: .scanFrom(cursor: start, looks: 1, pattern: nil), shards: 0..<1)
      let result = reader.answer(question, group.machine, now: 0, bytesMax: .max, &random)
      cursor = nil
      if case .scannedFrom(let keys, let next) = result { (found, cursor) = (found + keys, next) }
    }
    #expect(found == ["b1", "b2", "b3"].map(bytes))
  }
}
