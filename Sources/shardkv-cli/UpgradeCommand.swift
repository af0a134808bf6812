import KVArguments
import KVBasics
import KVClerk
import KVJSON
import KVShardMap
import KVWire

let upgradeCommand = Command(
  "upgrade", summary: "Show which nodes are upgraded, and enable the features of a new version.",
  flags: [
    Flag(
      "confirm",
      help:
        "Enable all features of this version, after all nodes are upgraded. You cannot return "
        + "to the previous version afterwards.")
  ],
  details: """
    Upgrade one node after the other: stop it, start the new program on its folder, and wait until
    'shardkv-cli status' shows that it has caught up. Until --confirm you can undo this for each
    node. --confirm exits with 1 unless all groups use all features then. You can repeat it.
    See docs/guides/upgrading.md.
    Example: shardkv-cli upgrade --confirm
    """)

/// The feature level that a group uses, and the levels that its replicas support.
struct GroupLevels: Hashable, Sendable {
  var group: GroupID
  var level: FeatureLevel
  /// By address; `nil`: no answer.
  var known: [String: FeatureLevel?]

  /// The highest level that all replicas support; `nil`: not all answer.
  var leastKnown: FeatureLevel? {
    var least = FeatureLevel.newest
    for known in known.values {
      guard let known else { return nil }
      least = min(least, known)
    }
    return least
  }

  /// No group goes beyond what all nodes know, so that a refused confirmation leaves the way back
  /// open. The controllers' level must not exceed that of any group, because all groups read the
  /// configurations.
  static func target(of group: GroupLevels, among all: [GroupLevels]) -> FeatureLevel? {
    guard let known = group.leastKnown else { return nil }
    let least = all.compactMap(\.leastKnown).reduce(known, min)
    guard group.group == .none else { return least }
    return all.filter { $0.group != .none }.map(\.level).reduce(least, min)
  }
}

extension App {
  /// Shows the progress of a rolling upgrade. With --confirm, enables the new features.
  func upgrade() throws -> ExitCode {
    let configuration = try configuration()
    let groups = configuration.groups.keys.sorted() + [.none]
    let parties = try groups.map { try GroupParty(self, $0) }
    var all = try parties.map(levels(of:))
    if parsed.isOn("confirm") {
      if let silent = all.first(where: { $0.leastKnown == nil }) {
        throw Failure(
          .no, "\(Self.name(silent.group)): \(Self.missing(silent)). Nothing was changed")
      }
      for (place, party) in parties.enumerated() {
        guard let target = GroupLevels.target(of: all[place], among: all),
          target > all[place].level
        else { continue }
        _ = try reply(
          .membership(party.group, party.record, .raise(to: target)), refusedCode: .no)
        all[place].level = target
      }
    }
    show(json(all), lines(all))
    guard parsed.isOn("confirm"), all.contains(where: { $0.level < .newest }) else { return .done }
    Console.message("shardkv-cli: the upgrade is not confirmed: upgrade all nodes first")
    return .no
  }

  func levels(of party: GroupParty) throws(Failure) -> GroupLevels {
    let leader = try party.roster().leader
    let addresses = leader.replicas.map(\.peer)
    var known = Dictionary(addresses.map { ($0, FeatureLevel?.none) }) { first, _ in first }
    let replicas = clients.statuses(of: addresses, timeout: min(timeout, 1_500_000_000))
    for (address, status) in replicas { known[address] = .some(status.knownLevel) }
    return GroupLevels(group: party.group, level: leader.level, known: known)
  }

  private func lines(_ all: [GroupLevels]) -> [String] {
    let rows = all.map { levels in
      [
        levels.group == .none ? "controllers" : "\(levels.group)", "\(levels.level)",
        levels.leastKnown.map { "\($0)" } ?? "?",
      ]
    }
    return table(["GROUP", "USES", "KNOWN TO ALL"], rows, right: [1, 2]) + Self.advice(all)
  }

  static func advice(_ all: [GroupLevels]) -> [String] {
    let silent = all.filter { $0.leastKnown == nil }
    if !silent.isEmpty { return silent.map { "\(name($0.group)): \(missing($0))." } }
    let older = all.flatMap { levels in
      levels.known.filter { $0.value ?? .zero < .newest }.keys.sorted()
    }
    if !older.isEmpty {
      return ["Nodes that still need the upgrade: \(older.joined(separator: ", "))."]
    }
    guard all.contains(where: { $0.level < .newest }) else {
      return ["All groups use all features of this version."]
    }
    return [
      "All nodes are upgraded. 'shardkv-cli upgrade --confirm' enables the new features. You "
        + "cannot return to the previous version afterwards."
    ]
  }

  private static func name(_ group: GroupID) -> String {
    group == .none ? "The controllers" : "Group \(group)"
  }

  private static func missing(_ levels: GroupLevels) -> String {
    let silent = levels.known.filter { $0.value == nil }.keys.sorted()
    return "\(silent.joined(separator: ", ")) \(silent.count == 1 ? "does" : "do") not answer, so "
      + "the version there is unknown"
  }

  private func json(_ all: [GroupLevels]) -> JSON {
    JSON.fields([
      "groups": .array(
        all.map { levels in
          JSON.fields([
            "group": .integer(Int(levels.group.rawValue)), "level": .integer(levels.level.number),
            "replicas": .array(
              levels.known.keys.sorted().map { address in
                JSON.fields([
                  "address": .string(address),
                  "knownLevel": (levels.known[address] ?? nil).map { .integer($0.number) } ?? .null,
                ])
              }),
          ])
        }),
      "newest": .integer(FeatureLevel.newest.number),
    ])
  }
}

extension FeatureLevel {
  fileprivate var number: Int { Int(rawValue) }
}
