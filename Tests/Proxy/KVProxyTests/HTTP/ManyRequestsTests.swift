import KVBalancing
import KVHTTPProxy
import KVProxy
import Testing

/// 10,000 requests of 100 clients over backends of weight 5, 1 and 1, of which one is slow, one is
/// killed and comes back, and one is drained: nobody may notice.
///
/// The smooth weighted round robin owes each backend its weight w in each choice, and who is chosen
/// pays the sum W of all weights. So after n choices somebody was chosen n·w/W times, but for
/// the change of what it is owed, divided by W. That stays between -W and W, so each worker is less
/// than two choices off.
struct ManyRequestsTests {
  private let world = World(seed: 1)
  private let heavy: SimulatedBackend
  private let light: SimulatedBackend
  private let other: SimulatedBackend
  private static let workers = 2

  init() {
    heavy = world.addBackend("10.0.0.1:80")
    light = world.addBackend("10.0.0.2:80")
    other = world.addBackend("10.0.0.3:80")
    let pool = PoolSettings(
      name: "web",
      backends: [
        Backend(heavy.address, weight: 5), Backend(light.address),
        Backend(other.address),
      ])
    world.start(HTTPProxySettings(pools: [pool]), workers: Self.workers)
    for _ in 0..<100 { world.addClient() }
  }

  /// Each client asks so many requests; gives how many each backend answered.
  private func ask(_ count: Int) -> [Int] {
    let first = world.ledger.count
    for client in world.clients { client.ask((0..<count).map { _ in world.ledger.add() }) }
    world.runUntilAnswered()
    let answerers = world.ledger.answerers(from: first)
    #expect(answerers.count == 100 * count, "every request is answered by a backend")
    return world.backends.map { backend in answerers.count { $0 == backend.address.text } }
  }

  private func expect(_ shares: [Int], weights: [Int], _ phase: Comment) {
    let (total, weight) = (shares.reduce(0, +), weights.reduce(0, +))
    for (share, part) in zip(shares, weights) {
      if part == 0 {
        #expect(share == 0, phase)
      } else {
        #expect(abs(share * weight - total * part) < 2 * weight * Self.workers, phase)
      }
    }
  }

  @Test func nobodyNotices() {
    expect(ask(20), weights: [5, 1, 1], "all are well")
    light.takes = 50_000_000...100_000_000
    expect(ask(14), weights: [5, 1, 1], "one is slow")
    world.time.after(2_000_000...2_000_000) { other.die() }
    _ = ask(14)
    // Each of the others gets half of its share.
    expect(ask(14), weights: [11, 3, 0], "one is dead")
    world.supervisor.pass([.enabled(light.address, false)], from: nil)
    world.run(seconds: 1)
    expect(ask(14), weights: [1, 0, 0], "and one is drained")
    world.supervisor.pass([.enabled(light.address, true)], from: nil)
    other.entrance = .accepts
    // Two checks find it well; then it gets one request until that has succeeded.
    world.run(seconds: 30)
    _ = ask(4)
    expect(ask(20), weights: [5, 1, 1], "all are back")
    world.end()
    #expect(world.ledger.count == 10_000)
    #expect(world.ledger.problems == [])
  }
}
