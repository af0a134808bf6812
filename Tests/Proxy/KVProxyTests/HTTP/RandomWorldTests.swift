import Foundation
import KVBalancing
import KVHTTPProxy
import KVProxy
import Testing

/// Clients and backends of all kinds around some workers, another world for each seed, and what has
/// to hold in all of them: see ``Ledger`` and ``World/end()``. `PROXY_WORLD_SEEDS` says how many,
/// and `PROXY_WORLD_SEED` shows a single one.
struct RandomWorldTests {
  @Test func everyRequestEndsAsItMust() {
    func number(_ name: String) -> UInt64? {
      ProcessInfo.processInfo.environment[name].flatMap(UInt64.init)
    }
    let single = number("PROXY_WORLD_SEED")
    for seed in single.map({ $0...$0 }) ?? 1...max(number("PROXY_WORLD_SEEDS") ?? 25, 1) {
      let world = World.random(seed: seed)
      world.isShown = single != nil
      world.runUntilAnswered()
      world.end()
      #expect(world.ledger.problems == [], "seed \(seed)")
    }
  }

  @Test func aSeedRepeatsItsWorld() {
    let runs = [3, 3, 4].map { (seed: UInt64) in
      let world = World.random(seed: seed)
      world.runUntilAnswered()
      return world.time.now
    }
    #expect(runs[0] == runs[1])
    #expect(runs[0] != runs[2])
  }
}

extension World {
  /// One to three backends; the first is well in most worlds. The others do anything, and die and
  /// come back.
  static func random(seed: UInt64) -> World {
    let world = World(seed: seed)
    let time = world.time
    world.ledger.hasRefuge = time.random.chance(0.8)
    let largeAnswers = time.random.chance(0.2) ? 0.8 : 0.01
    for number in 1...time.random.next(in: 1...3) {
      let backend = world.addBackend("10.0.0.\(number):80")
      backend.repetitions = {
        time.random.chance(largeAnswers) ? 50_000 : time.random.next(in: 0...3)
      }
      if number == 1, world.ledger.hasRefuge {
        backend.conduct = {
          let usual = Conduct.answers
          return time.random.chance(0.8)
            ? usual : [usual, .answersAndLeaves, .answersEarly][time.random.next(in: 0...2)]
        }
      } else {
        let mischief = Double(time.random.next(in: 0...5)) / 10
        backend.conduct = {
          guard time.random.chance(mischief) else { return .answers }
          return Conduct.allCases[time.random.next(in: Conduct.allCases.indices)]
        }
        if time.random.chance(0.5) { world.dieNowAndThen(backend) }
      }
    }
    world.start(
      world.randomSettings(), workers: time.random.next(in: 1...3), seed: time.random.next())
    if time.random.chance(0.3) { world.changeNowAndThen() }
    if time.random.chance(0.2) { world.turnPause = 1_000...500_000 }
    // As in an upgrade: clients of that worker go on at others.
    if world.workers.count > 1, time.random.chance(0.3) {
      time.after(0...300_000_000) { world.workers[0].drain() }
    }
    for _ in 0..<time.random.next(in: 1...8) {
      let client = world.addClient(world.randomHabits())
      client.ask((0..<time.random.next(in: 1...20)).map { _ in world.randomRequest() })
    }
    return world
  }

  private func randomSettings() -> HTTPProxySettings {
    let balances: [Balance] = [
      .roundRobin, .weighted, .leastConnections, .random, .responseTime, .hash(.target),
      .consistentHash(.address),
    ]
    var pool = PoolSettings(name: "web", backends: [])
    pool.balance = balances[time.random.next(in: balances.indices)]
    for backend in backends {
      var settings = Backend(
        backend.address, weight: UInt16(time.random.next(in: 1...5)))
      settings.limits.maxFails = time.random.next(in: 0...3)
      settings.limits.failTimeout = UInt64(time.random.next(in: 1_000_000...1_000_000_000))
      settings.limits.isBackup = time.random.chance(0.1)
      if time.random.chance(0.2) {
        settings.limits.maxConnections = time.random.next(in: 1...4)
      }
      pool.backends.append(settings)
    }
    pool.check?.interval = Timeline.second
    pool.check?.timeout = Timeline.second / 2
    if time.random.chance(0.5) { pool.check = nil }
    var settings = HTTPProxySettings(pools: [pool])
    settings.timeouts.connect = 300_000_000
    settings.timeouts.firstByte = 500_000_000
    settings.timeouts.answer = 500_000_000
    settings.timeouts.keptBackend = UInt64(time.random.next(in: 1_000_000...5_000_000_000))
    settings.timeouts.queue = 1_000 * Timeline.second
    settings.limits.backendReuse.requestsMax = time.random.next(in: 0...4)
    settings.limits.clientReuse.requestsMax = time.random.chance(0.2) ? 3 : 0
    settings.recordsRequests = true
    return settings
  }

  private func randomHabits() -> ClientHabits {
    var habits = ClientHabits()
    if time.random.chance(0.3) { habits.atOnce = time.random.next(in: 2...5) }
    if time.random.chance(0.3) { habits.pause = 0...50_000_000 }
    if time.random.chance(0.3) { habits.sendingPause = time.random.next(in: 1...10_000_000) }
    // Who asks much and reads little has answers waiting when the next backend is asked.
    if time.random.chance(habits.atOnce > 1 ? 0.5 : 0.2) {
      habits.readingPause =
        time.random.next(in: 1...(time.random.chance(0.5) ? 400 : 10)) * 1_000_000
    }
    if time.random.chance(0.3) { habits.leaving = 0.2 }
    habits.isOld = time.random.chance(0.1)
    if habits.isOld { habits.atOnce = 1 }
    habits.finishes = time.random.chance(0.2)
    return habits
  }

  private func randomRequest() -> SimulatedRequest {
    let methods = ["GET", "GET", "GET", "HEAD", "DELETE", "PUT", "POST", "POST", "PATCH"]
    let method = methods[time.random.next(in: methods.indices)]
    let isLarge = time.random.chance(0.1)
    let hasBody = ["PUT", "POST", "PATCH"].contains(method)
    return ledger.add(
      method, repetitions: hasBody ? time.random.next(in: 0...(isLarge ? 9_000 : 5)) : 0)
  }

  private func dieNowAndThen(_ backend: SimulatedBackend) {
    time.after(1_000_000...300_000_000) { [self] in
      backend.die()
      if time.random.chance(0.3) { backend.entrance = .ignores }
      time.after(1_000_000...300_000_000) { [self] in
        backend.entrance = .accepts
        if isBusy { dieNowAndThen(backend) }
      }
    }
  }

  /// Other weights and another policy, and backends but the first that leave and come back.
  private func changeNowAndThen() {
    time.after(1_000_000...200_000_000) { [self] in
      var settings = randomSettings()
      settings.pools[0].backends.removeAll {
        $0.address != backends[0].address && time.random.chance(0.3)
      }
      supervisor.tell(settings)
      if isBusy { changeNowAndThen() }
    }
  }
}
