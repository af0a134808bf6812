import KVBasics
import KVMachines
import KVShardMap

extension ClusterView {
  /// `nil`: the controllers have no leader, or know no machines.
  package var machines: MachineOverview? {
    view(of: .none)?.leader.flatMap { try? MachineOverview(encoded: $0.machines) }
  }

  /// Whether the nodes that answer belong to machines.
  var isSupervised: Bool { groups.flatMap(\.replicas).contains { $0.status?.isSupervised == true } }

  /// The hosts of the machines that run and have the folder of a replica of this group.
  package func hostsStoring(_ group: GroupID) -> [String] {
    (machines?.machines ?? []).filter { machine in
      [.steady, .starting].contains(machine.state)
        && machine.replicas.contains {
          $0.group == group && machine.condition.storedReplicas.contains($0.address)
        }
    }.map(\.address.hostPart)
  }

  /// The retired folders of a group on the machines that run, in words; `nil`: there are none.
  package func retiredFolders(of group: GroupID) -> String? {
    let places = (machines?.machines ?? []).flatMap { machine in
      machine.retired.filter { $0.group == group }.map { "\($0.name) on \(machine.name)" }
    }
    return places.isEmpty ? nil : places.joined(separator: ", ")
  }

  /// What to recover for a group of machines, as a clause.
  func recoveryOfMachine(_ view: GroupView) -> String {
    guard view.survivor != nil || view.group == .none else {
      let folder =
        retiredFolders(of: view.group).map {
          "a retired folder with older data of the group: \($0)"
        }
        ?? "any folder that still has a replica of the group"
      return "run 'shardkv-server recover' on \(folder). If none is left, 'shardkv-cli leave "
        + "\(view.group) --give-up-data' lets its shards start empty"
    }
    // The data comes first, because its recovery shuts out older replicas of the group.
    let withData = view.group == .none ? groups.dropFirst().compactMap(\.survivor).first : nil
    let survivor = withData ?? view.survivor
    return "stop shardkv on \(survivor?.hostPart ?? "one of the remaining machines"), "
      + "run 'shardkv-server recover' with its data folder, and start it again"
  }

  /// The next steps for a group of machines that has lost its majority.
  func rescueOfMachines(_ view: GroupView) -> String {
    let running = runningHosts.union(hostsStoring(view.group)).intersection(
      view.silent.map(\.hostPart)
    ).sorted()
    let first =
      running.isEmpty
      ? ""
      : "The machine runs, but not its replica, on \(running.joined(separator: " and ")). Its log "
        + "names the cause, such as a disk that refuses writes: correct that first. "
    return first
      + "Start the missing machines again. If most machines have new addresses, tell each with "
      + "'shardkv-server move'. If they are lost for good, "
      + "\(recoveryOfMachine(view)): see docs/guides/disaster-recovery.md."
  }

  /// What an operator should know about the machines.
  func machineSentences() -> [(text: String, isGood: Bool)] {
    guard let machines else { return [] }
    let blocked = machines.changes.filter(\.isBlocked)
    var lines = blocked.map {
      ("The controllers cannot \($0.text). That waits for \($0.waitsFor).", false)
    }
    if let first = machines.changes.first(where: { !$0.isBlocked }) {
      lines.append(
        ("Next on the machines: \(first.sentence). 'shardkv-cli machines' shows more.", true))
    }
    return lines
      + (machines.warnings + machines.warningsOfSupervisors
      + (machines.pauseSentence.map { [$0] } ?? [])).map { ($0, false) }
  }
}

extension MachineOverview.Change {
  package var sentence: String {
    "\(text) (\(percent.map { "\($0) %, " } ?? "")waits for \(waitsFor))"
  }
}

extension MachineOverview {
  var pauseSentence: String? {
    guard pauseSeconds > 0 else { return nil }
    return "Changes and repairs are paused for another \(lasting(seconds: pauseSeconds)): "
      + "'shardkv-cli machines resume' ends that."
  }

  var warningsOfSupervisors: [String] {
    machines.flatMap { machine in
      machine.condition.warnings.map { "Machine \(machine.name): \($0)." }
    }
  }

  /// The output of `shardkv-cli machines`.
  package var lines: [String] {
    let rows = machines.map { machine in
      let voters = machine.replicas.count { $0.group != .none && $0.role != .standby }
      let replicas = machine.replicas.map { replica in
        (replica.group == .none ? "controller" : "group \(replica.group)")
          + (replica.role == .voter ? "" : " (\(replica.role.rawValue))")
      }
      return [
        machine.zone.isEmpty ? "-" : machine.zone, machine.name, machine.state.rawValue,
        machine.condition.version.isEmpty ? "-" : machine.condition.version,
        machine.memory == 0 ? "-" : sized(machine.memory),
        machine.condition.disk.map { "\(sized($0.free)) of \(sized($0.total))" } ?? "-",
        "\(voters) of \(machine.capacity)", replicas.joined(separator: ", "),
      ]
    }
    let problems = machines.filter { [.steady, .starting].contains($0.state) }.flatMap { machine in
      machine.replicas.compactMap { replica in
        replica.problem.map {
          "The replica of \(replica.group.inWords) at \(replica.address): \($0)."
        }
      }
    }
    let steps = changes.map { [$0.text, $0.percent.map { "\($0) %" } ?? "", $0.waitsFor] }
    let head = ["ZONE", "MACHINE", "STATE", "VERSION", "MEMORY", "FREE DISK", "USED", "REPLICAS"]
    let notes = problems + warnings + warningsOfSupervisors + (pauseSentence.map { [$0] } ?? [])
    let blocks = [
      rows.isEmpty ? [] : table(head, rows),
      steps.isEmpty ? [] : table(["CHANGE", "DONE", "WAITS FOR"], steps, right: [1]),
      notes + [settingsSentence],
    ]
    return Array(blocks.filter { !$0.isEmpty }.joined(separator: [""]))
  }

  private var settingsSentence: String {
    let groups = settings.scalesGroups ? "auto (\(settings.groups))" : "\(settings.groups)"
    let managed = [
      "groups \(groups)", "replicas \(settings.replicas)",
      "replica-memory \(sized(settings.replicaMemory))",
      "replace-after \(lasting(seconds: settings.replaceAfter))",
    ]
    let all =
      (isManaged ? managed : []) + ["spread-leaders \(settings.spreadsLeaders ? "on" : "off")"]
    return "Settings: \(all.joined(separator: ", "))."
  }
}
