import KVBasics
import KVShardMap
import KVWire

extension ClusterView {
  /// Whether every shard is served, and the cluster's configuration can be changed.
  package var isServing: Bool {
    configuration != nil && gaps.isEmpty && view(of: .none).map { $0.survives >= 0 } ?? false
  }

  /// Whether everything can be read and written besides: no group refuses writes for lack of room.
  package var isAvailable: Bool {
    isServing && groups.allSatisfy { !$0.isMember || $0.room == .enough }
  }

  /// Whether no group has joined yet, so that nothing can be stored.
  package var isEmpty: Bool { configuration?.groups.isEmpty == true }

  /// Whether all is available, and every member group has a leader and could lose a replica no
  /// worse than when whole. `status` and `health` mean the same by it.
  package var isHealthy: Bool {
    isAvailable && !lacksCopies
      && groups.filter(\.isMember).allSatisfy { view in
        view.silent.isEmpty && view.doubtful.isEmpty && view.leader != nil && view.cutLinks.isEmpty
          && view.faulty.isEmpty
          && (view.sharedHost == nil || view.survives > 0) && unreachable(from: view).isEmpty
          && !view.replicas.contains {
            $0.status?.agreement?.isSplit == true || $0.status?.disk?.isFolderLost == true
              || $0.status?.detours.isEmpty == false
          }
      }
  }

  /// The controllers take a moment to notice a recovery, and those that it has created do not know
  /// at first how many copies are wanted.
  private var lacksCopies: Bool {
    let wantsOne = machines.map { $0.isManaged && $0.settings.replicas == 1 } ?? false
    return machines?.lacksCopies == true
      || isSupervised && !wantsOne
        && groups.contains { $0.freshest?.recovered != nil && $0.voterCount == 1 }
  }

  /// How many failures each group survives, and all problems.
  package func sentences() -> [(text: String, isGood: Bool)] {
    var problems = [lastKnown]
    if configuration == nil {
      problems = ["The controllers sent no configuration: \(problem ?? "no reason")"]
    }
    if let refusal {
      problems.insert(
        "Not all nodes that run could be asked (\(refusal)). Check the password and the "
          + "certificates, here and on their machines.", at: 0)
    }
    let members = groups.filter(\.isMember)
    problems += members.map(fullness) + gaps.map(sentence)
    var lines = problems.compactMap(bad)
    let whole = members.filter {
      $0.silent.isEmpty && $0.leader != nil && $0.cutLinks.isEmpty && !$0.hasLowVoter
        && !$0.isStoppedByDisks
    }
    let counts = Set(whole.map(\.survives))
    if lines.isEmpty, whole.count == members.count, counts.count == 1, let count = counts.first {
      lines.append(("Every group survives \(failures(count)).", count > 0))
    } else {
      lines += members.map(sentence)
    }
    lines += groups.flatMap(replacements).compactMap(bad)
    lines += members.flatMap(networkSentences).compactMap(bad)
    lines += groups.flatMap(details).compactMap(bad)
    lines += databases.map(\.warning).compactMap(bad)
    lines += openPorts()
    lines += notices() + machineSentences()
    if let copySentence { lines.append((copySentence, true)) }
    if members.count == 1, configuration != nil, machines?.isManaged != true {
      lines.append(("No group has joined yet: 'shardkv-cli join GID=HOST:PORT,…' adds one.", false))
    }
    return lines
  }

  private func bad(_ text: String?) -> (text: String, isGood: Bool)? { text.map { ($0, false) } }

  /// Problems of a group, and of each of its replicas.
  private func details(of view: GroupView) -> [String?] {
    let place = view.group == .none ? "controller" : "group \(view.group)"
    func each(_ sentence: (NodeStatus, _ name: String) -> String?) -> [String?] {
      view.replicas.map { replica in
        replica.status.flatMap { sentence($0, "\(replica.address) (\(place))") }
      }
    }
    // The other faults have sentences of their own.
    let faults = view.faulty.filter { [.behind, .diskHangs, .diskFails].contains($0.fault) }.map {
      "\($0.replica.address) (\(place)) does not count: \($0.fault.clause)."
    }
    return [log(view)] + faults + each(disk) + each(memory)
      + [clock(view), view.copiedLately?.sentence(of: view.group)] + each(contradiction)
      + [recovery(view)] + each(doubt) + each(agreement)
  }

