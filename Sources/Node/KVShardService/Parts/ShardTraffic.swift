import KVBalancing
import KVBasics
import KVDataCommands
import KVMetrics
import KVRESP
import KVRaftMessages
import KVRedisCommands
import KVServices
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVWire

/// The requests of clients to the shards of a replica, and their most frequent keys. A leader's
/// rates include the reads that its followers answer.
struct ShardTraffic: Sendable {
  private static let hotKeysMax = FollowerTraffic.keysMax

  private let layout: ShardLayout
  private var meter: LoadMeter
  /// All measurements since the process started.
  var measures: ShardMeasures
  /// Reads and writes since this value was created.
  private(set) var operations: UInt64 = 0
  private var keys: HotKeys
  /// When to report the load to the controllers again, in monotonic nanoseconds.
  private var nextReport: UInt64
  /// The latest report of each follower, and until when it counts.
  private var followers: [UInt64: (traffic: FollowerTraffic, until: UInt64)] = [:]
  /// At a follower: when it reports next, and ``operations`` at its last report.
  private var ownReport = (at: UInt64(0), operations: UInt64(0), hadLoad: false)

  private static let reportPause = 1_000 * nanosecondsPerMillisecond
  /// A new leader measures for so long before its first report, because the rates of a short time
  /// would be misleading.
  private static let firstReportPause = 5_000 * nanosecondsPerMillisecond

  /// Rates count from now on.
  init(layout: ShardLayout, measures: ShardMeasures, now: UInt64, seed: UInt64) {
    self.measures = measures
    self.layout = layout
    meter = LoadMeter(shards: layout.shardCount, now: now)
    keys = HotKeys(now: now, seed: seed)
    nextReport = now + Self.firstReportPause
  }

  /// The replica has another role, so its rates begin again.
  mutating func restart(now: UInt64, seed: UInt64) {
    self = ShardTraffic(layout: layout, measures: measures, now: now, seed: seed)
  }

  /// Call this once in each turn; monotonic nanoseconds.
  mutating func advance(to now: UInt64) {
    meter.advance(to: now)
    keys.advance(to: now)
  }

  mutating func countRead(_ key: [UInt8], bytes: Int) {
    operations += 1
    let shard = layout.shard(of: key).index
    meter.countRead(shard: shard, bytes: key.count + bytes)
    measures.countRead(ShardID(shard), bytes: key.count + bytes)
    keys.count(key, shard: shard)
  }

  mutating func countWrite(_ key: [UInt8], bytes: Int) {
    operations += 1
    let shard = layout.shard(of: key).index
    meter.countWrite(shard: shard, bytes: key.count + bytes)
    measures.countWrite(ShardID(shard), bytes: key.count + bytes)
    keys.count(key, shard: shard)
  }

  /// Counts the writes that are proposed for a native client or another node.
  mutating func countWrites(_ request: ServiceRequest) {
    switch request {
    case .native(.write(_, let key, let operation)):
      switch operation {
      case .put(let value), .append(let value), .compareAndSet(_, let value):
        countWrite(key, bytes: value.count)
      case .delete: countWrite(key, bytes: 0)
      }
    case .peer(.store(let request), _, _): countWrites(request)
    case .peer(.namespace(let request), _, let bytes): countWrite(request.name.key, bytes: bytes)
    default: break
    }
  }

  /// Counts the writes that are proposed for a Redis client.
  mutating func countWrites(_ work: StoreRequest) {
    switch work {
    case .commands(let commands): countWrites(commands)
    case .multiExec(let transaction): countWrites(transaction.commands)
    case .restore(let keys):
      // Among a thousand keys none is hotter than the others.
      guard let shard = keys.shard(in: layout) else { break }
      operations += 1
      meter.countWrite(shard: shard.index, bytes: keys.bytes)
      measures.countWrite(shard, bytes: keys.bytes)
    case .nativeTransaction(let request): countWrites(request.transaction.commands)
    case .versions, .values, .keyspace, .backup, .observe: break
    }
  }

  private mutating func countWrites(_ commands: KeyedCommands) {
    commands.arguments.withMemory { bytes, places in
      for facts in commands.facts {
        let (positions, isWrite) = (facts.positions, facts.isWrite)
        count(facts, bytes, places, isWrite: isWrite) { key in
          // For MSET the key and its value.
          let next = facts.keyPlaces.next(after: key, end: positions.count)
          var sum = 0
          for place in facts.keyPlaces[key]..<next {
            sum += places[positions.lowerBound + place].count
          }
          return sum
        }
      }
    }
  }

