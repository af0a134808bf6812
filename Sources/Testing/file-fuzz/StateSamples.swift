import KVBasics
import KVDataCommands
import KVJSON
import KVKeyspace
import KVNode
import KVRESP
import KVRaftMessages
import KVRedisCommands
import KVSavedShards
import KVSessions
import KVShardCommands
import KVShardMap
import KVStoreRequests
import ShardCtrler
import ShardKV

/// Samples of all data that machines write to logs and snapshots or send to each other, made by a
/// small cluster.
struct StateSamples {
  static let layout: ShardLayout = {
    guard let layout = ShardLayout(mapping: .firstByte, shardCount: 4) else {
      fatalError("invariant broken: 4 shards are a layout")
    }
    return layout
  }()
  /// Sections are so small that a few keys fill several of them.
  static let limits: MachineLimits = {
    var limits = MachineLimits()
    limits.pieceBytesMin = 256
    limits.sectionBytesMax = 600
    return limits
  }()

  private(set) var controller = ControllerMachine(layout: layout)
  /// Groups 1 and 2. Group 2 waits for a shard of group 1.
  private(set) var groups: [ShardGroupMachine] = (1...2).map {
    ShardGroupMachine(
      group: GroupID(UInt32($0)), identity: identity($0), layout: layout, limits: limits)
  }
  /// Group 1 while it had all shards, with ``ValueSamples``.
  private(set) var alone: ShardGroupMachine
  private(set) var controllerEntries: [[UInt8]] = []
  private(set) var groupEntries: [[UInt8]] = []
  /// The chunk that group 2 can install next.
  private(set) var chunk: [UInt8] = []
  private(set) var controllerSections: [[[UInt8]]] = []
  private(set) var groupSections: [[[UInt8]]] = []
  private var index: UInt64 = 0
  private let session = SessionID(issued: 1_000, nonce: 7)

  init() {
    alone = groups[0]
    for group in 1...3 as ClosedRange<UInt64> { register(group) }
    run(.join([JoinRequest(group: GroupID(1), seeds: ["1:0"])]))
    adopt()
    fill()
    alone = groups[0]
    var copy = alone
    let output = alone.apply(index: 500_000, stamp: alone.clock, payload: ValueSamples.storeEntry)
    let restored = copy.apply(index: 500_000, stamp: alone.clock, payload: Self.restored)
    guard case .commands(let outcomes) = output, outcomes.allSatisfy({ $0 == .reply(.ok) }),
      case .restored(.done(let counts)) = restored, counts.stored >= ValueSamples.values.count
    else { fatalError("invariant broken: the samples are values") }
    run(.join([JoinRequest(group: GroupID(2), seeds: ["2:0"])]))
    adopt()
    run(.policy(.weighted))
    run(.weight(GroupID(2), 3))
    run(.drain([GroupID(1)]))
    takeSections()
    pull()
    takeSections()
  }

  static func identity(_ group: Int) -> GroupIdentity {
    GroupIdentity(rawValue: UInt64(group) * 11)
  }

  private static func record(_ group: UInt64) -> GroupRecord {
    GroupRecord(
      identity: identity(Int(group)), membershipIndex: 1,
      replicas: (0..<3).map {
        ReplicaAddress(id: ReplicaID(rawValue: group * 100 + $0), peer: "\(group):\($0)")
      })
  }

  private mutating func register(_ group: UInt64) {
    let plan = controller.planRegistration(GroupID(UInt32(group)), Self.record(group))
    if case .propose(let command) = plan { apply(command) }
  }

  private mutating func run(_ command: ControlCommand) {
    let number = UInt64(controllerEntries.count)
    let id = WriteID(session: session, sequence: number, firstUnanswered: max(2, number) - 1)
    if case .propose(let proposal) = controller.plan(id, command) { apply(proposal) }
  }

  private mutating func apply(_ command: ControllerMachine.Command) {
    controllerEntries.append(ControllerMachine.encode(command))
    _ = controller.apply(
      stamp: 1_000 + UInt64(controllerEntries.count),
      payload: controllerEntries[controllerEntries.count - 1])
  }

