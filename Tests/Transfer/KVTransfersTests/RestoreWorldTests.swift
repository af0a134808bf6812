import KVBasics
import KVClerk
import KVKeyspace
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVSimulation
import KVStoreRequests
import ShardKV
import Testing

@testable import KVKeyFiles
@testable import KVTransfers

/// A backup is restored into a simulated cluster while shards move, replicas crash, and whoever
/// restores it is killed.
struct RestoreWorldTests {
  private struct Key {
    var key: String
    var value: [UInt8]
    var version: UInt64
    var deadline: UInt64
  }

  private static let groups = [GroupID(1), GroupID(2)]

  /// One run of the program, until it is killed.
  private final class Run {
    private var requests: RestoreRequests
    private let lab: LabCluster
    private let client: SimulatedCluster.Client
    private var isKilled = false
    /// As the file has it.
    private(set) var saved: [ShardRestore]

    init(_ lab: LabCluster, _ states: [ShardRestore], _ keys: [Key]) {
      self.lab = lab
      client = lab.cluster.addClient()
      saved = states
      var queue = RestoreQueue(
        lab.settings.layout, states, isReplacing: false, entryBytes: 2_000)
      for key in keys {
        queue.add(
          key: Array(key.key.utf8), value: key.value, version: key.version, deadline: key.deadline)
      }
      queue.finish()
      requests = RestoreRequests(queue, patience: .max / 2, now: lab.simulator.now)
    }

    var isDone: Bool { requests.queue.isEmpty }
    var totals: RestoreTotals { requests.queue.totals }

    func save() {
      saved = requests.queue.states
      requests.queue.saved()
    }

    func kill() { isKilled = true }

    func send() throws {
      while requests.openCount < 8, let (question, operation) = try requests.next(lab.simulator.now)
      {
        lab.cluster.submit(operation, by: client, timeout: 5_000_000_000) { [self] outcome in
          if isKilled { return }
          do {
            try requests.take(outcome, of: question, now: lab.simulator.now)
          } catch {
            lab.simulator.fail(.wrongResult, "\(error)")
          }
        }
      }
    }
  }

  private func tickets(_ lab: LabCluster, _ client: LabClient) throws -> [RestoreTicket] {
    try (0..<lab.settings.layout.shardCount).map { shard in
      let outcome = try client.outcome(of: .keyspace(.restoreTicket, of: ShardID(shard)))
      guard case .success(.restore(.ticket(let ticket))) = try outcome.storeResult() else {
        throw LabFailure("no ticket: \(outcome)")
      }
      return ticket
    }
  }

  /// Values, versions and deadlines are as they were, and what clients did meanwhile stands.
  private func check(_ keys: [Key], removed: Set<String>, _ client: LabClient) throws {
    for key in keys {
      let found = try client.read(key.key)
      if removed.contains(key.key) {
        #expect(found.text == nil, "\(key.key) came back")
        continue
      }
      #expect(found.text == String(decoding: key.value, as: UTF8.self))
      #expect(found.version == key.version)
    }
  }

  @Test(arguments: [1, 2, 3, 4] as [UInt64])
  func everyKeyIsThereOnce(seed: UInt64) throws {
    var settings = LabCluster.Settings(
      layout: try #require(ShardLayout(mapping: .slots, shardCount: 4)))
    settings.groups = Self.groups.map { ($0, 3) }
    settings.maxLogBytes = 100_000
    settings.retainedEntries = 1_000
    settings.seed = seed
    let lab = LabCluster(settings)
    try lab.join(Self.groups)
    let client = lab.makeClient()
    let keys = (0..<2_000).map { number in
      Key(
        key: "key\(number)", value: Array(lab.randomText(lab.random(0...150)).utf8),
        version: UInt64(lab.random(1...9)), deadline: number % 3 == 0 ? 1 << 44 : 0)
    }
    var run = Run(lab, try tickets(lab, client).map { ShardRestore(ticket: $0) }, keys)
    var removed: Set<String> = []
    var stopped: SimulatedCluster.Replica?
    while !run.isDone {
      try run.send()
      try lab.run(milliseconds: lab.random(1...20))
      switch lab.random(0...11) {
      case 0:
        if let stopped { lab.start(stopped) }
        let group = Self.groups[lab.random(0...1)]
        stopped = lab.servers(of: group)[try lab.leader(of: group)]
        if let stopped { lab.stop(stopped) }
      case 1:
        let shard = ShardID(lab.random(0...3))
        let isFirst = try lab.query().nextOwner(of: shard) == Self.groups[0]
        try lab.move(shard, to: Self.groups[isFirst ? 1 : 0])
      case 2: run.save()
      case 3:
        // Whoever goes on sends again what is not written down, and more than that was stored.
        run.kill()
        run = Run(lab, run.saved, keys)
      default:
        let key = keys[lab.random(0...keys.count - 1)].key
        if try client.read(key).text != nil {
          guard
            case .reply(.written) = try client.outcome(of: .write(key: Array(key.utf8), .delete))
          else { throw LabFailure("\(key) was not deleted") }
          removed.insert(key)
        }
      }
    }
    #expect(run.totals == RestoreTotals(stored: keys.count))
    try check(keys, removed: removed, client)
    try lab.check()
  }
}
