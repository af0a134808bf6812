import KVBalancing
import KVBasics
import KVLinks
import KVPorts
import KVRESP

/// The known state of the cluster, and when to ask for it again.
struct RedisCluster: Sendable {
  private(set) var map = SlotMap()
  private(set) var commands = ProxyCommandTable.standard
  private var inquiry = Inquiry()
  private var random: SeededGenerator
  /// The least time between two inquiries.
  static let pause: UInt64 = 100 * nanosecondsPerMillisecond
  private var nextAt: UInt64 = 0
  private var begunAt: UInt64 = 0
  /// Whether something seems wrong, so that the node that is asked may itself have failed.
  private var isDoubted = false
  /// How many inquiries in a row have learned nothing.
  private var failures = 0
  /// Whether the known state must not be relied on.
  private var isForgotten = false
  /// Whether the next inquiry also asks for the commands.
  private var wantsCommands = true
  private var commandsAt: UInt64 = 0
  private var problemLine = RareLine()

  init(seed: UInt64) { random = SeededGenerator(seed: seed) }

  var deadline: UInt64 { inquiry.isUnderWay ? inquiry.deadline : nextAt }

  /// Something differs from the known state, or may differ: asks the nodes soon.
  /// - Parameter pause: the least time since the last inquiry, in nanoseconds.
  mutating func doubt(now: UInt64, pause: UInt64 = Self.pause) {
    nextAt = min(nextAt, max(now, begunAt.addingClamped(pause)))
    isDoubted = true
  }

  /// Forgets the state, because this may be another cluster now, and asks the nodes in the
  /// settings.
  mutating func forget(now: UInt64) {
    failures = max(failures, 1)
    isForgotten = true
    wantsCommands = true
    doubt(now: now)
  }

  /// A client sent an unknown command, which a module may have added since the last inquiry.
  mutating func missCommand(_ settings: RedisProxySettings, now: UInt64) {
    guard now >= commandsAt.addingClamped(settings.refreshInterval) else { return }
    wantsCommands = true
    doubt(now: now)
  }

  /// The place of a node that a redirection named.
  mutating func place(of address: BackendAddress) -> Int { map.place(of: address) }

  mutating func move(slot: Int, to place: Int, now: UInt64) {
    map.move(slot: slot, to: place)
    doubt(now: now)
  }

  mutating func receive(_ input: LinkInput, now: UInt64, _ links: inout [LinkEffect]) {
    inquiry.receive(input, now: now, &links)
  }

  /// Begins an inquiry when it is due, and applies the findings of the last one.
  /// - Returns: places of nodes that have left the cluster, if anything was learned.
  mutating func advance(
    _ settings: RedisProxySettings, now: UInt64, _ links: inout [LinkEffect],
    _ events: inout [LogEvent]
  ) -> [Int]? {
    if inquiry.isUnderWay { inquiry.expire(now: now, &links) }
    var gone: [Int]?
    if let findings = inquiry.takeFindings() {
      gone = take(findings, settings, now: now, &events)
    }
    if !inquiry.isUnderWay, now >= nextAt {
      begunAt = now
      nextAt = now.addingClamped(settings.refreshInterval)
      let nodes = choose(settings.nodes)
      // First find out which node has which keys, since clients wait for that.
      let withCommands = wantsCommands && map.isKnown
      inquiry.begin(nodes, withCommands: withCommands, settings, now: now, &links)
    }
    return gone
  }

  private mutating func take(
    _ findings: Inquiry.Findings, _ settings: RedisProxySettings, now: UInt64,
    _ events: inout [LogEvent]
  ) -> [Int]? {
    if let reply = findings.commands {
      wantsCommands = false
      commandsAt = now
      if let table = ProxyCommandTable(reply) {
        commands = table
      } else {
        let text = "a node does not list its commands; using those of Redis 7.0"
        events.append(LogEvent(.warning, text))
      }
    }
    guard !findings.views.isEmpty else {
      failures += 1
      nextAt = now.addingClamped(Self.pause)
      if let omitted = problemLine.admit(at: now) {
        let problems = findings.problems.joined(separator: "; ")
        events.append(
          LogEvent(
            .warning,
            "cannot find out which node has which keys: \(problems)\(omitted)"))
      }
      return nil
    }
    failures = 0
    isForgotten = false
    if wantsCommands { nextAt = min(nextAt, map.isKnown ? now.addingClamped(Self.pause) : now) }
    if !map.isKnown {
      events.append(LogEvent(.info, "the cluster has \(findings.views[0].nodes.count) nodes"))
    }
    let gone = map.adopt(findings.views)
    // The successor of a failed master is elected soon, and nothing else may report it.
    if !map.isWell { nextAt = min(nextAt, now.addingClamped(5 * Self.pause)) }
    return gone
  }

  /// Chooses two nodes at random, or three when something seems wrong; also those in the settings
  /// while no other has answered.
  private mutating func choose(_ given: [BackendAddress]) -> [BackendAddress] {
    let count = Inquiry.viewsWanted + (isDoubted ? 1 : 0)
    isDoubted = false
    if map.isAlone, failures == 0, let owner = map.owner(of: 0), let node = map.nodes[owner] {
      // The other servers in the settings, which also have all keys, are only used when this one
      // fails.
      return [node.address]
    }
    var candidates = isForgotten ? [] : map.living.compactMap { map.nodes[$0]?.address }
    if candidates.isEmpty || failures > 0 {
      candidates += given.filter { !candidates.contains($0) }
    }
    var chosen: [BackendAddress] = []
    while chosen.count < count, !candidates.isEmpty {
      chosen.append(candidates.remove(at: random.next(in: 0..<candidates.count)))
    }
    return chosen
  }
}