  private mutating func adopt() {
    let command = ShardCommand.encode(.adopt(controller.current))
    for group in groups.indices { apply(command, to: group) }
  }

  private mutating func apply(_ entry: [UInt8], to group: Int) {
    index += 1
    groupEntries.append(entry)
    _ = groups[group].apply(index: index, stamp: 2_000 + index, payload: entry)
  }

  /// Writes keys with and without expiry times, one value longer than a piece, and writes with
  /// sessions.
  private mutating func fill() {
    let long = [UInt8](repeating: 118, count: 700)
    let operations: [WriteOperation] = [
      .put(value: long), .append(value: [1, 2]), .delete, .put(value: []),
      .compareAndSet(expected: nil, value: [7]), .compareAndSet(expected: [7], value: [8]),
    ]
    for (number, operation) in operations.enumerated() {
      let id = WriteID(
        session: SessionID(issued: 1_000 + UInt64(number % 2), nonce: 9),
        sequence: UInt64(number), firstUnanswered: UInt64(number / 2))
      let key = [UInt8(48 + number % 3), 97]
      apply(ShardCommand.encode(.write(id, key: key, operation)), to: 0)
      let twice = Array(repeating: NativeWrite(id, key: key, operation), count: 2)
      if number == 0 { apply(ShardCommand.encode(.writes(twice), rules: .newest), to: 0) }
    }
    let commands = KeyedCommands(Self.commands)
    apply(ShardCommand.encode(.commands(commands)), to: 0)
    let watched = [
      KeyCondition(key: [48, 98], revision: 3), KeyCondition(key: [48], revision: nil),
    ]
    let transaction = Transaction(conditions: watched, commands: commands.prefix(2))
    apply(ShardCommand.encode(.multiExec(transaction)), to: 0)
    apply(Self.restored, to: 0)
    apply(ValueSamples.trackedEntry(Self.restoreTicket), to: 0)
    for seed in 1...6 { apply(EtcdFuzzer.entry(seed: UInt64(seed)), to: 0) }
    // What a script writes, and what else clients can set for a group.
    var stage = ScriptStage(
      groups[0], level: .newest, time: 5_000, refusesGrowth: false, random: SeededGenerator(seed: 1)
    )
    for command in commands { _ = stage.call(Array(command.arguments)) }
    stage.add(long)
    if let entry = stage.entry { apply(entry, to: 0) }
    apply(ShardCommand.encode(.notify("KEA")), to: 0)
    let shared = SharedChange.merge(groups[0].sharedChanges(after: 0).update, expectsRepeats: true)
    for change in [shared, .deleteLibrary([1])] {
      apply(ShardCommand.encode(.share(change)), to: 1)
    }
    apply(ShardCommand.encode(.flushDatabase(3, 0..<4)), to: 0)
    apply(ShardCommand.encode(.swapDatabases(1, 2)), to: 0)
    // A command in parts, and one that stays incomplete.
    let whole = ShardCommand.encode(.commands(commands))
    let steps: [CommandParts.Step] = [
      .begin(.clients, count: whole.count, whole[..<9]), .add(.clients, offset: 9, whole[9...]),
      .finish(.clients, count: whole.count), .drop(.clients), .add(.scripts, offset: 0, long[...]),
    ]
    for step in steps { apply(ShardCommand.encode(.parts(step)), to: 0) }
    // Transactions over several groups, of which a decision stays.
    let (id, record) = (Self.lockOwner.id, Self.lockOwner.record)
    let writes = GroupWrites(group: GroupID(2), record: record, serial: 1, commands: commands)
    let lock = LockStep.lock(Self.lockOwner, keys: [Array("0locked".utf8)])
    let lockSteps: [LockStep] = [
      lock, .lock(Self.lockOwner, keys: [Array("1t".utf8)], time: 9),
      .resolve(id, serial: 0, commands),
      .commit(id, [writes], nil),
      .forget([LockStep.Confirmation(id, GroupID(3))]),
      .commitUnlocked(
        id, UnlockedPart(time: 9, conditions: [KeyCondition(key: [48], .absent)], commands: []),
        [writes], nil),
      .lockShards(Self.lockOwner, FlushScope(database: 3, shards: [ShardID(0)])),
      .resolve(id, serial: 0, []),
    ]
    for step in lockSteps { apply(step.entry(.newest), to: 0) }
  }

