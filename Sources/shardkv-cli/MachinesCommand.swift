import Glibc
import KVArguments
import KVBasics
import KVClerk
import KVClusterView
import KVJSON
import KVMachines
import KVShardMap

let machinesCommand = Command(
  "machines",
  operands:
    "[check HOST | remove HOST … | keep HOST … | pause DURATION | resume | set NAME VALUE "
    + "| manage]",
  count: 0...Machine.countMax + 1,
  summary: "Show the machines that run 'shardkv-server start', or change what happens to them.",
  flags: [
    Flag(
      "wait",
      help: "Wait until no change is left, and fail if one needs an operator. With check: wait "
        + "until the machine may be stopped, or no node has answered for 30 seconds."),
    Flag("dry-run", help: "Only show what the controllers would do."),
  ],
  details: """
    Without operands: the machines by zone with their replicas, the changes that are under way or
    needed, and what each waits for. A machine is 'starting' until the controllers' present leader
    has heard it for long enough to give it replicas, and then 'steady'. One that falls silent is
    'absent', and 'lost' once its replicas are to be replaced.
      check    exit with 0 if this machine may be stopped now, and otherwise with 1 and the reason.
               Each of its groups must keep a majority of replicas that store and have caught up,
               and its settings must have no mistake that would keep it from starting again.
      remove   move all replicas off these machines, which then stop for good. Refused if the others
               have no room. The replicas of a machine that is down are replaced at once.
      keep     take back a removal that is not finished.
      pause    begin no change, not even a repair, for up to 7 days. resume ends that.
      manage   take over the groups as they are: after 'start --adopt', or after changes by hand.
      set      groups N|auto; replicas N, the voters of each shard group; replica-memory SIZE;
               replace-after DURATION, for which a machine must be absent to be replaced;
               spread-leaders on|off.
    Examples: shardkv-cli machines remove 10.0.0.3 --wait
              shardkv-cli machines set groups auto --dry-run
    """)

extension MachineCommand {
  /// Reads the operands of `machines`.
  init(typed words: [String]) throws(UsageError) {
    let (verb, rest) = (words.first?.lowercased() ?? "", Array(words.dropFirst()))
    switch (verb, rest.count) {
    case ("remove", 1...): self = .remove(rest.flatMap { Endpoint.items(typed: $0) })
    case ("keep", 1...): self = .keep(rest.flatMap { Endpoint.items(typed: $0) })
    case ("pause", 1...): self = .pause(seconds: max(1, try Self.seconds(rest, "pause")))
    case ("resume", 0): self = .pause(seconds: 0)
    case ("manage", 0): self = .manage
    case ("set", 2...): try self.init(setting: rest[0].lowercased(), Array(rest.dropFirst()))
    case ("remove", _), ("keep", _): throw UsageError("'machines \(verb)' needs a host")
    case ("pause", _): throw UsageError("'machines pause' needs a duration, such as 2h")
    case ("set", _): throw UsageError("'machines set' needs a name and a value: \(Self.settings)")
    case ("resume", _), ("manage", _): throw UsageError("'machines \(verb)' takes nothing more")
    default:
      throw UsageError(
        "'machines' has no '\(verb)': use check, remove, keep, pause, resume, set or manage")
    }
  }

  private static let settings = "groups, replicas, replica-memory, replace-after or spread-leaders"

  /// - Parameter words: the value, perhaps with its unit as a word of its own.
  private init(setting name: String, _ words: [String]) throws(UsageError) {
    let value = trimmed(words.joined(separator: " ")).lowercased()
    switch String(name.map { $0 == "_" ? "-" : $0 }) {
    case "groups":
      guard value == "auto" || Int(value).map({ (1...1 << 20).contains($0) }) == true else {
        throw UsageError("'\(value)' is neither a number of groups nor auto")
      }
      self = .setGroups(Int(value))
    case "replicas":
      guard let count = Int(value), (1...1 << 20).contains(count) else {
        throw UsageError("'\(value)' is not a number of replicas")
      }
      self = .setReplicas(count)
    case "replica-memory": self = .setReplicaMemory(bytes: try Self.bytes(words, name))
    case "replace-after": self = .setReplaceAfter(seconds: try Self.seconds(words, name))
    case "spread-leaders":
      guard let isOn = try? Quantity.isOn(value) else {
        throw UsageError("spread-leaders is on or off, not '\(value)'")
      }
      self = .setSpreadsLeaders(isOn)
    default: throw UsageError("there is no setting '\(name)': use \(Self.settings)")
    }
  }

  private static func seconds(_ words: [String], _ name: String) throws(UsageError) -> Int {
    do {
      return Int(min(try Quantity.milliseconds(words.joined(separator: " ")) / 1_000, 1 << 40))
    } catch {
      throw UsageError("\(name): \(error)")
    }
  }