  /// How old the configuration is, if it is not from a controller; otherwise `nil`.
  package var lastKnown: String? {
    guard problem != nil, let configuration else { return nil }
    let age =
      if let configurationAge {
        "was the newest \(lasting(milliseconds: configurationAge)) ago"
      } else {
        "was made at \(UniversalTime(milliseconds: configuration.madeAt).text)"
      }
    return "The controllers do not answer. Configuration \(configuration.number) is the last "
      + "one known to other nodes; it \(age)."
  }

  /// Which writes a group refuses because of full disks or memory.
  private func fullness(_ view: GroupView) -> String? {
    guard view.room != .enough else { return nil }
    let what = view.room == .low ? "writes that make the data grow" : "all writes"
    let isLost = view.replicas.contains { $0.status?.disk?.isFolderLost == true }
    let reason =
      isLost
      ? "too many replicas have lost their data folder, or have no space"
      : "the disks or the memory of too many replicas are full"
    return "\(view.subject("refuse", "refuses")) \(what): \(reason)."
  }

  /// The size of a log that cannot be applied without a leader.
  private func log(_ view: GroupView) -> String? {
    guard let last = view.unapplied else { return nil }
    let count = last.lastIndex.rawValue - last.appliedIndex.rawValue
    let entries = count == 1 ? "1 log entry" : "\(grouped(count)) log entries"
    let time =
      last.lastStamp > 0
      ? ", the last from \(UniversalTime(milliseconds: last.lastStamp).text)" : ""
    let shown =
      last.snapshotIndex > .zero
      ? "Until then, the data is shown as of the last snapshot." : "Until then, no data is shown."
    return "\(view.subject("have", "has")) \(entries) waiting for a leader\(time). \(shown)"
  }

  /// Why shards are not served; `nil`: the sentence about their owner explains it.
  private func sentence(_ gap: Gap) -> String? {
    let isOne = gap.shards.count == 1
    let shards = (isOne ? "Shard " : "Shards ") + ranges(gap.shards) + (isOne ? " is" : " are")
    if gap.owner == .none {
      return configuration?.groups.isEmpty == true
        ? nil : "\(shards) unavailable: no group owns \(isOne ? "it" : "them")."
    }
    guard let owner = view(of: gap.owner), owner.survives >= 0 else { return nil }
    guard let source = view(of: gap.source), source.group != .none, source.survives < 0 else {
      return
        "\(shards) unavailable until group \(gap.owner) has fetched \(isOne ? "it" : "them")."
    }
    return "\(shards) unavailable: group \(gap.owner) waits for their data from group "
      + "\(gap.source), which has lost its majority\(silence(source)). Start the nodes of group "
      + "\(gap.source) again.\(lastResort(source))"
  }

  private func silence(_ view: GroupView) -> String {
    let verb = view.silent.count == 1 ? "does" : "do"
    let names = view.silent.joined(separator: ", ")
    return names.isEmpty ? "" : " (\(names) \(verb) not answer)"
  }