  static let lockOwner = LockOwner(
    id: TransactionID(coordinator: GroupID(1), number: 7),
    record: GroupRecord(
      identity: GroupIdentity(rawValue: 1), membershipIndex: 1,
      replicas: [ReplicaAddress(id: ReplicaID(rawValue: 1), peer: "a:1")]), began: 5)

  /// An entry with keys that were restored from a backup.
  static let restored = ValueSamples.entry(restoreTicket)
  private static let restoreTicket = RestoreTicket(
    session: SessionID(issued: 1_000, nonce: 3), changes: 4, keys: 2)

  static let commands: [KeyedCommand] = [
    "SET 0b x PX 100000", "INCR 0n", "SET 1c y", "APPEND 0b z", "MGET 0a 0b", "GETRANGE 0b 0 1",
    "EXPIRE 1c 900", "SETEX 2d 30 v", "HSET 0h a 1 b 2", "RPUSH 0l a b", "SADD 1s 1 2",
    "ZADD 1z 1 a 2 b", "XADD 2x 1-1 f v", "XGROUP CREATE 2x g 0",
    "XREADGROUP GROUP g c STREAMS 2x >",
  ].compactMap { line in
    KeyedCommand(line.split(separator: " ").map { Array($0.utf8) })
  }

  /// Lets group 2 pull the shards that it waits for, except for the end of the last one.
  private mutating func pull() {
    for duty in groups[1].duties() {
      guard case .pull(let shard, let left, _, _, let cursor) = duty,
        case .chunk(let bytes) = groups[0].shardChunk(
          shard, left: left, cursor: cursor, bytesMax: 1, level: .newest)
      else { continue }
      chunk = ShardCommand.encode(.installChunk(shard, left: left, bytes: bytes))
      if shard.index % 2 == 0 { apply(chunk, to: 1) }
    }
    groupEntries.append(chunk)
    groupEntries.append(ShardCommand.encode(.deleteShard(ShardID(1), left: ConfigNumber(2))))
    groupEntries.append(
      ShardCommand.encode(.confirmDeleted(ShardID(0), left: ConfigNumber(2))))
    groupEntries.append(ShardCommand.encode(.flush(0..<4)))
  }

  private mutating func takeSections() {
    groupSections += groups.map(Self.sections)
    controllerSections.append(Self.sections(controller))
  }

  static func sections(_ machine: ShardGroupMachine) -> [[UInt8]] {
    var capture = machine.capture()
    var sections: [[UInt8]] = []
    while let section = capture.nextSection() { sections.append(section) }
    return sections
  }

  static func sections(_ machine: ControllerMachine) -> [[UInt8]] {
    var capture = machine.capture()
    var sections: [[UInt8]] = []
    while let section = capture.nextSection() { sections.append(section) }
    return sections
  }

  static let memberships: [[UInt8]] = {
    let replicas = (1...5).map { ReplicaID(rawValue: UInt64($0) << 32) }
    let addresses = replicas.map { ReplicaAddress(id: $0, peer: "h:\($0.rawValue)", redis: "h:1") }
    return [
      Membership(first: addresses, isJoiner: false),
      Membership(
        voters: Array(replicas[..<3]), outgoing: Array(replicas[1..<4]), learners: [replicas[4]],
        contexts: [replicas[4]: [1, 2, 3]]),
      Membership(voters: []),
    ].map { $0.encoded() }
  }()

