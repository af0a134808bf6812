import KVBasics
import KVMachines
import KVShardMap

struct CommandRefusal: Error {
  let reason: String

  init(_ reason: String) { self.reason = reason }
}

/// The commands of operators.
extension Situation {
  /// A pause always has an end, so that a forgotten one does not leave the cluster without repairs.
  private static let pauseSecondsMax = 7 * 86_400

  /// Changes the table.
  /// - Returns: what the planner will do because of that, in sentences.
  mutating func carryOut(_ command: MachineCommand) throws(CommandRefusal) -> [String] {
    switch command {
    case .remove(let names): try remove(names.filter { !isRemoved($0) })
    case .keep(let names):
      for machine in try machines(named: names) {
        table.leaving.removeAll { $0 == machine.id }
        table.news.append("machine \(machine.name) stays")
      }
    case .pause(let seconds):
      guard seconds <= Self.pauseSecondsMax else {
        throw CommandRefusal("a pause can last for 7 days at most")
      }
      table.pausedUntil = seconds == 0 ? 0 : wall + UInt64(seconds) * 1_000
      table.news.append(
        seconds == 0 ? "changes are resumed" : "changes are paused for \(lasting(seconds: seconds))"
      )
      if seconds > 0 { return [] }
    case .manage: try manage()
    case .setGroups(let count): try setGroups(count)
    case .setReplicas(let count): try setReplicas(count)
    case .setReplicaMemory(let bytes): try setReplicaMemory(bytes)
    case .setReplaceAfter(let seconds):
      guard PlannerSettings.replaceAfterRange.contains(seconds) else {
        throw CommandRefusal("replace-after must be from 15 seconds to 30 days")
      }
      table.settings.replaceAfter = seconds
      table.news.append("replace-after is \(lasting(seconds: seconds))")
    case .setSpreadsLeaders(let isOn):
      table.settings.spreadsLeaders = isOn
      table.news.append("spread-leaders is \(isOn ? "on" : "off")")
    }
    guard table.isManaged else { return [] }
    let layout = layout
    return describe(layout.forecast().steps, from: layout)
  }

  private func requireManaged() throws(CommandRefusal) {
    guard table.isManaged else {
      throw CommandRefusal(
        "the controllers do not manage this cluster's replicas. When its machines run "
          + "'shardkv-server start --adopt', use 'shardkv-cli machines manage'")
    }
  }

  /// A machine that was replaced at its address is found only by its id.
  private func machines(named name: String) -> [Machine] {
    table.machines.filter { $0.id.isNamed(name, address: isSuperseded($0) ? nil : $0.address) }
  }

  /// A removal can be repeated after it has ended.
  private func isRemoved(_ name: String) -> Bool {
    machines(named: name).isEmpty
      && table.removed.contains { $0.id.isNamed(name, address: $0.address) }
  }

  private func machines(named names: [String]) throws(CommandRefusal) -> [Machine] {
    var found: [Machine] = []
    for name in names {
      let matches = machines(named: name)
      guard matches.count == 1 else {
        let known = (matches.isEmpty ? table.machines : matches).map { "\($0.name) (\($0.id))" }
        throw CommandRefusal(
          (matches.isEmpty ? "there is no machine '\(name)'" : "'\(name)' fits several machines")
            + (known.isEmpty ? "" : ": choose from \(known.sorted().joined(separator: ", "))"))
      }
      found += matches
    }
    return found
  }

  private mutating func remove(_ names: [String]) throws(CommandRefusal) {
    try requireManaged()
    for machine in try machines(named: names) where !table.leaving.contains(machine.id) {
      table.leaving.append(machine.id)
      table.news.append("machine \(machine.name) is to be removed")
    }
    if table.settings.scalesGroups {
      // Machines that are lost count, so that their loss alone makes no group leave.
      let staying = table.machines.filter { !table.leaving.contains($0.id) && !isSuperseded($0) }
      let most = max(1, table.settings.automaticGroups(staying.map(capacity)))
      if most < table.settings.groups { try lowerGroups(to: most) }
    }
    let end = layout.forecast().end
    for (index, place) in end.places.enumerated() where place.isLeaving {
      let name = table.machines[index].name
      if let group = place.unmanaged.first {
        throw CommandRefusal(
          "\(name) has a replica of \(group.inWords), which the controllers do not manage: see "
            + "'shardkv-cli machines'")
      }
      if let group = end.groups.first(where: { $0.members.contains { $0.place == index } }) {
        throw CommandRefusal(
          "the replica of \(group.id.inWords) on \(name) cannot move. It would wait for "
            + obstacle(to: group, in: end))
      }
    }
  }

  private func capacity(of machine: Machine) -> Int {
    machine.capacity(replicaMemory: table.settings.replicaMemory)
  }

  /// The bytes of data of each shard group that reports.
  private var dataBytes: [(group: GroupID, bytes: Int)] {
    configuration.groupIDs.compactMap { id in
      configuration.groups[id].flatMap { observations.group($0.identity, now) }.map {
        (id, $0.health.dataBytes)
      }
    }
  }

  /// A replica needs a quarter of its memory for other things than data.
  private static func fits(_ bytes: Int, into memory: Int) -> Bool { bytes <= memory / 4 * 3 }

