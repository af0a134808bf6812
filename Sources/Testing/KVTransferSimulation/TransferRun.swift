import KVBackup
import KVBasics
import KVKeyFiles
import KVRDB
import KVSimulation
import KVTransfers

/// One seed: the real logic of `backup`, `restore`, `export` and `import` copies random data
/// between clusters under faults. Whenever it reports success, the data must be equal. No fault
/// damages data, so a command that finds a difference by itself fails the run, too.
package final class TransferRun {
  /// The source's writer gives all of these the same number.
  private static let counters = ["counter0", "counter1", "counter2", "counter3"]
  /// The field that the target's writer adds to the large hash.
  private static let newField = "newcomer"
  private static let cluster = ClusterID(rawValue: 1)

  private let seed: UInt64
  private let bugs: PlantedBugs
  private let tracer: ((String) -> Void)?
  private var random: SeededGenerator
  private var worlds: [TransferWorld] = []

  package init(seed: UInt64, bugs: PlantedBugs, tracer: ((String) -> Void)? = nil) {
    (self.seed, self.bugs, self.tracer) = (seed, bugs, tracer)
    random = SeededGenerator(seed: seed)
  }

  package func run() -> SwarmResult {
    do {
      let source = try makeWorld()
      var number = 0
      source.write = {
        number += 1
        return ["MSET"] + Self.counters.flatMap { [$0, "\(number)"] }
      }
      try source.change(keys: 60)
      // Only some seeds, because a minute of a cluster takes long.
      if seed % 3 == 0 {
        try SlowCopy.allCases[Int(seed / 3 % UInt64(SlowCopy.allCases.count))].run(in: source)
      }
      try exportAndImport(source)
      try backUpAndRestore(source)
    } catch {
      guard let world = worlds.last else { fatalError("the cluster does not start: \(error)") }
      world.lab.simulator.fail(error is LabFailure ? .noProgress : .wrongResult, "\(error)")
    }
    var result = SwarmResult(seed: seed, of: worlds.map(\.lab.simulator))
    for world in worlds { result.totals.add(world.totals) }
    return result
  }

  private func makeWorld() throws -> TransferWorld {
    let world = try TransferWorld(seed: random.next(), bugs: bugs, tracer: tracer)
    if random.chance(0.5) {
      world.write = { ["HSET", TransferWorld.largeHash, Self.newField, "1"] }
    }
    worlds.append(world)
    return world
  }

  private func backUpAndRestore(_ source: TransferWorld) throws {
    var chain: BackupChain?
    var expected = ClusterContents()
    for number in 0...random.next(in: 0...2) {
      if number > 0 { try source.change(keys: 15) }
      expected = try source.read()
      let volume = try backUp(source, after: chain)
      chain = try BackupChain((chain?.volumes ?? []) + [volume])
      // After a flush the backup may show the moment before it, or the one after it.
      if volume.manifest.keys <= Self.counters.count + 1 { expected = try source.read() }
    }
    guard let chain else { return }
    if let damage = BackupCheck(chain).faults.first { throw damage.fault }
    let target = try makeWorld()
    var name = RestoreName(
      backup: chain.newest.backup, cluster: Self.cluster, prefix: nil, isReplacing: false)
    var progress = SimulatedProgress()
    try target.succeed("restore", flushes: .beforeLastCheck) { client, command -> Void? in
      do {
        let result = try job(client, command, name, progress).run(chain)
        return result.isInterrupted || !result.hasScripts ? nil : ()
      } catch let failure as Failure where failure.message.hasPrefix("the cluster already has") {
        name = RestoreName(
          backup: chain.newest.backup, cluster: Self.cluster, prefix: [],
          isReplacing: random.chance(0.5))
        progress = SimulatedProgress()
        throw failure
      }
    }
    if name.prefix != nil { expected.scripts = [] }
    try compare(target, with: expected, "restore", isOfOneMoment: chain.newest.isOfOneMoment)
  }

  private func backUp(_ source: TransferWorld, after before: BackupChain?) throws -> BackupVolume {
    let consistency = [.oneMoment, .oneMomentIfPossible, BackupJob.Consistency.shardByShard][
      random.next(in: 0..<3)]
    let mayFlush = consistency == .oneMoment && random.chance(0.5)
    return try source.succeed("backup", flushes: mayFlush ? .always : .never) { client, _ in
      var folder = SimulatedBackupFolder()
      var job = BackupJob(client, of: Self.cluster) { folder.files[$0] = $1 }
      (job.before, job.consistency) = (before, consistency)
      job.rate = UInt64(random.next(in: 50_000...500_000))
      let manifest = try job.run()
      folder.files[BackupManifest.name] = manifest.encoded()
      source.totals[.checkedBackups] += 1
      return try BackupVolume(folder)
    }
  }

  private func exportAndImport(_ source: TransferWorld) throws {
    let expected = ClusterContents(keys: try source.read().keys)
    let format = [DumpFormat.jsonl, .resp, nil, nil][random.next(in: 0..<4)]
    let isToFile = seed % 4 > 0
    let (file, isOfOneMoment) = try source.succeed("export", flushes: .never) { client, command in
      var file: [UInt8] = []
      var job = ExportJob(client) { file += $0 }
      if let format {
        try job.run(format, prefersOneMoment: isToFile)
      } else {
        try job.run(seed % 2 == 0 ? .redis : .valkey)
      }
      return (file, format == nil || isToFile && command.messages.isEmpty)
    }
    let (target, progress) = (try makeWorld(), SimulatedProgress())
    try target.succeed("import", flushes: .beforeLastCheck) { client, command -> Void? in
      guard format == nil else {
        var run = ImportRun(
          client, source: SimulatedInput(rest: file[...]),
          parser: ImportParser(format: nil, now: 0),
          clockLead: 0)
        try run.run()
        if let mistake = run.mistake { throw mistake }
        return run.isInterrupted ? nil : ()
      }
      let keys = try RDBKeys("export", size: file.count) { Array(file.dropFirst($0)) }
      let name = RestoreName(
        backup: BackupID(rawValue: 1), cluster: Self.cluster, prefix: [], isReplacing: true)
      return try job(client, command, name, progress).run(keys).isInterrupted ? nil : ()
    }
    try compare(target, with: expected, "import", isOfOneMoment: isOfOneMoment)
  }

  private func job(
    _ client: TransferClient, _ command: SimulatedCommand, _ name: RestoreName,
    _ progress: SimulatedProgress
  ) -> RestoreJob {
    progress.writer = command
    var job = RestoreJob(client, name, progress)
    (job.entryBytes, job.rate) = (4_000, random.chance(0.5) ? 0 : 100_000)
    return job
  }

  private func compare(
    _ target: TransferWorld, with expected: ClusterContents, _ command: String, isOfOneMoment: Bool
  ) throws {
    func require(_ isTrue: Bool, _ problem: @autoclosure () -> String) throws {
      if !isTrue { throw Failure(.no, "\(command) has succeeded, but \(problem())") }
    }
    var found = try target.read()
    let hash = TransferWorld.largeHash
    if case .hash(var fields)? = found.keys[hash]?.value {
      fields.removeAll { $0.name.elementsEqual(Self.newField.utf8) }
      found.keys[hash]?.value = .hash(fields)
      // A key that the writer has created first stays as it is.
      if fields.isEmpty { found.keys[hash] = expected.keys[hash] }
    }
    let names = Set(found.keys.keys).union(expected.keys.keys).subtracting(Self.counters)
    let wrong = names.filter { found.keys[$0] != expected.keys[$0] }.sorted()
    try require(wrong.isEmpty, "\(wrong.count) keys differ, such as \(wrong.prefix(3))")
    try require(found.namespace == expected.namespace, "the namespace differs")
    try require(found.scripts.isSuperset(of: expected.scripts), "scripts are missing")
    let counters = Set(Self.counters.map { found.keys[$0]?.value })
    try require(!isOfOneMoment || counters.count == 1, "its copy has a part of a transaction")
    target.totals[.checkedTransfers] += 1
  }
}