  static let works: [[UInt8]] = {
    let question = { (topic: KeyspaceQuestion.Topic) in
      StoreRequest.keyspace(KeyspaceQuestion(topic: topic, shards: 1..<4))
    }
    return [
      .commands(KeyedCommands(commands)),
      .multiExec(Transaction(conditions: [], commands: commands)),
      .versions([[], [0, 255], [48]]), question(.count), question(.matching([42])),
      question(.scan(after: [7], looks: 10, pattern: [42, 97])), question(.anyKey),
      question(.flush), question(.restoreTicket), question(.restoreAudit(7)),
      question(.unchanged(UnchangedKeys.Request(after: [1], through: nil, since: 9))),
      question(.supply(for: [Array("blpop".utf8), [1], [0x30]])), question(.notify("KEA")),
      question(.scripts(.load([1, 2]))), question(.scripts(.exists([[], [49]]))),
      question(.scripts(.text([49]))), question(.scripts(.kill)),
      question(.database(0, .count)), question(.database(1, .matching([42]))),
      question(.database(2, .scan(cursor: 9, looks: 1, pattern: nil, kind: [104]))),
      question(.database(3, .flush)), question(.database(4, .swap(with: 5))),
      question(.flushEverywhere(database: 2)),
      .backup(BackupQuestion(ticket: 1, after: [7], since: 8)),
      .backup(BackupQuestion(ticket: 1, cut: 2)),
    ].map { (work: StoreRequest) in work.encoded() }
      + [try? StoreRequest.restore(RestoredKeys(entry: restored)).encoded()].compactMap(\.self)
      + transactionMessages.map { $0.encoded() }
      + cutSteps.map { CutRequest(ticket: 1, $0).encoded() }
  }()

  private static var cutSteps: [CutRequest.Step] {
    let writes = PendingWrites(
      lockOwner.id, group: GroupID(2), serial: 1, commands: KeyedCommands(commands))
    return [.pause(milliseconds: 30), .capture(pause: 9), .complete([writes]), .keep, .release]
  }

  private static var transactionMessages: [TransactionMessage] {
    var preparation = Preparation(owner: lockOwner)
    (preparation.keys, preparation.commands) = ([[48], []], KeyedCommands(commands))
    preparation.conditions = [KeyCondition(key: [48], revision: 3)]
    var flush = Preparation(owner: lockOwner)
    flush.scope = FlushScope(database: nil, shards: [ShardID(0), ShardID(2)])
    return [
      .prepare(flush), .prepare(preparation),
      .resolve(lockOwner.id, serial: 2, preparation.commands),
      .outcome(lockOwner.id, for: GroupID(2)),
    ]
  }

  static let results: [[UInt8]] = {
    var piece = BackupPiece(
      group: GroupID(4), identity: GroupIdentity(rawValue: 2), logIndex: 9, clock: 1, changes: 5)
    (piece.records, piece.next) = ([1, 2, 3], [7])
    (piece.written, piece.proof) = (ShardDigest(), ShardProof(ShardID(1), cut: 2, ShardDigest()))
    let replies: [RESPReply] = [
      .ok, .null, .error("ERR no"), .integer(-9), .bulk("text"), .double(1.5), .boolean(true),
      .array([.bulk("a"), .array([.null])]), .map([.init(.bulk("k"), .integer(1))]),
      .set([.integer(2)]), .bigNumber(Array("123".utf8)),
    ]
    let outcomes = replies.map { CommandOutcome.reply($0) } + [.wrongGroup, .notReady, .later]
    return [
      .commands(outcomes), .multiExec(.result(.applied(replies))),
      .multiExec(.result(.changed)), .multiExec(.result(.failed(CommandError("ERR why")))),
      .versions([nil, 3, 1 << 40]), .count(9), .keys(nil), .keys([[], [1]]),
      .scanned([[5]], next: ScanPlace(shard: 3, after: [9])), .ok,
      .prepared(.locked(.init(serial: 1, holds: true, replies: replies, shown: []))),
      .elsewhere, .scripts(.bulk("text")), .backup(.lost), .backup(.piece(piece)),
    ].map { (result: StoreResult) in result.encoded() }
  }()
}