  private static func bytes(_ words: [String], _ name: String) throws(UsageError) -> Int {
    do {
      return min(try Quantity.bytes(words.joined(separator: " ")), 1 << 50)
    } catch {
      throw UsageError("\(name): \(error)")
    }
  }
}

extension App {
  func machines() throws -> ExitCode {
    guard !parsed.operands.isEmpty else {
      guard !parsed.isOn("dry-run") else { throw UsageError("--dry-run needs a change to try") }
      let overview =
        parsed.isOn("wait") ? try awaitMachines(isChanged: false) : try machineOverview()
      show(overview.json, overview.lines)
      return .done
    }
    if parsed.operands[0].lowercased() == "check" { return try checkMachine() }
    let command = try MachineCommand(typed: parsed.operands)
    let preview = try reply(.machines(MachineRequest.preview(command).encoded()), refusedCode: .no)
    guard case .machines(let document) = preview,
      case .plan(let steps)? = try? MachineReply(encoded: document)
    else { throw unexpected(preview) }
    let isDry = parsed.isOn("dry-run")
    if !isDry {
      _ = try reply(.machines(MachineRequest.command(command).encoded()), refusedCode: .no)
    }
    let head =
      steps.isEmpty
      ? isDry ? "This is possible, and would move no replica." : "Done."
      : isDry ? "The controllers would:" : "Done. The controllers will:"
    var lines = [head] + steps.map { "  \($0)" }
    if case .setReplicas(4...) = command {
      lines.append("The controllers keep three voters. Groups serve clients without them.")
    }
    show(.fields(["applied": .bool(!isDry), "plan": steps.json]), lines)
    guard parsed.isOn("wait"), !isDry else { return .done }
    let members = try awaitMachines(isChanged: true).machines
    if case .remove(let names) = command,
      let kept = members.first(where: { machine in
        names.contains { machine.id.isNamed($0, address: machine.address) }
      })
    {
      throw Failure(.no, "\(kept.name) is still a member: its removal was taken back")
    }
    return .done
  }

  /// Asks until the controllers have a leader.
  private func machineOverview() throws(Failure) -> MachineOverview {
    let deadline = clients.now.monotonic + timeout
    while true {
      let view = try clusterView(needsConfiguration: true)
      if let overview = view.machines { return overview }
      guard view.view(of: .none)?.leader == nil else {
        throw Failure(
          .no,
          "no machine of this cluster runs 'shardkv-server start'; 'shardkv-cli status' shows its "
            + "replicas"
        )
      }
      guard clients.pause(milliseconds: 200, before: deadline) else {
        throw Failure(
          .unavailable, "the controllers have no leader, which alone knows the machines")
      }
    }
  }

  /// The planner's own delays are minutes, so only a given `--timeout` limits the time without
  /// progress.
  /// - Parameter isChanged: whether this command has made a change.
  private func awaitMachines(isChanged: Bool) throws(Failure) -> MachineOverview {
    var line = ProgressLine(isReported: true)
    defer { line.clear() }
    clients.catchSignals([SIGINT, SIGTERM])
    var last = (changes: [String](), at: clients.now.monotonic)
    // After an interruption, the controllers take machines for absent until these report again.
    let blockedTime = min(timeout / 2, 3_000 * nanosecondsPerMillisecond)
    var blockedSince: UInt64?
    let rest =
      "The controllers go on without this command; 'shardkv-cli machines' shows their progress."
    while true {
      var state: String
      do throws(Failure) {
        let overview = try machineOverview()
        guard
          let change = overview.changes.first(where: { !$0.isBlocked }) ?? overview.changes.first
        else { return overview }
        blockedSince = change.isBlocked ? blockedSince ?? clients.now.monotonic : nil
        if let blockedSince, clients.now.monotonic >= blockedSince + blockedTime {
          throw Failure(.no, "cannot \(change.text): it waits for \(change.waitsFor)")
        }
        let changes = overview.changes.map { "\($0.text) \($0.percent ?? 0)" }
        if changes != last.changes { last = (changes, clients.now.monotonic) }
        state = change.sentence
      } catch {
        // The changes go on when the controllers have a leader again.
        guard error.code == .unavailable, isChanged || !last.changes.isEmpty else { throw error }
        (state, blockedSince) = ("the controllers have no leader that answers", nil)
      }
      line.show(clients.now.monotonic) { "Waiting: \(state)" }
      guard clients.takeSignals().isEmpty else {
        throw Failure(.interrupted, "stopped waiting. \(rest)")
      }
      guard
        clients.pause(
          milliseconds: 500, before: parsed.isGiven("timeout") ? last.at + timeout : .max)
      else {
        throw Failure(isChanged ? .temporary : .unavailable, "no progress: \(state)\n\(rest)")
      }
    }
  }
}
