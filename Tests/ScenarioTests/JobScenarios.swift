import Glibc
import KVBasics
import KVRESP
import KVRedisPort
import KVShardMap
import KVSimulation
import Testing

/// Numbered jobs that pass through a list or a stream, while leaders fail and shards move.
struct JobScenarios {
  private static let groups = [GroupID(1), GroupID(2)]

  /// How often each job was done.
  private final class Ledger {
    var done: [Int: Int] = [:]
    /// Jobs that were certainly added, and jobs of which that is unknown.
    var added: Set<Int> = []
    var doubtful: Set<Int> = []
    var problem: String?

    /// What is wrong at the end; `nil`: nothing.
    var fault: String? {
      if let problem { return problem }
      if let twice = done.keys.sorted().first(where: { done[$0] ?? 0 > 1 }) {
        return "job \(twice) was done twice"
      }
      return added.sorted().first { done[$0] == nil }.map { "job \($0) was lost" }
    }
  }

  /// A client that sends one request at a time.
  private class Caller {
    private let client: LabRedisClient
    fileprivate let lab: LabCluster
    fileprivate let ledger: Ledger
    var isStopping = false
    private(set) var isBusy = true

    init(_ lab: LabCluster, _ ledger: Ledger) {
      self.lab = lab
      self.ledger = ledger
      client = lab.makeRedisClient()
    }

    /// Sends a request until it is carried out. `nil`: its outcome is unknown.
    func ask(_ line: String, _ then: @escaping (RESPReply?) -> Void) {
      client.begin(line) { [unowned self] answer in
        switch answer {
        case .lost:
          client.address = client.addresses[lab.random(0...client.addresses.count - 1)]
          pause { then(nil) }
        case .reply(.error(let bytes, _)):
          let text = String(decoding: bytes, as: UTF8.self)
          let words = text.split(separator: " ")
          if words.first == "MOVED", words.count == 3 {
            client.address = String(words[2])
          } else if text.hasPrefix("ERR outcome unknown") {
            return pause { then(nil) }
          } else if words.first != "TRYAGAIN", words.first != "CLUSTERDOWN" {
            ledger.problem = "\(line): \(text)"
            isBusy = false
            return
          }
          pause { [unowned self] in ask(line, then) }
        case .reply(let reply): then(reply)
        }
      }
    }

    func pause(_ then: @escaping () -> Void) {
      lab.simulator.after(UInt64(lab.random(1...20)) * 1_000_000) { then() }
    }

    func end() { isBusy = false }
  }

  private final class Producer: Caller {
    private var next = 1
    let isStream: Bool

    init(_ lab: LabCluster, _ ledger: Ledger, isStream: Bool) {
      self.isStream = isStream
      super.init(lab, ledger)
    }

    func run() {
      if isStopping { return end() }
      let job = next
      next += 1
      // Long enough that the elements need more than the value of their key.
      let text = "\(job):" + String(repeating: "x", count: 60)
      ask(isStream ? "XADD {q}jobs * job \(text)" : "RPUSH {q}jobs \(text)") { [unowned self] in
        if $0 == nil { ledger.doubtful.insert(job) } else { ledger.added.insert(job) }
        run()
      }
    }
  }

  /// Takes a job, does it, and then removes it from those that it has taken.
  private final class Worker: Caller {
    private let name: String
    private let isStream: Bool
    /// Whether the server lets it wait for jobs.
    private let waits: Bool
    private var finished: Set<Int> = []
    /// Whether there was no job left after the last one was added.
    private var isOver = false

    init(_ lab: LabCluster, _ ledger: Ledger, _ number: Int, isStream: Bool) {
      name = "w\(number)"
      waits = number > 1
      self.isStream = isStream
      super.init(lab, ledger)
    }

    func run() {
      // Otherwise the last job may have been added since.
      let wasStopping = isStopping
      ask(
        isStream
          ? "XREADGROUP GROUP g \(name) COUNT 1\(waits ? " BLOCK 200" : "") STREAMS {q}jobs >"
          : waits
            ? "BLMOVE {q}jobs {q}\(name) LEFT RIGHT 0.2" : "LMOVE {q}jobs {q}\(name) LEFT RIGHT"
      ) { [unowned self] reply in
        guard let reply else { return recover() }
        let jobs = jobs(in: reply)
        if jobs.isEmpty, wasStopping {
          isOver = true
          return recover()
        }
        if jobs.isEmpty { return pause { [unowned self] in run() } }
        finish(jobs[...])
      }
    }

