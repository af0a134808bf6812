extension Configuration {
  /// Whether the controllers had lost this configuration, and no group knew its cause and time.
  package var isReconstructed: Bool { cause == .created && number > .zero }

  /// The cause in words.
  package var reason: String {
    isReconstructed ? "unknown, restored from the groups" : cause.sentence
  }
}

extension ConfigurationCause {
  /// The cause in words, such as `join of group 3`.
  package var sentence: String {
    func names(_ groups: [GroupID]) -> String {
      (groups.count == 1 ? "group " : "groups ")
        + groups.map { "\($0)" }.joined(separator: ", ")
    }
    return switch self {
    case .created: "creation"
    case .join(let groups): "join of \(names(groups))"
    case .leave(let groups, let forced): "\(forced ? "forced " : "")leave of \(names(groups))"
    case .move(let shard, let group): "move of shard \(shard) to group \(group)"
    case .weight(let group, let weight): "weight \(weight) for group \(group)"
    case .policy(let policy): "policy \(policy.name)"
    case .drain(let groups): "drain of \(names(groups))"
    case .undrain(let groups): "undrain of \(names(groups))"
    case .rebalance: "rebalance"
    }
  }
}