  /// Why so many groups are too few; `nil`: the data fits.
  func lackOfRoom(inGroups count: Int) -> String? {
    let (bytes, memory) = (dataBytes.reduce(0) { $0 + $1.bytes }, table.settings.replicaMemory)
    if Self.fits(bytes, into: count * memory) { return nil }
    return "\(sized(bytes)) of data do not fit into \(count) group\(count == 1 ? "" : "s") of "
      + sized(memory)
  }

  private mutating func lowerGroups(to count: Int) throws(CommandRefusal) {
    if let reason = lackOfRoom(inGroups: count) { throw CommandRefusal(reason) }
    table.settings.groups = count
  }

  private mutating func setGroups(_ count: Int?) throws(CommandRefusal) {
    try requireManaged()
    table.settings.scalesGroups = count == nil
    table.news.append("groups is \(count.map { "\($0)" } ?? "auto")")
    guard let count else { return table.settings.groups = max(1, table.groupCount) }
    let most = min(PlannerSettings.groupsMax, configuration.layout.shardCount)
    guard (1...most).contains(count) else {
      throw CommandRefusal("groups must be from 1 to \(most), or auto")
    }
    if count < table.groupCount { return try lowerGroups(to: count) }
    table.settings.groups = count
    let staying = layout.places.filter { $0.isHeard && !$0.isLeaving }
    let fitting = table.settings.groupsThatFit(staying.map(\.capacity))
    guard count <= max(fitting, table.groupCount) else {
      throw CommandRefusal(
        "the machines have room for \(fitting) group\(fitting == 1 ? "" : "s"): each replica needs "
          + "\(sized(table.settings.replicaMemory)) and two cores. Add machines, or lower "
          + "replica-memory")
    }
  }

  /// The controllers get three voters, as at the founding.
  private mutating func setReplicas(_ count: Int) throws(CommandRefusal) {
    try requireManaged()
    guard count >= table.settings.replicas, count <= PlannerSettings.replicasMax,
      !count.isMultiple(of: 2)
    else {
      throw CommandRefusal(
        "replicas must be odd, and can only rise: from \(table.settings.replicas) up to "
          + "\(PlannerSettings.replicasMax)")
    }
    table.settings.replicas = count
    let staying = layout.places.filter { $0.isHeard && !$0.isLeaving }
    guard table.settings.groupsThatFit(staying.map(\.capacity)) >= table.groupCount else {
      throw CommandRefusal(
        "the machines have no room for \(count) replicas of each group: add machines first")
    }
    for (index, group) in table.groups.enumerated() {
      table.groups[index].size = max(group.size, group.id == .none ? min(count, 3) : count)
    }
    table.news.append("replicas is \(count)")
  }

  private mutating func setReplicaMemory(_ bytes: Int) throws(CommandRefusal) {
    try requireManaged()
    guard bytes >= PlannerSettings.replicaMemoryMin else {
      throw CommandRefusal(
        "replica-memory must be at least \(sized(PlannerSettings.replicaMemoryMin))")
    }
    if bytes < table.settings.replicaMemory {
      guard dataBytes.count == configuration.groups.count else {
        throw CommandRefusal("not all groups report how much data they have")
      }
      try requireRoomForData(in: bytes)
    }
    for machine in table.machines where bytes > table.settings.replicaMemory {
      let count = machine.replicas.count { $0.group != .none }
      guard count * bytes <= machine.memory else {
        throw CommandRefusal(
          "\(machine.name) has \(sized(machine.memory)) for its \(count) "
            + "replica\(count == 1 ? "" : "s")")
      }
    }
    table.settings.replicaMemory = bytes
    table.news.append("replica-memory is \(sized(bytes))")
  }

  private func requireRoomForData(in memory: Int) throws(CommandRefusal) {
    guard let (group, bytes) = dataBytes.first(where: { !Self.fits($0.bytes, into: memory) }) else {
      return
    }
    throw CommandRefusal(
      "group \(group) has \(sized(bytes)) of data, which do not fit into replicas of "
        + "\(sized(memory))"
    )
  }

  mutating func manage() throws(CommandRefusal) {
    guard !table.machines.isEmpty else {
      throw CommandRefusal("no machine has reported: run 'shardkv-server start --adopt' on each")
    }
    let controllers = observations.groups.filter { $0.value.id == .none }.map {
      (GroupID.none, $0.key)
    }
    let members = configuration.groups.filter { !configuration.goal.leaving.contains($0.key) }
    for (id, identity) in controllers + members.map({ ($0.key, $0.value.identity) }) {
      guard let health = observations.group(identity, now)?.health else {
        throw CommandRefusal(
          "group \(id) does not report its members: it needs a leader, and a confirmed upgrade")
      }
      guard table.groups.first(where: { $0.identity == identity })?.change == nil else { continue }
      table.takeOver(id, identity, health)
    }
    table.settings.groups = max(1, table.groupCount)
    if !table.isManaged {
      table.settings.replicas = table.groups.filter { $0.id != .none }.map(\.size).max() ?? 3
    }
    if table.settings.replicaMemory == 0 {
      let shares = table.machines.map { machine in
        machine.memory / max(1, machine.replicas.count { $0.group != .none })
      }
      table.settings.replicaMemory = PlannerSettings.replicaMemory(ofShare: shares.min() ?? 0)
      try requireRoomForData(in: table.settings.replicaMemory)
    }
    table.isManaged = true
    table.news.append("the controllers manage all groups")
  }
}
