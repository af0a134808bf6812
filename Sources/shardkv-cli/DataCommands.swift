import KVArguments
import KVBasics
import KVClerk
import KVClusterView
import KVJSON
import KVRedisCommands
import KVShardMap
import KVWire

extension ReadConsistency {
  /// Parses `--from-any` and `--stale`.
  init(_ parsed: ParsedCommand) throws(UsageError) {
    switch (parsed.isOn("from-any"), parsed.isOn("stale")) {
    case (false, false): self = .linearizable
    case (true, false): self = .linearizableAnywhere
    case (false, true): self = .stale
    case (true, true):
      throw UsageError("use only one of --from-any (newest value) and --stale (maybe an old value)")
    }
  }
}

extension App {
  func get() throws -> ExitCode {
    let key = try key()
    switch try reply(.get(key: key, try ReadConsistency(parsed))) {
    case .stale(let answer):
      show(key, answer.value, ["version": .count(answer.version), "ageMs": .count(answer.age)])
      guard answer.value != nil else {
        Console.message("shardkv-cli: key \(shown(key)) did not exist \(answer.age) ms ago")
        return .no
      }
      if !isJSON { Console.message("age: \(answer.age) ms") }
      return .done
    case .value(let value, let version, let revision):
      show(
        key, value,
        revision > 0
          ? ["version": .count(version), "revision": .count(revision)]
          : ["version": .count(version)])
      return .done
    case .noKey:
      if isJSON { show(key, nil, [:]) }
      return missing(key)
    case let body: throw unexpected(body)
    }
  }

  private func show(_ key: [UInt8], _ value: [UInt8]?, _ fields: KeyValuePairs<String, JSON>) {
    if isJSON {
      let value = JSON.Field(name: "value", value: value.map { .bytes($0) } ?? .null)
      Console.line(
        document(key, [value] + fields.map { .init(name: $0.key, value: $0.value) }).text)
    } else if let value {
      Console.data(value)
      if Console.isTerminal { Console.data([UInt8(ascii: "\n")]) }
    }
  }

  func put() throws -> ExitCode {
    let value = try value(1)
    guard let life = try parsed.milliseconds("ttl") else { return try write(.put(value: value)) }
    guard life > 0 else { throw Failure(.usage, "--ttl is a time above zero, such as 30m") }
    let key = try key()
    let words = [Array("SET".utf8), key, value, Array("PX".utf8), Array("\(life)".utf8)]
    switch try answer(to: TransactRequest(commands: [words], answersVersion: true)) {
    case .applied(let version): return written(key, version)
    case .failed(let text): throw Failure(.no, "key \(shown(key)): \(reason(text))")
    case .refused: throw Failure(.internalError, "unexpected answer of the store")
    }
  }

  private func written(_ key: [UInt8], _ version: UInt64) -> ExitCode {
    let fields: KeyValuePairs<String, JSON> = ["applied": .bool(true), "version": .count(version)]
    report(key, fields, "OK", after: "The write was applied.")
    return .done
  }

  func write(_ operation: WriteOperation) throws -> ExitCode {
    let key = try key()
    switch try reply(.write(key: key, operation)) {
    case .written(.written(let version)): return written(key, version)
    case .written(let answer):
      if isJSON { report(key, ["applied": .bool(false)], "") }
      guard answer == .compareFailed else { return missing(key) }
      Console.message(
        "shardkv-cli: key \(shown(key)) does not hold the expected value, nothing changed")
      return .no
    case let body: throw unexpected(body)
    }
  }

  func compareAndSet() throws -> ExitCode {
    let isAbsent = parsed.isOn("absent")
    guard parsed.operands.count == (isAbsent ? 2 : 3) else {
      throw Failure(.usage, "cas takes KEY OLD NEW, or KEY NEW with --absent")
    }
    if !isAbsent, parsed.operands[1] == "-", parsed.operands[2] == "-" {
      throw Failure(.usage, "only one of OLD and NEW can come from standard input")
    }
    let expected = isAbsent ? nil : try value(1)
    return try write(.compareAndSet(expected: expected, value: try value(isAbsent ? 1 : 2)))
  }

  func locate() throws -> ExitCode {
    let key = try key()
    let view = try clusterView(needsConfiguration: true)
    guard let configuration = view.configuration else {
      throw Failure(.unavailable, "the controllers sent no configuration")
    }
    let shard = configuration.layout.shard(of: key)
    let assignment = configuration.shards[shard.index]
    let owner = configuration.owner(of: shard)
    let group = view.groups.first { $0.group == owner && $0.group != .none }
    let state = group?.report(of: shard)?.status.name
    let slot = configuration.layout.mapping.followsSlots ? ShardLayout.slot(of: key) : nil
    let addresses = configuration.groups[owner]?.replicas.map(\.peer) ?? []
    let next = configuration.nextOwner(of: shard)
    let plan = next == owner ? "" : "  (until group \(next) has a copy of the shard)"
    let rows =
      (slot.map { [["slot", "\($0)"]] } ?? []) + [
        ["shard", "\(shard)" + (state.map { "  (\($0))" } ?? "")],
        ["group", owner == .none ? "none: no group has joined" : "\(owner)\(plan)"],
        ["leader", group?.leaderAddress ?? "none right now"],
        ["replicas", addresses.joined(separator: " ")],
        ["since", "configuration \(assignment.since) (newest: \(configuration.number))"],
      ]
    show(
      JSON.fields([
        "key": .bytes(key), "slot": slot.map { .integer($0) } ?? .null,
        "shard": .integer(shard.index), "group": .integer(Int(owner.rawValue)),
        "status": state.map { .string($0) } ?? .null,
        "leader": group?.leaderAddress.map { .string($0) } ?? .null,
        "replicas": .array(addresses.map { .string($0) }),
        "configuration": .count(configuration.number.rawValue),
        "since": .count(assignment.since.rawValue), "nextGroup": .integer(Int(next.rawValue)),
      ]), table(["key", shown(key)], rows))
    return owner == .none ? .no : .done
  }
}