  /// Counts each key with its own value.
  mutating func countReads(_ commands: KeyedCommands, _ outcomes: [CommandOutcome]) {
    var sizes = ValueSizes()
    var answered = KeyedCommands()
    for (place, outcome) in outcomes.enumerated() {
      guard case .reply(let reply) = outcome else { continue }
      answered.append(commands[place])
      let keys = commands.facts[place].keyPlaces.count
      for key in 0..<keys {
        switch reply {
        case .bulk(let value) where key == 0: sizes.append(value.count)
        case .array(let values) where values.count == keys:
          if case .bulk(let value) = values[key] {
            sizes.append(value.count)
          } else {
            sizes.append(0)
          }
        default: sizes.append(0)
        }
      }
    }
    countReads(answered, sizes: sizes)
  }

  /// - Parameter sizes: for each key of all commands the size of its value.
  mutating func countReads(_ commands: KeyedCommands, sizes: ValueSizes) {
    var next = 0
    commands.arguments.withMemory { bytes, places in
      for facts in commands.facts {
        count(facts, bytes, places, isWrite: false) { key in
          next += 1
          return places[facts.positions.lowerBound + facts.keyPlaces[key]].count + sizes[next - 1]
        }
      }
    }
  }

  /// - Parameter size: the bytes to count for a key, which is named by its number.
  @inline(__always)
  private mutating func count(
    _ facts: CommandFacts, _ bytes: UnsafeRawBufferPointer,
    _ places: UnsafeBufferPointer<RESPRequest.Place>, isWrite: Bool, _ size: (Int) -> Int
  ) {
    for index in 0..<facts.keyPlaces.count {
      let range = places[facts.positions.lowerBound + facts.keyPlaces[index]].range
      let key = UnsafeRawBufferPointer(rebasing: bytes[range])
      let shard =
        if layout.mapping == .slots, case .one(let slot) = facts.slots {
          layout.shard(ofSlot: slot)
        } else {
          layout.shard(of: key)
        }
      operations += 1
      let size = size(index)
      if isWrite {
        meter.countWrite(shard: shard.index, bytes: size)
        measures.countWrite(shard, bytes: size)
      } else {
        meter.countRead(shard: shard.index, bytes: size)
        measures.countRead(shard, bytes: size)
      }
      keys.count(shard: shard.index) { Array(key) }
    }
  }

  /// The loads, if a report to the controllers is due now. Each report is returned once.
  mutating func takeReport(now: UInt64) -> [ShardLoad]? {
    guard nextReport <= now else { return nil }
    nextReport = now + Self.reportPause
    followers = followers.filter { $0.value.until > now }
    return loads
  }

  @inline(__always)
  func isReportOfFollowerDue(now: UInt64) -> Bool {
    (operations > ownReport.operations || ownReport.hadLoad) && now >= ownReport.at
  }

  /// What a follower must tell its leader now, if anything.
  mutating func takeReport(ofFollower replica: ReplicaID, now: UInt64) -> FollowerTraffic? {
    guard isReportOfFollowerDue(now: now) else { return nil }
    var report = FollowerTraffic(replica: replica.rawValue)
    report.loads = loads.filter { $0.reads > 0 }
    for key in hotKeys { report.keys[key.key] = key.operations }
    ownReport = (now + Self.reportPause, operations, !report.loads.isEmpty)
    return report.loads.isEmpty ? nil : report
  }

  /// Takes the report of a follower.
  mutating func add(_ traffic: FollowerTraffic, now: UInt64) {
    guard followers.count < Limits.replicasPerGroupMax || followers[traffic.replica] != nil
    else { return }
    followers[traffic.replica] = (traffic, now + 3 * Self.reportPause)
  }

  /// The loads in ascending order of shards, without unused shards.
  var loads: [ShardLoad] {
    let own = meter.loads.map {
      ShardLoad(shard: ShardID($0.shard), reads: $0.reads, writes: $0.writes, bytes: $0.bytes)
    }
    let all = own + followers.values.flatMap(\.traffic.loads)
    return Dictionary(all.filter { $0.shard.index < layout.shardCount }.map { ($0.shard, $0) }) {
      ShardLoad(
        shard: $0.shard, reads: $0.reads + $1.reads, writes: $0.writes, bytes: $0.bytes + $1.bytes)
    }.values.sorted { $0.shard < $1.shard }
  }

  /// The keys with the most requests first.
  var hotKeys: [NodeStatus.HotKey] {
    var rates = Dictionary(keys.hottest(Self.hotKeysMax).map { ($0.bytes, $0.operations) }) {
      $0 + $1
    }
    for (_, follower) in followers.sorted(by: { $0.key < $1.key }) {
      rates.merge(follower.traffic.keys) { $0 + $1 }
    }
    return rates.sorted {
      $0.value != $1.value ? $0.value > $1.value : $0.key.lexicographicallyPrecedes($1.key)
    }.prefix(Self.hotKeysMax).map {
      NodeStatus.HotKey(key: $0.key, shard: layout.shard(of: $0.key), operations: $0.value)
    }
  }
}