  private func sentence(_ view: GroupView) -> (text: String, isGood: Bool) {
    let name = view.group == .none ? "The controllers" : "Group \(view.group)"
    let silent = silence(view)
    // Advice for a lost majority would be dangerous here.
    if refusal != nil, view.survives < 0, !view.silent.isEmpty {
      return ("\(name): too few replicas could be asked\(silent).", false)
    }
    if view.isStoppedByDoubt {
      let names = view.silent.joined(separator: ", ")
      if view.knowsEverything {
        return (
          "\(name) can elect a leader only if every replica answers, because "
            + "\(addresses(view.doubtful)) may lack data: \(unavailable(view)). Start \(names) "
            + "again.",
          false
        )
      }
      return (
        "\(name) cannot elect a leader, because \(addresses(view.doubtful)) may lack data, and the "
          + "replicas that answer may not have all acknowledged writes: \(unavailable(view)). "
          + (names.isEmpty ? "Restore" : "Start \(names) again, or restore")
          + " the folder of one of them as it was before the damage. If that is impossible, "
          + "\(recoveryAdvice(view)).", false
      )
    }
    if view.isStoppedByLostFolders {
      let next = view.survivor.map { ", and then recover the one at \($0)" } ?? ""
      return (
        "\(name) cannot elect a leader, because too many replicas have lost their data folder: "
          + "\(unavailable(view)). Run 'shardkv-cli backup DIR --available'\(next).",
        false
      )
    }
    if view.isPartitioned {
      return (
        "\(name) cannot elect a leader, because links between the replicas are cut: "
          + "\(unavailable(view)).",
        false
      )
    }
    if view.survives < 0 {
      let lost = view.subject("have lost their", "has lost its")
      return ("\(lost) majority\(silent): \(consequence(view))", false)
    }
    if view.isStoppedByDisks {
      return ("\(name) cannot store writes, because too few disks work\(silent).", false)
    }
    guard view.leader != nil else {
      return ("\(name): no leader right now; an election should end soon\(silent).", false)
    }
    let survives = view.subject("survive", "survives")
    let isLimited = view.survives > 0 && view.hasLowVoter
    let limit = isLimited ? ", but may then refuse writes that make the data grow" : ""
    return (
      "\(survives) \(failures(view.survives))\(silent)\(limit).",
      view.silent.isEmpty && view.cutLinks.isEmpty && !isLimited
    )
  }

  private func disk(_ status: NodeStatus, _ name: String) -> String? {
    guard let disk = status.disk, disk.room != .enough else { return nil }
    if disk.isFolderLost {
      return
        "The data folder of \(name) was deleted or replaced while the replica runs. Its data is "
        + "only in memory. Do not stop it before its data is safe: see 'A data folder was deleted' "
        + "in docs/guides/disaster-recovery.md."
    }
    let served = disk.room == .low ? "only reads and deletes" : "only reads"
    return
      "The disk of \(name) is nearly full (\(sized(disk.free)) free). While this replica leads, "
      + "its group serves \(served). Delete keys, or enlarge the disk."
  }

  private func memory(_ status: NodeStatus, _ name: String) -> String? {
    guard let memory = status.memory, memory.room != .enough else { return nil }
    return "\(name) uses \(sized(memory.used)) of \(sized(memory.limit)) of memory. While this "
      + "replica leads, its group serves only reads and deletes. Delete keys, move shards to "
      + "another group, or give it more memory."
  }

  /// Compares the machines' clocks with the clock of the group.
  private func clock(_ view: GroupView) -> String? {
    guard let clock = view.leader?.clock else { return nil }
    let isAhead = clock.machines > clock.group
    let apart = isAhead ? clock.machines - clock.group : clock.group - clock.machines
    guard apart >= 1_000 else { return nil }
    let name = view.group == .none ? "The controllers" : "Group \(view.group)"
    return "\(name): the machines' clocks are \(grouped(apart / 1_000)) s "
      + "\(isAhead ? "ahead of" : "behind") the group's clock, by which keys expire and which "
      + "follows slowly. Check the machines' clocks."
  }

  /// A state that differs, or has differed, from that of the other replicas.
  private func agreement(_ status: NodeStatus, _ name: String) -> String? {
    guard let agreement = status.agreement else { return nil }
    if agreement.isSplit {
      return "\(name) and other replicas have different states at index \(agreement.index), and no "
        + "majority agrees on one: see its log."
    }
    guard agreement.differed > 0 else { return nil }
    return
      "\(name) differed from its group and got its state from it again. If this repeats, check "
      + "the memory of the machine."
  }

