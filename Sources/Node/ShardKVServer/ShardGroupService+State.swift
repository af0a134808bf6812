import Basics
import Fronts
import Raft
import ShardKV
import ShardMap
import StoreRequests
import Wire

/// The state for snapshots, comparisons and the status, and the measurements of a leader.
extension ShardGroupService {
  /// The controllers log the changes that matter here.
  package mutating func takeChange() -> String? { nil }

  package mutating func beginLeading(now: UInt64, seed: UInt64) {
    traffic = ShardTraffic(layout: identity.layout, measures: measures, now: now, seed: seed)
    orders.transactions.coordinator.random = SeededGenerator(seed: ~seed)
    restartTransactions()
  }

  /// The rate limit for copies of arriving shards, in bytes per second; 0: no limit.
  var moveRate: UInt64 {
    let told = copies.newest?.goal.moveRate ?? 0
    return told > 0 ? told : settings.moveRate
  }

  package mutating func endLeading() {
    measures = traffic?.measures ?? measures
    traffic = nil
    aftermath.lostShards = [:]
    restartTransactions()
  }

  package mutating func count(_ body: Request.Body, answer: Reply.Body?) {
    switch (body, answer) {
    case (.get(let key), .value(let value, _, _)?):
      traffic?.countRead(key, bytes: value.count)
      if machine.recordsUse { orders.uses.add(machine.noteUse(of: [key])) }
    case (_, .some): break
    case (.write(_, let key, .put(let value)), nil), (.write(_, let key, .append(let value)), nil),
      (.write(_, let key, .compareAndSet(_, let value)), nil):
      traffic?.countWrite(key, bytes: value.count)
    case (.write(_, let key, .delete), nil): traffic?.countWrite(key, bytes: 0)
    case (.redis(_, let bytes), nil):
      if let request = decode(bytes) { traffic?.countWrites(request) }
    default: break
    }
  }

  package var awaitedShards: Int { machine.awaitedCount }

  package mutating func awaits(_ body: Request.Body) -> Bool {
    if case .redis(_, let bytes) = body, TransactionMessage.begins(bytes) { return false }
    if writesLockedKey(body) { return true }
    return switch body {
    case .get(let key), .getAnywhere(let key), .write(_, let key, _):
      machine.awaitsData(identity.layout.shard(of: key))
    case .openSession(let shard?), .redis(let shard, _): machine.awaitsData(shard)
    default: false
    }
  }

  package var isCopyingShards: Bool { !machine.copies.isEmpty }

  package var nextExpiry: UInt64? { machine.nextDeadline < .max ? machine.nextDeadline : nil }

  package mutating func takeDiscarded() -> [any Sendable] {
    guard machine.hasDiscarded || reading.held.hasDiscarded else { return [] }
    return machine.takeDiscarded() + reading.held.takeDiscarded()
  }

  package mutating func memoryChanged(isShort: Bool) {
    reading.held.memoryChanged(isShort: isShort)
  }

  package func capture() -> ShardGroupMachine.Capture { machine.capture(level) }

  package func makeRestorer() -> ShardGroupMachine.Restorer {
    ShardGroupMachine.Restorer(
      group: identity.group, identity: identity.groupIdentity, layout: identity.layout,
      limits: settings.machineLimits, bugs: settings.bugs)
  }

  package func pieces() -> ShardGroupMachine.Pieces { machine.pieces() }

  package mutating func flipBit(_ bit: Int, ofValueOf key: [UInt8]) -> Bool {
    machine.flipBit(bit, ofValueOf: key)
  }

  package static var piecesFormat: Int { ShardGroupMachine.piecesFormat }

  package static func name(ofPart part: Int) -> String {
    part == 0 ? "its configuration, its scripts or its locks" : "shard \(part - 1)"
  }

  package var clock: UInt64 { machine.clock }

  package func stateHash() -> UInt64 { machine.stateHash() }

  package var configuration: Configuration { machine.configuration }
  package var configurationNumber: ConfigNumber { machine.configuration.number }

  package func complete(_ status: inout NodeStatus) {
    if let problem = controllers.problem {
      status.notices.append(NodeStatus.Notice("controllers", problem))
    }
    if aftermath.cause == .copies {
      status.notices.append(
        NodeStatus.Notice(
          "copies",
          "This group continues from copies of its folders. It serves clients when the controllers "
            + "and the other groups have told it which shards it has given away since then."))
    }
    if status.controllers.configuration != nil {
      status.controllers.configuration = newestConfiguration
    }
    let scriptSeconds = Int(orders.scripts.seconds(now.monotonic))
    if scriptSeconds > 0 {
      status.notices.append(
        NodeStatus.Notice(
          "scripts",
          "A script has run for \(scriptSeconds) s, and writes wait for it. SCRIPT KILL ends it."))
    }
    if let mixedKeysNotice {
      status.notices.append(NodeStatus.Notice("keys", mixedKeysNotice))
    }
    if let lockNotice { status.notices.append(NodeStatus.Notice("locks", lockNotice)) }
    status.copies = copies.reports(machine)
    if let traffic { (status.loads, status.hotKeys) = (traffic.loads, traffic.hotKeys) }
  }

  package func shardReports() -> [ShardSummary] { machine.report() }

  package var snapshotBytes: UInt64? { UInt64(machine.snapshotBytes) }
}
