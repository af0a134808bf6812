import KVBasics
import KVClerk
import KVJSON
import KVShardMap
import KVTransfers
import KVWire

/// The replicas of one group: `group members`, `add`, `remove`, `replace` and `transfer`.
extension App {
  func groupCommand() throws -> ExitCode {
    guard let verb = parsed.operands.first, parsed.operands.count >= 2 else {
      throw Failure(.usage, "'group' needs an action and a group, such as 'group members 1'")
    }
    let group = GroupID(
      rawValue: UInt32(try Self.number(parsed.operands[1], "a group", max: UInt64(UInt32.max))))
    let rest = Array(parsed.operands.dropFirst(2))
    func need(_ count: ClosedRange<Int>, _ usage: String) throws(Failure) {
      if !count.contains(rest.count) { throw Failure(.usage, "usage: group \(verb) \(usage)") }
    }
    let party = try GroupParty(self, group)
    switch verb {
    case "members":
      try need(0...0, "GID")
      let roster = try party.roster()
      show(json(roster, of: group), lines(roster))
      return .done
    case "transfer":
      try need(0...1, "GID [REPLICA]")
      return try transfer(party, to: rest.first)
    case "add":
      try need(1...1, "GID ID=HOST:PORT[+REDISPORT]")
      return try reach(.add(try newcomer(rest[0], party)), party)
    case "remove":
      try need(1...1, "GID REPLICA")
      guard let replica = try named(rest[0], try party.roster()) else {
        throw Failure(.no, "\(rest[0]) is not a member of group \(group)")
      }
      return try reach(.remove(replica), party)
    case "replace":
      try need(2...2, "GID OLD NEW=HOST:PORT[+REDISPORT]")
      let old = try named(rest[0], try party.roster())
      return try reach(.replace(old, with: try newcomer(rest[1], party)), party)
    default:
      throw Failure(
        .usage, "'\(verb)' is not an action: use members, add, remove, replace or transfer")
    }
  }

  /// Parses the id of any replica, or the address of a member.
  private func named(_ text: String, _ roster: MembershipReport) throws(Failure) -> ReplicaID? {
    if let id = ReplicaID(hexadecimal: text) { return id }
    guard let address = try? Endpoint.address(typed: text) else {
      throw Failure(.usage, "'\(text)' is neither a replica's id (16 hex digits) nor HOST:PORT")
    }
    return roster.replica(named: address)
  }

  /// Parses a replica that is to be added, and checks it against what runs at its address.
  private func newcomer(_ text: String, _ party: GroupParty) throws(Failure) -> ReplicaAddress {
    let new: ReplicaAddress = try Self.replica(text)
    // Without a leader the change itself waits, and for longer.
    guard let members = try? party.look().leader.replicas else { return new }
    for (_, status) in clients.statuses(of: [new.peer], timeout: min(timeout, 1_500_000_000))
    where status.replica != new.id && !members.contains(where: { $0.id == status.replica }) {
      throw Failure(.no, "the replica at \(new.peer) has the id \(status.replica), not \(new.id)")
    }
    return new
  }

  static func replica(_ text: String) throws(Failure) -> ReplicaAddress {
    let parts = text.split(separator: "=", maxSplits: 1).map(String.init)
    guard parts.count == 2, let id = ReplicaID(hexadecimal: parts[0]) else {
      throw Failure(
        .usage,
        "'\(text)' is not ID=HOST:PORT or ID=HOST:PORT+REDISPORT (the id has 16 hex digits)")
    }
    do {
      return try ReplicaAddress(id, typed: parts[1])
    } catch {
      throw Failure(.usage, "\(error)")
    }
  }

  private func lines(_ roster: MembershipReport) -> [String] {
    let leader = roster.leader
    let rows = leader.replicas.map { replica in
      let silent = leader.followers.first { $0.replica == replica.id }?.silentMilliseconds ?? 0
      return [
        "\(replica.id)", replica.peer, roster.word(for: replica.id) ?? "",
        roster.lag(of: replica.id).map { grouped($0) } ?? "?",
        silent < 1_000 ? "" : "silent for \(silent / 1_000) s",
      ]
    }
    return table(["REPLICA", "ADDRESS", "ROLE", "LAG", ""], rows, right: [3])
      + (leader.isMembershipSettled ? [] : ["The members are changing."])
  }

  private func json(_ roster: MembershipReport, of group: GroupID) -> JSON {
    JSON.fields([
      "group": .integer(Int(group.rawValue)),
      "membershipIndex": .count(roster.leader.membershipIndex.rawValue),
      "settled": .bool(roster.leader.isMembershipSettled),
      "replicas": .array(
        roster.leader.replicas.map { replica in
          JSON.fields([
            "id": .string("\(replica.id)"), "address": .string(replica.peer),
            "role": .string(roster.word(for: replica.id) ?? ""),
            "lag": roster.lag(of: replica.id).map { .count($0) } ?? .null,
          ])
        }),
    ])
  }

  // Changes.

  /// Replicas need more time to catch up than a request may take.
  private var changeTimeout: UInt64 {
    parsed.isGiven("timeout") ? timeout : 120_000 * nanosecondsPerMillisecond
  }

