import KVBasics
import KVFuzzing
import KVNode
import KVRDB
import KVRaftMessages
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests
import ShardCtrler
import ShardKV

/// Gives damaged bytes to the code that reads log entries, snapshot sections, chunks of shards,
/// requests of other nodes, and values in the form of Redis. Accepted data must stay the same when
/// it is written and read again, an accepted state must remain usable for clients, and the
/// allocated memory must be limited by the size of the input.
struct StateFuzzer: InputPlayer {
  static var program: StaticString { "file-fuzz" }
  static var summary: String { "gives damaged bytes to the code that reads the state of machines" }

  enum Kind: String, CaseIterable {
    case membership
    case groupEntry = "entry of a group"
    case controllerEntry = "entry of the controllers"
    case chunk = "chunk of a shard"
    case groupSections = "snapshot of a group"
    case controllerSections = "snapshot of the controllers"
    case work = "work for another node"
    case result = "result of another node"
    case value = "value of Redis"
    case commands = "commands of clients"
  }

  let seed: UInt64
  private let samples = StateSamples()
  private var taken = [Int](repeating: 0, count: Kind.allCases.count)
  private var refused = [Int](repeating: 0, count: Kind.allCases.count)
  private var worstBytes = 0

  init(seed: UInt64) { self.seed = seed }

  /// Makes the parts of one input, in their order.
  private func input(_ number: Int) -> (kind: Kind, place: Int, parts: [[UInt8]], isIntact: Bool) {
    var random = Self.generator(seed: seed, number: number)
    let place = random.next(in: 0..<Kind.allCases.count)
    let kind = Kind.allCases[place]
    var parts =
      switch kind {
      case .membership: [random.element(of: StateSamples.memberships)]
      case .groupEntry: [random.element(of: samples.groupEntries)]
      case .controllerEntry: [random.element(of: samples.controllerEntries)]
      case .chunk: [samples.chunk]
      case .groupSections: random.element(of: samples.groupSections)
      case .controllerSections: random.element(of: samples.controllerSections)
      case .work: [random.element(of: StateSamples.works)]
      case .result: [random.element(of: StateSamples.results)]
      case .value: [random.element(of: ValueSamples.payloads)]
      case .commands: [RandomCommands.entry(&random)]
      }
    // What clients send is not damaged, but it may be anything.
    if kind == .commands { return (kind, place, parts, false) }
    if random.chance(0.02) { return (kind, place, parts, true) }
    for _ in 0..<random.next(in: 1...3) {
      guard !parts.isEmpty else { break }
      if parts.count > 1, random.chance(0.1) {
        Self.rearrange(&parts, &random)
      } else {
        let part = random.next(in: 0..<parts.count)
        let other = random.element(of: parts)
        Damage.change(&parts[part], with: other, &random)
      }
    }
    return (kind, place, parts, false)
  }

  private static func rearrange(_ parts: inout [[UInt8]], _ random: inout SeededGenerator) {
    let place = random.next(in: 0..<parts.count)
    switch random.next(in: 0..<3) {
    case 0: parts.remove(at: place)
    case 1: parts.insert(parts[place], at: random.next(in: 0..<parts.count))
    default: parts.swapAt(place, random.next(in: 0..<parts.count))
    }
  }

  mutating func play(_ number: Int) throws(Finding) {
    let (kind, place, parts, isIntact) = input(number)
    let before = MemoryGauge.shared?.allocatedBytes ?? 0
    let held = try read(kind, parts)
    if let gauge = MemoryGauge.shared {
      let allocated = gauge.allocatedBytes - before
      worstBytes = max(worstBytes, allocated)
      let count = parts.reduce(0) { $0 + $1.count }
      guard allocated <= Self.allocatedBytesMax + Self.allocatedShareMax * count else {
        throw Finding(
          description: "\(allocated) bytes are allocated for an input of \(count) bytes")
      }
    }
    if held == nil { refused[place] += 1 } else { taken[place] += 1 }
    guard held != nil || !isIntact else {
      throw Finding(description: "an undamaged \(kind.rawValue) is refused")
    }
  }