  /// Writes that a replica has given up, because its group continued without them.
  private func contradiction(_ status: NodeStatus, _ name: String) -> String? {
    guard status.counters.contains(where: { $0.name == "contradictions" && $0.value > 0 }) else {
      return nil
    }
    return "\(name) had writes that its group no longer has, because most replicas were restored "
      + "from older copies. It keeps them in its folder: see its log."
  }

  /// Why a replica does not vote now.
  private func doubt(_ status: NodeStatus, _ name: String) -> String? {
    guard let doubt = status.doubt else { return nil }
    let reason =
      status.isOfCopy
      ? "its folder was restored from a copy"
      : doubt == .tornTail
        ? "its last write was incomplete or its folder has moved" : "its files were damaged"
    return "\(name) may lack data that it acknowledged, because \(reason). It neither votes nor "
      + "counts until its leader has sent the data."
  }

  private func addresses(_ replicas: [GroupView.Replica]) -> String {
    replicas.map(\.address).joined(separator: ", ")
  }

  private func consequence(_ view: GroupView) -> String {
    if isSupervised { return "\(unavailable(view)). \(rescueOfMachines(view))" }
    let subject = view.group == .none ? "them" : "its nodes"
    let rescue = lastResort(view)
    guard rescue.isEmpty else { return "\(unavailable(view)). Start \(subject) again.\(rescue)" }
    return
      "\(unavailable(view)). Start \(subject) again. If the folders of a majority are lost for "
      + "good, \(recoveryAdvice(view))."
  }

  /// Where to run `recover`, as a clause.
  private func recoveryAdvice(_ view: GroupView) -> String {
    if isSupervised { return recoveryOfMachine(view) }
    return view.survivor.map {
      "stop the replica at \($0) and run 'shardkv-server recover' on its folder"
    } ?? "run 'shardkv-server recover' on the folder that is left"
  }

  /// What to do if no folder of a group is left; empty while a replica answers.
  private func lastResort(_ view: GroupView) -> String {
    guard view.silent.count == view.replicas.count else { return "" }
    let rescue =
      view.group == .none
      ? "create new controllers with 'shardkv-server init --rebuild', or with 'run --create' after "
        + "stopping all and emptying all folders"
      : "'shardkv-cli leave \(view.group) --give-up-data' lets its shards start empty"
    return " If all folders are lost for good, \(rescue): see docs/guides/disaster-recovery.md."
  }

  /// A group that was recovered from one replica and still consists of it.
  private func recovery(_ view: GroupView) -> String? {
    guard let status = view.freshest, let recovered = status.recovered,
      recovered.isBehind || view.voterCount == 1
    else { return nil }
    let next =
      if !recovered.isBehind {
        isSupervised ? "Start new machines" : "Add new replicas"
      } else if view.group == .none {
        "The controllers are asking the groups for newer configurations"
      } else { "It serves no requests until the controllers have told it what it missed" }
    return "\(view.subject("were", "was")) recovered from one replica; everything that was "
      + "acknowledged after entry \(recovered.last) is lost. \(next)."
  }

  private func unavailable(_ view: GroupView) -> String {
    if view.group == .none {
      let rest = "no group can join or leave, and no shard can move"
      let isServed =
        configuration != nil && gaps.isEmpty
        && !groups.contains { $0.freshest?.recovered?.isBehind == true }
      return isServed ? "data is served, but \(rest)" : rest
    }
    guard let shards = configuration?.shards, configuration?.record(of: view.group) != nil else {
      return "its shards are unavailable"
    }
    return "shards \(ranges(shards.indices.filter { shards[$0].owner == view.group })) are "
      + "unavailable"
  }

  private func failures(_ count: Int) -> String {
    switch count {
    case ..<1: "no failure"
    case 1: "1 failure"
    default: "\(count) failures"
    }
  }
}
