import KVArguments
import KVBasics
import KVJSON
import KVRedisCommands
import KVShardMap

let evictionCommand = Command(
  "eviction", operands: "[POLICY]", count: 0...1,
  summary: "Choose whether a database deletes keys when memory runs out.",
  flags: [
    Flag(
      "database", value: "NUMBER", default: "0", variable: "",
      help: "The database of Redis clients, 0 to \(DatabaseNames.count - 1).")
  ],
  details: """
    noeviction       keep all keys, and refuse writes when memory runs out (the default)
    allkeys-lru      delete the keys that were not used for the longest time
    allkeys-lfu      delete the keys that are used least often
    allkeys-random   delete any keys
    volatile-lru, volatile-lfu, volatile-random
                     the same, but only keys with a deadline
    volatile-ttl     delete keys with a deadline, and first those that expire soonest

    Without POLICY, this shows the policies of all databases. Use eviction only for databases from
    which any key may disappear, such as caches.
    Example: shardkv-cli eviction allkeys-lru --database 1
    """)

extension App {
  func eviction() throws -> ExitCode {
    guard let typed = parsed.operands.first else { return try showEviction() }
    let database = try parsed.integer("database", in: 0...DatabaseNames.count - 1) ?? 0
    let policy = try Self.evictionPolicy(typed)
    let name = policy?.name ?? EvictionPolicy.none
    return try set(
      .eviction(database: database, policy), since: policy?.level ?? .eviction,
      [
        .init(name: "database", value: .integer(database)),
        .init(name: "policy", value: .string(name)),
      ],
      policy == nil
        ? "database \(database) keeps all keys"
        : "database \(database) deletes keys by the policy \(name) when memory runs out")
  }

  private func showEviction() throws -> ExitCode {
    let policies = try configuration().goal.eviction.sorted { $0.key < $1.key }
    show(
      .array(
        policies.map { database, policy in
          .object([
            .init(name: "database", value: .integer(database)),
            .init(name: "policy", value: .string(policy.name)),
          ])
        }),
      policies.isEmpty
        ? ["All databases keep all keys."] : policies.map { EvictionPolicy.sentence($0, $1) })
    return .done
  }

  /// - Returns: `nil` for `noeviction`.
  static func evictionPolicy(_ typed: String) throws(Failure) -> EvictionPolicy? {
    let name = trimmed(typed).lowercased().replacing("_", with: "-")
    if name == EvictionPolicy.none { return nil }
    if let policy = EvictionPolicy(name: name) { return policy }
    let names = [EvictionPolicy.none] + EvictionPolicy.allCases.map(\.name)
    throw Failure(
      .usage, "there is no policy '\(typed)': choose one of \(names.joined(separator: ", "))")
  }
}

extension EvictionPolicy {
  /// What a database with a policy does.
  static func sentence(_ database: Int, _ policy: EvictionPolicy) -> String {
    "Database \(database) deletes keys by the policy \(policy.name) when memory runs out."
  }
}
