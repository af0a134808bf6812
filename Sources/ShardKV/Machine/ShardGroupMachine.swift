import KVBasics
import KVDataCommands
import KVKeyspace
import KVRedisCommands
import KVSessions
import KVShardCommands
import KVShardMap

/// The state machine of a shard group: its shards with their sessions, and their migrations.
///
/// Equal sequences of ``apply(index:stamp:payload:)`` result in equal machines; nothing else
/// affects the state.
package struct ShardGroupMachine: Sendable {
  private let anchor = Anchor()
  package let group: GroupID
  package let identity: GroupIdentity
  package let layout: ShardLayout
  let limits: MachineLimits
  package let bugs: PlantedBugs

  /// The configuration that this group uses.
  package internal(set) var configuration: Configuration {
    didSet { findOwned() }
  }
  /// For each shard whether ``configuration`` gives it to this group, and whether it gives all of
  /// them. Every request needs this.
  private var owned: (shards: [Bool], all: Bool)
  /// The replicated clock: the highest stamp that was applied, in milliseconds since 1970.
  package internal(set) var clock: UInt64 = 0
  /// The latest time that TIME has given to a script that wrote here, in microseconds since 1970;
  /// 0 below feature level 8.
  var scriptTime: UInt64 = 0
  /// A bound for the same in the groups from which shards have arrived. Not part of the state.
  var scriptTimeOfSources: UInt64 = 0
  /// All shards of the layout, by number.
  var shards: [Shard]
  /// The scripts and libraries that clients may run.
  package internal(set) var scripts = ScriptTexts()
  var shared = SharedVersions()
  /// The parts of long commands that are not complete yet.
  package internal(set) var parts = CommandParts()
  /// The command in parts while it is applied. Not part of the state.
  private(set) var joined: KeptBuffer?
  package internal(set) var locks = LockTable()
  /// The keyspace notifications that clients have set, as letters of Redis; `nil`: none have.
  package internal(set) var notifications: String?
  var eviction = Eviction()
  /// Shards in the states Pulling and GCing, in ascending order, for which the leader must take
  /// steps.
  var arriving: [ShardID] = []
  /// For each shard the earliest deadline of its keys, and the earliest of these. `UInt64.max`:
  /// there is none, or keys are not removed now, because the shard is not served here or its locks
  /// pause that.
  private var deadlines: (first: [UInt64], next: UInt64)
  /// When the next key must be removed; `UInt64.max`: never. The key still exists while ``clock``
  /// is not past its deadline.
  @inline(__always)
  package var nextDeadline: UInt64 { deadlines.next }
  /// About how much work the latest entry had that removed anything expired, in small keys. Not
  /// part of the state.
  package internal(set) var expiryWork = 0
  /// `false` if the expiry of no shard is suspended, which each write needs to know.
  private(set) var maySuspendExpiry: Bool = false
  /// Maps that are no longer used; see ``takeDiscarded()``.
  var discarded: [ByteMap] = []
  /// Moves from this group that the last command ended. Not part of the state.
  package internal(set) var finishedMoves: [FinishedMove] = []
  /// Whether ``events`` are listed. Not part of the state.
  package var listsEvents = false
  /// What has happened to keys since ``takeEvents()``. Not part of the state.
  var events: [KeyEvent] = []
  /// What commands have found since ``takeKeyCounts()``. Not part of the state.
  var keyCounts = KeyCounts()
  /// Makes random answers of reads differ. Not part of the state.
  package var salt: UInt64 = 0
  /// The most memory that a read may need besides its answer, in bytes. Not part of the state.
  package var temporaryBytesMax = Int.max
  /// The feature level whose rules commands follow now. An entry keeps the result that it had when
  /// it was written, also where later levels correct it. Not part of the state.
  package var rules = FeatureLevel.zero
  /// Whether this is a copy on which scripts run. Not part of the state.
  var isTemporary = false
  /// The index of the last command that this value applied. Not part of the state.
  private var appliedIndex: UInt64 = 0

  package init(
    group: GroupID, identity: GroupIdentity, layout: ShardLayout,
    limits: MachineLimits = MachineLimits(), bugs: PlantedBugs = []
  ) {
    self.group = group
    self.identity = identity
    self.layout = layout
    self.limits = limits
    self.bugs = bugs
    configuration = Configuration(layout: layout)
    shards = Array(repeating: Shard(limits: limits.sessions), count: layout.shardCount)
    owned = (Array(repeating: false, count: layout.shardCount), false)
    deadlines = (Array(repeating: .max, count: layout.shardCount), .max)
  }

  /// Applies a committed command.
  package mutating func apply(index: UInt64, stamp: UInt64, payload: [UInt8]) -> Output {
    invariant(index > appliedIndex, "entry \(index) applied after \(appliedIndex)")
    appliedIndex = index
    if !discarded.isEmpty { discarded = [] }
    if !finishedMoves.isEmpty { finishedMoves = [] }
    return apply(payload, stamp: stamp)
  }

  private mutating func apply(_ payload: [UInt8], stamp: UInt64) -> Output {
    rules = ShardCommand.rules(of: payload)
    let command: ShardCommand
    do {
      command = try ShardCommand.decode(payload, level: limits.level)
    } catch {
      return .unreadable("\(error)")
    }
    if case .scripted(let writes) = command, rules.appliesScriptsBeforeExpiry {
      // As on the copy. Otherwise a script could never finish in a shard whose keys keep expiring.
      advanceClock(to: min(stamp, writes.time))
    } else {
      advanceClock(to: stamp)
    }
    defer { if eviction.recordsUse { noteUse(of: command) } }
    if !locks.isEmpty, sweepsLockedKeys(command) { return .locked(isSweep: true) }
    switch command {
    case .write(let id, let key, let operation): return applyWrite(id, key: key, operation)
    case .writes(let writes):
      return .writes(writes.map { applyWrite($0.id, key: $0.key, $0.operation) })
    case .adopt(let configuration): adopt(configuration)
    case .adoptKeeping(let configuration, let shards): adopt(configuration, keeping: shards)
    case .startEmpty(let shard, let left): startEmpty(shard, left: left)
    case .reroute(let shard, let left, let group, let since):
      reroute(shard, left: left, to: group, since: since)
    case .installChunk(let shard, let left, let bytes):
      if let form = ShardChunk.newerForm(of: bytes) {
        return .unreadable("a chunk of shard \(shard) has \(form), which needs a newer program")
      }
      install(shard, left: left, chunk: bytes)
    case .deleteShard(let shard, let left): delete(shard, left: left)
    case .confirmDeleted(let shard, let left): confirmDeletion(shard, left: left)
    case .commands(let commands, let spansShards):
      return .commands(apply(commands, spansShards: spansShards))
    case .multiExec(let transaction, let spansShards):
      return .multiExec(applyTransaction(transaction, spansShards: spansShards))
    case .nativeTransaction(let request): return transact(request)
    case .raiseRevisions(let range, let least):
      return .shardsChanged(isWhole: raiseRevisions(of: range, above: least))
    case .suspendExpiry(let range, let isOn):
      return .shardsChanged(isWhole: suspendExpiry(of: range, isOn))
    case .flush(let range): return .shardsChanged(isWhole: flush(range))
    case .lend(let shard, let ticket): lend(shard, ticket: ticket)
    case .endLending(let shard, let ticket): endLending(shard, ticket: ticket)
    case .stage(let shard, let source, let ticket): stage(shard, from: source, ticket: ticket)
    case .unstage(let shard, let ticket): unstage(shard, ticket: ticket)
    case .restore(let keys): return .restored(restore(keys))
    case .scripted(let writes):
      defer { if clock < stamp { advanceClock(to: stamp) } }
      return .scripted(isApplied: apply(writes))
    case .notify(let letters): return apply(SharedChange.notify(letters))
    case .flushDatabase(let database, let range):
      return .flushed(left: flush(database: database, in: range))
    case .swapDatabases(let one, let other): return .answered(swapDatabases(one, other))
    case .deleteLibrary(let name): return apply(SharedChange.deleteLibrary(name))
    case .forgetScripts: return apply(SharedChange.flushScripts)
    case .share(let change, let range): return apply(change, serving: range)
    case .follow(let policies, let time): (eviction.policies, eviction.changedAt) = (policies, time)
    case .evict(let keys): evict(keys)
    case .parts(let step): return apply(step, stamp: stamp)
    case .locks(let step): return apply(step)
    case .namespace(let request, let historyMax): return apply(request, historyMax: historyMax)
    }
    return .done
  }

  private mutating func apply(_ step: CommandParts.Step, stamp: UInt64) -> Output {
    switch step {
    case .begin(let lane, let count, let part): parts.begin(part, of: count, in: lane)
    case .add(let lane, let offset, let part): parts.add(part, at: offset, to: lane)
    case .drop(let lane): parts.drop(lane)
    case .finish(let lane, let count):
      guard let payload = parts.take(lane, count: count) else { return .partsMissing }
      let buffer = KeptBuffer(payload)
      joined = buffer
      defer { withExtendedLifetime(buffer) { joined = nil } }
      return apply(payload, stamp: stamp)
    }
    return .parts
  }

  /// Advances the clock for an entry without a command. Like each command, this first removes
  /// expired keys, up to ``MachineLimits/expiredPerEntryMax``.
  package mutating func advanceClock(to stamp: UInt64) {
    clock = max(clock, stamp)
    guard nextDeadline < clock else { return }
    var room = limits.expiredPerEntryMax
    expiryWork = 0
    for index in shards.indices where room > 0 && deadlines.first[index] < clock {
      let changes = shards[index].keys.changes
      let expired = shards[index].keys.removeExpired(now: clock, max: room) { [locks] in
        !locks.isEmpty && locks.isLocked($0)
      }
      room -= expired.count
      keyCounts.expired += Int64(expired.count)
      if listsEvents { events += expired.map { KeyEvent(.expired, "expired", $0) } }
      // Each key and each run is one change.
      expiryWork += expired.reduce(Int(shards[index].keys.changes - changes)) {
        $0 + $1.count / 128
      }
      if shards[index].keys.fields.first < clock { expireFields(in: index, room: &room) }
      deadlines.first[index] = firstDuty(index)
    }
    deadlines.next = deadlines.first.min() ?? .max
  }

  /// Must be called after each change of a shard's keys.
  @inline(__always)
  mutating func noteDeadline(_ shard: Int) {
    let old = deadlines.first[shard]
    let new = firstDuty(shard)
    guard old != new else { return }
    deadlines.first[shard] = new
    deadlines.next = old == nextDeadline ? deadlines.first.min() ?? .max : min(nextDeadline, new)
  }

  /// Must be called after each change of the shards that this group serves.
  mutating func findDeadlines() {
    for index in shards.indices { deadlines.first[index] = firstDuty(index) }
    maySuspendExpiry = shards.contains { $0.keys.isExpirySuspended }
    deadlines.next = deadlines.first.min() ?? .max
  }

  @inline(__always)
  private func firstDuty(_ shard: Int) -> UInt64 {
    guard isServed(shard) else { return .max }
    return locks.hasLocks(in: shard) ? firstDuty(besideLocks: shard) : shards[shard].keys.firstDuty
  }

  private func firstDuty(besideLocks shard: Int) -> UInt64 {
    if locks.pausesExpiry(in: shard) { return .max }
    return shards[shard].keys.hasWaste ? 0 : firstUnlockedDeadline(in: shard)
  }

  /// Returns what has happened to keys since the last call.
  package mutating func takeEvents() -> [KeyEvent] {
    defer { events = [] }
    return events
  }

  /// Takes one step of compaction, which changes only where keys are in memory.
  package mutating func compact(_ cursor: inout CompactionCursor) -> CompactionCursor.Step {
    let step = shards[cursor.shard].keys.compact(&cursor)
    guard step == .ended else { return step }
    cursor.shard = (cursor.shard + 1) % shards.count
    return cursor.shard == 0 ? .ended : .advanced
  }

  package var hasDiscarded: Bool { !discarded.isEmpty }

  /// Returns the maps that the last command no longer uses. Freeing a large map takes long, so it
  /// should happen where nothing waits for it. The next command frees maps that were not taken.
  package mutating func takeDiscarded() -> [ByteMap] {
    defer { discarded = [] }
    return discarded
  }

  /// The shards that this group owns or has data of, in ascending order.
  package func report() -> [ShardSummary] {
    shards.indices.compactMap { index in
      let shard = ShardID(index)
      let isOwned = owns(shard)
      guard isOwned || shards[index].status != .settled else { return nil }
      return ShardSummary(
        shard: shard, status: shards[index].status, isOwned: isOwned,
        keys: shards[index].keys.map.count, bytes: shards[index].keys.bytes)
    }
  }

  /// About how many bytes a snapshot of the present state would have.
  package var snapshotBytes: Int { shards.reduce(parts.bytes) { $0 + $1.snapshotBytes } }

  /// Whether the configuration gives the shard to this group, and not to another with the same
  /// number.
  package func owns(_ shard: ShardID) -> Bool {
    shard.index < owned.shards.count && owned.shards[shard.index]
  }

  /// Whether ``configuration`` gives all shards to this group.
  package var ownsAll: Bool { owned.all }

  private mutating func findOwned() {
    let shards = owned.shards.indices.map { isOwner(of: ShardID($0), in: configuration) }
    owned = (shards, !shards.contains(false))
  }

  func isOwner(of shard: ShardID, in configuration: Configuration) -> Bool {
    configuration.owner(of: shard) == group
      && configuration.groups[group]?.identity == identity
  }

  /// Whether this group owns the shard and has its data.
  package func canServe(_ shard: ShardID) -> Bool {
    guard shard.index < shards.count else { return false }
    return isServed(shard.index)
      || bugs.contains(.servedBeforeData) && awaitsData(shard)
  }

  /// Whether this group owns the shard with this index and has its data, regardless of planted
  /// bugs.
  @inline(__always)
  func isServed(_ index: Int) -> Bool {
    guard owned.shards[index] else {
      return bugs.contains(.servedByBoth) && shards[index].status == .bePulling
        && shards[index].keys.lending != nil
    }
    switch shards[index].status {
    case .settled, .gcing: return true
    case .copying, .pulling, .bePulling: return false
    }
  }

  /// How many of this group's shards have not arrived yet.
  package var awaitedCount: Int { arriving.count { shards[$0.index].status == .pulling } }

  /// Whether this group owns the shard, but its data has not arrived yet.
  package func awaitsData(_ shard: ShardID) -> Bool {
    shard.index < shards.count && owns(shard) && shards[shard.index].status == .pulling
  }
}

extension ShardGroupMachine {
  /// Returns what the log's commands have found since the last call.
  package mutating func takeKeyCounts() -> KeyCounts {
    defer { keyCounts = KeyCounts() }
    return keyCounts
  }
}