  /// Executes a change step by step. After an interruption, the same command continues.
  private func reach(_ goal: MembershipGoal, _ party: GroupParty) throws(Failure) -> ExitCode {
    let deadline = clients.now.monotonic + changeTimeout
    var party = party
    var reason = "the group's leader does not answer"
    var line = ProgressLine(isReported: true)
    defer { line.clear() }
    while true {
      if let roster = try? party.look() {
        party.learn(roster)
        switch goal.next(roster) {
        case .done: return done(goal.text(party.group), json(roster, of: party.group))
        case .impossible(let text): throw Failure(.no, text)
        case .wait(let text): reason = text
        case .ask(let command):
          if let refused = try ask(command, party, isOnly: goal.isRemoval) {
            reason = goal.progress(roster) ?? refused
          } else {
            continue
          }
        }
      }
      line.show(clients.now.monotonic) { "Waiting: \(reason)" }
      guard clients.pause(milliseconds: 200, before: deadline) else {
        throw Failure(
          .unavailable,
          "not finished: \(reason)\nRun the same command again to continue."
            + (goal.undo(party.group).map { " To undo the change: \($0)" } ?? ""))
      }
    }
  }

  /// Requests one step from the leader. Returns `nil`, or the reason for a refusal.
  private func ask(
    _ command: MembershipCommand, _ party: GroupParty, isOnly: Bool
  ) throws(Failure) -> String? {
    let outcome = clients.run(
      .membership(party.group, party.record, command), timeout: 2_000 * nanosecondsPerMillisecond)
    switch outcome {
    case .reply(.done): return nil
    case .reply(let body): throw unexpected(body)
    case .failed(let error):
      // Waiting does not help here: a refused removal needs another change first, and a missing
      // right remains missing.
      if error.code == .invalid, isOnly || error.isDenied {
        throw Failure(.no, error.message, because: error.reason)
      }
      return error.message
    }
  }

  private func transfer(_ party: GroupParty, to name: String?) throws(Failure) -> ExitCode {
    let before = try party.roster()
    var target: ReplicaID?
    if let name {
      guard let found = try named(name, before), before.includes(found) else {
        throw Failure(.no, "\(name) is not a member of group \(party.group)")
      }
      target = found
    }
    if target != before.leader.replica {
      _ = try reply(
        .membership(party.group, party.record, .transfer(to: target)), refusedCode: .no)
    }
    let after = try party.roster()
    let leader = after.leader.replica
    let text = "\(leader) at \(after.address(of: leader)) leads group \(party.group)"
    return done(text, json(after, of: party.group))
  }
}

extension MembershipGoal {
  /// The progress of a new replica.
  func progress(_ roster: MembershipReport) -> String? {
    switch self {
    case .remove: return nil
    case .add(let new), .replace(_, let new):
      guard roster.isLearner(new.id) else { return nil }
      let silent =
        roster.leader.followers.first { $0.replica == new.id }?.silentMilliseconds ?? .max
      if silent > 1_000 {
        return "\(new.peer) does not answer as replica \(new.id); is it running there?"
      }
      return "\(new.peer) still lacks \(roster.lag(of: new.id) ?? 0) log entries"
    }
  }

  /// The command that undoes an unfinished change.
  func undo(_ group: GroupID) -> String? {
    switch self {
    case .remove: nil
    case .add(let new), .replace(_, let new): "shardkv-cli group remove \(group) \(new.id)"
    }
  }

  func text(_ group: GroupID) -> String {
    switch self {
    case .add(let new): "replica \(new.id) at \(new.peer) votes in group \(group)"
    case .remove(let old): "replica \(old) has left group \(group); stop its node"
    case .replace(_, let new):
      "replica \(new.id) at \(new.peer) votes in group \(group); you can stop the replaced replica"
    }
  }
}

/// A group with the addresses of its replicas.
struct GroupParty {
  private let app: App
  var group: GroupID
  /// `nil`: the controllers, whose addresses are the endpoints.
  var record: GroupRecord?

  init(_ app: App, _ group: GroupID) throws(Failure) {
    self.app = app
    self.group = group
    guard group != .none else { return }
    let known = try app.configuration()
    guard let found = known.record(of: group) else {
      throw Failure(
        .no, "group \(group) is not in configuration \(known.number), so its replicas are not known"
      )
    }
    record = found
  }

  /// Updates the addresses from the leader's report.
  mutating func learn(_ roster: MembershipReport) {
    guard roster.leader.membershipNumber >= record?.membershipIndex ?? .max else { return }
    record?.membershipIndex = roster.leader.membershipNumber
    record?.replicas = roster.leader.replicas
  }

  /// The leader's report. Waits for an election, up to --timeout.
  func roster() throws(Failure) -> MembershipReport {
    let deadline = app.clients.now.monotonic + app.timeout
    while true {
      do {
        return try look()
      } catch {
        guard error.code == .unavailable, app.clients.pause(milliseconds: 100, before: deadline)
        else { throw error }
      }
    }
  }

  private func search(among first: [String], timeout: UInt64) -> LeaderSearch {
    var search = LeaderSearch(of: group, among: first)
    while case let addresses = search.next(), !addresses.isEmpty {
      for (_, status) in app.clients.statuses(of: addresses, timeout: timeout) {
        search.hear(status)
      }
    }
    return search
  }

  /// Searches the leader among all known replicas and those that they name.
  func look() throws(Failure) -> MembershipReport {
    let timeout = min(app.timeout, 1_500_000_000)
    var search = self.search(among: record?.replicas.map(\.peer) ?? app.endpoints, timeout: timeout)
    // A supervisor has no status, but sends a query on to the controllers, which name each other.
    if search.roster == nil, group == .none,
      case .reply(.configuration(_, let named, _)) = app.clients.run(.query(nil), timeout: timeout),
      !named.isEmpty
    {
      search = self.search(among: named, timeout: timeout)
    }
    guard let roster = search.roster else {
      if let reason = app.clients.turnedAway, reason.code?.isDenial == true {
        throw Failure(.usage, reason.text, because: reason.code)
      }
      throw Failure(
        .unavailable,
        "no leader of group \(group) answers at \(search.asked.sorted().joined(separator: ", "))")
    }
    return roster
  }
}
