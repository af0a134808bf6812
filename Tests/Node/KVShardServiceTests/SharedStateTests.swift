import KVBasics
import KVShardMap
import Testing

@testable import KVNodeFixtures
@testable import KVShardCommands
@testable import ShardKV

/// The versions of functions, scripts and settings in a group's state, and how they are merged.
struct SharedStateTests {
  private func load(_ texts: [[UInt8]], into group: inout Group, rules: FeatureLevel = .newest) {
    let writes = ScriptWrites(time: group.now.wall, used: [], commands: [], texts: texts)
    group.apply(ShardCommand.encode(.scripted(writes), rules: rules))
  }

  private func library(_ name: String, _ code: String = "code") -> [UInt8] {
    FunctionLibrary(name: bytes(name), code: bytes(code), functions: []).stored
  }

  @discardableResult
  private func change(_ change: SharedChange, in group: inout Group, serving: Range<Int> = 0..<0)
    -> Output
  {
    group.apply(ShardCommand.encode(.share(change, serving: serving)))
  }

  /// Passes the state on as for a shard, one text at a time.
  private func handOver(from source: Group, to group: inout Group) throws {
    for _ in 0..<20 {
      let cursor = group.machine.sharedSummary(withScripts: true).cursor
      let summary = try #require(SharedSummary(cursor: cursor))
      let update = try #require(
        source.machine.sharedUpdate(for: summary, left: ConfigNumber(1), bytesMax: 1))
      change(.merge(update, expectsRepeats: true), in: &group)
      try #require(group.machine.news(in: update) == nil, "the shard would wait for ever")
      if !update.hasMore { return }
    }
    Issue.record("the updates do not end")
  }

  @Test(arguments: UInt64(1)...10)
  func groupsEndWithTheLastChangeOfEachItem(seed: UInt64) throws {
    var random = SeededGenerator(seed: seed)
    var groups = [try Group(), try Group(), try Group()]
    var expected: [String: [UInt8]] = [:]
    for step in 0..<60 {
      for place in groups.indices { groups[place].now.wall += 1 }
      let (place, name) = (random.next(in: 0..<3), "l\(random.next(in: 0..<4))")
      switch random.next(in: 0..<12) {
      case 0:
        change(.deleteLibrary(nil), in: &groups[place])
        expected = [:]
      case 1...2:
        let output = change(.deleteLibrary(bytes(name.uppercased())), in: &groups[place])
        if output == .answered(.ok) { expected[name] = nil }
      case 3...6:
        load([library(name, "\(step)")], into: &groups[place])
        expected[name] = library(name, "\(step)")
      default: try handOver(from: groups[random.next(in: 0..<3)], to: &groups[place])
      }
    }
    for step in 0..<4 { try handOver(from: groups[step % 3], to: &groups[(step + 1) % 3]) }
    for group in groups { #expect(Set(group.machine.allScripts) == Set(expected.values)) }
  }

  @Test func laterOfTwoLibrariesWithTheSameFunctionWins() throws {
    let function = FunctionLibrary.Function(name: bytes("f"), description: nil, flags: [])
    let texts = ["a", "b"].map {
      FunctionLibrary(name: bytes($0), code: [], functions: [function]).stored
    }
    var (early, late) = (try Group(), try Group())
    late.now.wall += 1
    load([texts[0]], into: &early)
    load([texts[1]], into: &late)
    try handOver(from: early, to: &late)
    try handOver(from: late, to: &early)
    #expect(early.machine.allScripts == [texts[1]] && late.machine.allScripts == [texts[1]])
  }

  @Test func snapshotKeepsVersions() throws {
    var (source, group) = (try Group(), try Group())
    for flush in [SharedChange.flushScripts, .deleteLibrary(nil)] { change(flush, in: &source) }
    load([library("a"), library("b"), bytes("script")], into: &source)
    for other in [SharedChange.deleteLibrary(bytes("b")), .notify("KEA")] {
      change(other, in: &source)
    }
    try handOver(from: source, to: &group)
    let machine = group.machine
    var capture = machine.capture(.newest)
    var restorer = ShardGroupMachine.Restorer(
      group: machine.group, identity: machine.identity, layout: machine.layout)
    while let section = capture.nextSection() { try restorer.consume(section) }
    let restored = try restorer.finish()
    #expect(restored.shared == machine.shared)
    #expect(restored.scripts.items.map(\.time) == source.machine.scripts.items.map(\.time))
  }

  @Test func entriesOfLevelSixLeaveNoVersions() throws {
    var group = try Group()
    load([library("a"), bytes("script")], into: &group, rules: .six)
    let commands: [ShardCommand] = [
      .deleteLibrary(bytes("a")), .deleteLibrary(nil), .forgetScripts, .notify("K"),
    ]
    for command in commands { group.apply(ShardCommand.encode(command, rules: .six)) }
    #expect(group.machine.shared == SharedVersions())
  }

  @Test func changeNeedsAShardThatIsServed() throws {
    var group = try Group(groups: 2)
    #expect(change(.notify("K"), in: &group, serving: 1..<2) == .notServed)
    #expect(group.machine.notifications == nil)
  }

  @Test func shardBringsNewerEvictionPolicies() throws {
    var (old, new) = (try Group(), try Group())
    old.apply(ShardCommand.encode(.follow([0: .allKeysLRU], changedAt: 1)))
    new.apply(ShardCommand.encode(.follow([:], changedAt: 2)))
    try handOver(from: old, to: &new)
    try handOver(from: new, to: &old)
    #expect(old.machine.evictionPolicies.isEmpty && new.machine.evictionPolicies.isEmpty)
  }

  @Test func fullTablesDoNotBlockAShard() throws {
    var groups = [try Group(), try Group()]
    for (place, count) in [3, SharedVersions.tombstonesMax + 3].enumerated() {
      groups[place].now.wall += UInt64(place)
      for name in (0..<count).map({ "n\(place)_\($0)" }) {
        load([library(name), bytes(name)], into: &groups[place])
        change(.deleteLibrary(bytes(name)), in: &groups[place])
      }
    }
    let scripts = groups[1].machine.allScripts
    try handOver(from: groups[0], to: &groups[1])
    #expect(groups[1].machine.allScripts == scripts)
    #expect(groups[1].machine.shared.tombstones.count == SharedVersions.tombstonesMax)
  }
}
