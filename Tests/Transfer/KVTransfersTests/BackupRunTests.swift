import KVBackup
import KVBasics
import KVClerk
import KVRESP
import KVRedisCommands
import KVRedisPort
import KVShardMap
import KVSimulation
import Testing

@testable import KVTransfers

/// Backups of a simulated cluster while clients move money between keys of one shard, shards move
/// between groups and replicas crash: every backup adds up.
struct BackupRunTests {
  private static let accounts = 6
  private static let balance = 100
  private static let shardCount = 4
  /// Bytes a second: a backup takes some seconds, in which much happens.
  private static let rate: UInt64 = 200
  /// Virtual milliseconds between two disturbances; a group needs some to find another leader.
  private static let calm = 800

  /// Files in memory, as the command writes them into a folder.
  private struct Written: BackupFiles {
    let place = ""
    var files: [String: [UInt8]] = [:]

    func read(_ name: String, at offset: Int, count: Int) throws(BackupFault) -> [UInt8] {
      guard let bytes = files[name] else { throw BackupFault(name, "it is missing") }
      return Array(bytes.dropFirst(offset).prefix(count))
    }
  }

  /// Money that goes to and fro in one shard, in entries that change two keys.
  private final class Transfers {
    var isOver = false
    var open = 0
    private let lab: LabCluster
    private let client: LabClient

    init(_ lab: LabCluster) {
      self.lab = lab
      client = lab.makeClient()
    }

    func begin(_ shard: Int, _ tag: String) {
      guard !isOver else { return }
      open += 1
      let (from, to) = (lab.random(0...accounts - 1), lab.random(0...accounts - 1))
      let commands = [("-", from), ("", to)].compactMap { sign, account in
        KeyedCommand("INCRBY", Array("{\(tag)}\(account)".utf8), "\(sign)\(7)")
      }
      let operation = ClerkOperation.store(.commands(KeyedCommands(commands)), at: ShardID(shard))
      lab.cluster.submit(operation, by: client.client, timeout: 2_000_000_000) { [self] _ in
        open -= 1
        lab.simulator.after(15_000_000) { self.begin(shard, tag) }
      }
    }
  }

  /// A tag for keys of each shard.
  static func tags(_ layout: ShardLayout) -> [String] {
    (0..<shardCount).map { shard in
      (0...).lazy.map { "t\($0)" }.first { layout.shard(of: Array($0.utf8)).index == shard } ?? ""
    }
  }

  func backUp(
    _ lab: LabCluster, by client: LabClient, before: BackupChain?, isPartial: Bool = false,
    seed: UInt64, meanwhile: () throws -> Void
  ) throws -> BackupVolume {
    let configuration = try lab.query()
    var run = BackupRun(
      BackupID(rawValue: seed), configuration, before: before, rate: Self.rate,
      patience: isPartial ? 3_000_000_000 : 60_000_000_000, isPartial: isPartial, seed: seed)
    for server in configuration.groupIDs.flatMap({ lab.servers(of: $0) }) {
      guard let status = server.node?.status() else { continue }
      run.note(
        server.member.peer, leads: status.role == .leader, applied: status.appliedIndex.rawValue)
    }
    var written = Written()
    var finished: [(ShardID, ClerkOutcome)] = []
    var next = lab.seconds + Double(Self.calm) / 1_000
    while !run.isDone {
      for question in try run.takeQuestions(now: lab.simulator.now) {
        let operation = ClerkOperation.redisAt(
          address: question.address, question.shard, work: question.request.encoded())
        lab.cluster.submit(
          operation, by: client.client, timeout: BackupRun.questionNanoseconds
        ) { finished.append((question.shard, $0)) }
      }
      try lab.run(milliseconds: 2)
      if lab.seconds > next {
        next += Double(Self.calm) / 1_000
        try meanwhile()
      }
      if run.wantsConfiguration { run.learn(try lab.query()) }
      let ended = finished
      finished = []
      for (shard, outcome) in ended {
        for (name, bytes) in try run.take(outcome, of: shard, now: lab.simulator.now) {
          written.files[name] = bytes
        }
      }
    }
    let manifest = BackupManifest(
      backup: run.backup, base: before?.newest.backup, cluster: ClusterID(rawValue: 1),
      layout: configuration.layout, configuration: configuration.number,
      configurationMadeAt: configuration.madeAt, began: 1, ended: 2, program: "test",
      shards: run.done.sorted { $0.shard < $1.shard })
    written.files[BackupManifest.name] = manifest.encoded()
    return try BackupVolume(written)
  }

  private func entries(_ chain: BackupChain, _ shard: Int) throws -> [BackupEntry] {
    var entries = chain.entries(of: ShardID(shard))
    var found: [BackupEntry] = []
    while let entry = try entries.next() { found.append(entry) }
    return found
  }

  @Test(arguments: 1...2 as ClosedRange<UInt64>)
  func everyBackupAddsUp(seed: UInt64) throws {
    let layout = try #require(ShardLayout(mapping: .slots, shardCount: Self.shardCount))
    var settings = LabCluster.Settings(layout: layout)
    settings.groups = [(GroupID(1), 3), (GroupID(2), 3)]
    settings.seed = seed
    // A key or two: the shard changes between the pieces.
    settings.backupPieceBytes = 12
    let lab = LabCluster(settings)
    try lab.join([GroupID(1), GroupID(2)])
    let tags = Self.tags(layout)
    let client = lab.makeClient()
    for tag in tags {
      for account in 0..<Self.accounts { try client.put("{\(tag)}\(account)", "\(Self.balance)") }
    }
    let transfers = Transfers(lab)
    for (shard, tag) in tags.enumerated() { transfers.begin(shard, tag) }

    var random = SeededGenerator(seed: seed)
    var stopped: SimulatedCluster.Replica?
    func disturb() throws {
      if let server = stopped {
        lab.start(server)
        stopped = nil
      } else {
        let group = GroupID(UInt32(random.next(in: 1...2)))
        let server = lab.servers(of: group)[random.next(in: 0..<3)]
        lab.stop(server)
        stopped = server
        let shard = ShardID(random.next(in: 0..<Self.shardCount))
        try lab.move(shard, to: GroupID(UInt32(random.next(in: 1...2))))
      }
    }
    var volumes: [BackupVolume] = []
    for number in 1...4 {
      let before = volumes.isEmpty ? nil : try BackupChain(volumes)
      volumes.append(
        try backUp(lab, by: client, before: before, seed: UInt64(number), meanwhile: disturb))
      let chain = try BackupChain(volumes)
      for shard in 0..<Self.shardCount {
        let values = try entries(chain, shard).map {
          Int(String(decoding: $0.value, as: UTF8.self)) ?? .min
        }
        #expect(values.count == Self.accounts)
        #expect(values.reduce(0, +) == Self.accounts * Self.balance, "backup \(number)")
      }
      try disturb()
    }
    if let stopped { lab.start(stopped) }
    transfers.isOver = true
    try lab.require("transfers to end") { transfers.open == 0 }

    volumes.append(
      try backUp(lab, by: client, before: try BackupChain(volumes), seed: 99) {})
    let chain = try BackupChain(volumes)
    for (shard, tag) in tags.enumerated() {
      for (account, entry) in try entries(chain, shard).enumerated() {
        let (text, version) = try client.read("{\(tag)}\(account)")
        #expect(text == String(decoding: entry.value, as: UTF8.self) && version == entry.version)
      }
    }
  }
}