    /// Does what it may have taken without an answer.
    private func recover() {
      ask(
        isStream
          ? "XREADGROUP GROUP g \(name) STREAMS {q}jobs 0" : "LRANGE {q}\(name) 0 -1"
      ) { [unowned self] reply in
        guard let reply else { return recover() }
        let jobs = jobs(in: reply)
        if jobs.isEmpty { return isOver ? end() : run() }
        finish(jobs[...])
      }
    }

    private func finish(_ jobs: ArraySlice<(text: String, id: String)>) {
      guard let job = jobs.first else { return isOver ? recover() : run() }
      let number = Int(job.text.prefix { $0 != ":" }) ?? 0
      if finished.insert(number).inserted { ledger.done[number, default: 0] += 1 }
      ask(isStream ? "XACK {q}jobs g \(job.id)" : "LREM {q}\(name) 0 \(job.text)") {
        [unowned self] reply in
        finish(reply == nil ? jobs : jobs.dropFirst())
      }
    }

    private func jobs(in reply: RESPReply) -> [(text: String, id: String)] {
      func text(_ reply: RESPReply?) -> String {
        if case .bulk(let bytes)? = reply { String(decoding: bytes, as: UTF8.self) } else { "" }
      }
      guard isStream else {
        if case .array(let elements) = reply { return elements.map { (text($0), "") } }
        return reply == .null || reply == .nullArray ? [] : [(text(reply), "")]
      }
      guard case .array(let streams) = reply, case .array(let parts)? = streams.first,
        case .array(let entries)? = parts.last
      else { return [] }
      return entries.compactMap { entry in
        guard case .array(let parts) = entry, case .array(let fields)? = parts.last else {
          return nil
        }
        return (text(fields.last), text(parts.first))
      }
    }
  }

  /// - Returns: what went wrong; `nil`: nothing.
  private static func run(isStream: Bool, seed: UInt64, bugs: PlantedBugs = []) throws -> String? {
    let lab = try LabCluster.with(groups: groups, seed: seed) { settings in
      settings.redis = .redirect
      settings.bugs = bugs
      // So that restarted replicas begin with a snapshot.
      settings.maxLogBytes = 20_000
    }
    _ = try lab.settledConfiguration()
    if isStream {
      _ = try lab.makeRedisClient().ask("XGROUP CREATE {q}jobs g 0 MKSTREAM", repeats: false)
    }
    let ledger = Ledger()
    let producer = Producer(lab, ledger, isStream: isStream)
    producer.run()
    try lab.run(milliseconds: 2_000)
    let workers = (1...3).map { Worker(lab, ledger, $0, isStream: isStream) }
    for worker in workers { worker.run() }
    let shard = lab.settings.layout.shard(of: Array("{q}jobs".utf8))
    for round in 0..<5 {
      try lab.run(milliseconds: 700)
      let owner = try lab.query().owner(of: shard)
      let leader = lab.servers(of: owner)[try lab.leader(of: owner)]
      lab.stop(leader)
      if round % 2 == 0 { try lab.move(shard, to: owner == groups[0] ? groups[1] : groups[0]) }
      try lab.run(milliseconds: 700)
      lab.start(leader)
      if ledger.problem != nil { return ledger.problem }
    }
    producer.isStopping = true
    try lab.require("the last job") { !producer.isBusy }
    for worker in workers { worker.isStopping = true }
    try lab.require("the last answers") { !workers.contains(where: \.isBusy) }
    #expect(bugs != [] || ledger.added.count > 100)
    return ledger.fault
  }

  /// How many seeds to try; more for a longer search.
  private static let seeds =
    getenv("SHARDKV_JOB_SEEDS").flatMap { UInt64(String(cString: $0)) } ?? 2

  @Test(arguments: [false, true])
  func noJobIsLostOrDoneTwice(isStream: Bool) throws {
    for seed in 1...Self.seeds {
      let fault = try Self.run(isStream: isStream, seed: seed)
      #expect(fault == nil, "seed \(seed)")
    }
  }

  @Test(arguments: [
    (PlantedBug.runsLeftBehind, false), (.groupsLeftBehind, true), (.snapshotWithoutRuns, true),
    (.copyMissesRuns, false), (.copyKeepsRuns, false),
  ])
  func plantedBugsAreFound(bug: PlantedBug, isStream: Bool) {
    let isFound = (UInt64(1)...6).contains { seed in
      do {
        return try Self.run(isStream: isStream, seed: seed, bugs: [bug]) != nil
      } catch {
        // What does not come to its end has failed, too.
        return true
      }
    }
    #expect(isFound)
  }
}