  /// Enough for the tables of a machine with the largest layout, twice, because the check compares
  /// two states.
  private static let allocatedBytesMax = 512 << 10
  private static let allocatedShareMax = 64

  /// Reads an input. Returns `nil` if it was refused.
  private func read(_ kind: Kind, _ parts: [[UInt8]]) throws(Finding) -> Any? {
    let bytes = parts.first ?? []
    switch kind {
    case .membership: return try membership(bytes)
    case .groupEntry: return try groupEntry(bytes)
    case .controllerEntry: return try controllerEntry(bytes)
    case .chunk: return try chunk(bytes)
    case .groupSections: return try groupSections(parts)
    case .controllerSections: return try controllerSections(parts)
    case .work:
      guard let work = try? PeerRequest(encoded: bytes) else { return nil }
      let again = work.encoded()
      try same(again, (try? PeerRequest(encoded: again))?.encoded())
      return work
    case .result:
      guard let result = try? StoreResult(encoded: bytes) else { return nil }
      let again = result.encoded()
      try same(again, (try? StoreResult(encoded: again))?.encoded())
      return result
    case .value: return try value(bytes)
    case .commands:
      var machine = samples.alone
      let output = machine.apply(index: 1_000_000, stamp: machine.clock, payload: bytes)
      try goOn(machine)
      guard case .commands(let outcomes) = output else { return nil }
      let replies = outcomes.compactMap { if case .reply(let reply) = $0 { reply } else { nil } }
      return replies.contains { !$0.isError } ? replies : nil
    }
  }

  private func same<Value: Equatable>(_ one: Value, _ other: Value?) throws(Finding) {
    guard one == other else {
      throw Finding(description: "accepted data is different after it was written and read again")
    }
  }

  private func membership(_ bytes: [UInt8]) throws(Finding) -> Any? {
    guard let membership = try? Membership(encoded: bytes) else { return nil }
    try same(membership, try? Membership(encoded: membership.encoded()))
    for replica in membership.everyone { _ = membership.incarnation(of: replica) }
    return membership
  }

  private func groupEntry(_ bytes: [UInt8]) throws(Finding) -> Any? {
    guard let command = try? ShardCommand.decode(bytes, level: .newest) else { return nil }
    try same(command, try? ShardCommand.decode(ShardCommand.encode(command), level: .newest))
    switch command {
    // The effects of commands on values do not depend on how the commands are read.
    case .commands, .multiExec: return command
    default: break
    }
    if case .restore = command {
      var machine = samples.alone
      _ = machine.apply(index: 1_000_000, stamp: machine.clock, payload: bytes)
      try use(machine)
      return machine
    }
    var machine = samples.groups[bytes.count % 2]
    _ = machine.apply(index: 1_000_000, stamp: 5_000, payload: bytes)
    try goOn(machine)
    return machine
  }

  /// Lets clients read and change all keys.
  private func use(_ machine: ShardGroupMachine) throws(Finding) {
    var machine = machine
    _ = machine.apply(index: 2_000_000, stamp: machine.clock, payload: ValueSamples.useEntry)
    try goOn(machine)
  }

  /// Reads a value with its type, and stores it as RESTORE does.
  private func value(_ bytes: [UInt8]) throws(Finding) -> Any? {
    var input = RDBInput(bytes, expandedBytesMax: 1 << 20)
    let value: RDBValue
    do {
      value = try input.value(try input.byte())
    } catch {
      return error.isForeign ? error : nil
    }
    let payload = RDBPayload.bytes(value)
    var expected: RDBValue = value
    if case .hash(let fields) = value {
      // Redis could not read a later deadline.
      expected = .hash(
        fields.map { .init($0.name, $0.value, deadline: min($0.deadline, 1 << 48 - 1)) })
    }
    try same(expected, try? RDBPayload.value(payload))
    var machine = samples.alone
    let key = Array(ValueSamples.values[0].key.utf8)
    let command = KeyedCommand([Array("RESTORE".utf8), key, [48], payload, Array("REPLACE".utf8)])
    let entry = ShardCommand.encode(.commands(KeyedCommands([command].compactMap(\.self))))
    _ = machine.apply(index: 1_000_000, stamp: machine.clock, payload: entry)
    try use(machine)
    return value
  }

  private func chunk(_ bytes: [UInt8]) throws(Finding) -> Any? {
    var machine = samples.groups[1]
    let before = machine.stateHash()
    _ = machine.apply(index: 1_000_000, stamp: machine.clock, payload: bytes)
    if machine.stateHash() == before { return nil }
    try use(machine)
    return machine
  }

  private func controllerEntry(_ bytes: [UInt8]) throws(Finding) -> Any? {
    guard let command = try? ControllerMachine.decode(bytes) else { return nil }
    try same(command, try? ControllerMachine.decode(ControllerMachine.encode(command)))
    var machine = samples.controller
    _ = machine.apply(stamp: 5_000, payload: bytes)
    try goOn(machine)
    return machine
  }

  private func groupSections(_ sections: [[UInt8]]) throws(Finding) -> Any? {
    guard var machine = Self.restored(sections, like: samples.groups[0]) else { return nil }
    try goOn(machine)
    _ = (machine.report(), machine.duties())
    machine.advanceClock(to: 1 << 50)
    try use(machine)
    return machine
  }

  private func controllerSections(_ sections: [[UInt8]]) throws(Finding) -> Any? {
    guard let machine = Self.restored(sections) else { return nil }
    try goOn(machine)
    let newest = machine.current.number.rawValue
    for number in [0, newest / 2, newest] { _ = machine.configuration(ConfigNumber(number)) }
    return machine
  }

  /// Checks that a state can be restored from its own snapshot.
  private func goOn(_ machine: ShardGroupMachine) throws(Finding) {
    var machine: ShardGroupMachine = machine
    if !machine.namespaces.isEmpty {
      let entry: [UInt8] = EtcdFuzzer.entry(seed: UInt64(machine.snapshotBytes))
      _ = machine.apply(index: 3_000_000, stamp: machine.clock, payload: entry)
    }
    let again = Self.restored(StateSamples.sections(machine), like: machine)
    try same(machine.stateHash(), again?.stateHash())
  }

  private func goOn(_ machine: ControllerMachine) throws(Finding) {
    let again = Self.restored(StateSamples.sections(machine))
    try same(machine.stateHash(), again?.stateHash())
  }

  private static func restored(
    _ sections: [[UInt8]], like machine: ShardGroupMachine
  ) -> ShardGroupMachine? {
    var restorer = ShardGroupMachine.Restorer(
      group: machine.group, identity: machine.identity, layout: machine.layout,
      limits: StateSamples.limits)
    for section in sections {
      guard (try? restorer.consume(section)) != nil else { return nil }
    }
    return try? restorer.finish()
  }

  private static func restored(_ sections: [[UInt8]]) -> ControllerMachine? {
    var restorer = ControllerMachine.Restorer(layout: StateSamples.layout)
    for section in sections {
      guard (try? restorer.consume(section)) != nil else { return nil }
    }
    return try? restorer.finish()
  }

  var ends: [(name: String, count: Int)] {
    Kind.allCases.enumerated().flatMap { place, kind in
      [("\(kind.rawValue): taken", taken[place]), ("\(kind.rawValue): refused", refused[place])]
    }
  }

  var remarks: [String] {
    MemoryGauge.shared == nil ? [] : ["at most \(worstBytes) bytes allocated for a state"]
  }

  func text(of number: Int) -> String {
    let (kind, _, parts, isIntact) = input(number)
    let lines = parts.map { part in
      "  " + part.prefix(200).map { String($0, radix: 16) }.joined(separator: " ")
        + (part.count > 200 ? " … (\(part.count) bytes)" : "")
    }
    return (["\(isIntact ? "an undamaged" : "a damaged") \(kind.rawValue):"] + lines)
      .joined(separator: "\n")
  }
}
