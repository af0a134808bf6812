import KVArguments
import KVBasics
import KVJSON
import KVRESP
import KVRedisCommands

/// Commands for a key's time to live, named after those of Redis.
let lifetimeCommands = [
  Command(
    "incr", operands: "KEY [N]", count: 1...2,
    summary: "Add 1 or N to a number, and print the result; a missing key starts at 0.",
    details: """
      If the value is not a 64-bit integer, or the sum would not be one, nothing changes and the
      exit code is 1. The number never rises twice, also if an answer is lost.
      Examples: shardkv-cli incr visits
                shardkv-cli incr stock -3
      """),
  Command(
    "ttl", operands: "KEY", count: 1...1, summary: "Print how long until a key expires.",
    details: """
      In seconds, such as 59.987s, or 'none' if the key does not expire.
      """),
  Command(
    "expire", operands: "KEY DURATION", count: 2...2, summary: "Delete a key after a time.",
    details: """
      The time starts now and replaces an earlier one; 0 deletes the key at once. 'put' and 'cas'
      remove the time to live, as SET does; 'append' and 'incr' keep it.
      Example: shardkv-cli expire session:17 30m
      """),
  Command(
    "persist", operands: "KEY", count: 1...1, summary: "Remove the time to live of a key.",
    details: "Exit code 1 if the key does not exist or does not expire."),
]

extension App {
  func increment() throws -> ExitCode {
    let key = try key()
    let amount = parsed.operands.count > 1 ? trimmed(parsed.operands[1]) : "1"
    guard let number = Int64(amount) else {
      throw Failure(.usage, "'\(amount)' is not a 64-bit integer")
    }
    let value: Int64
    if let before = try change(key, "INCRBY", "\(number)", createsKey: true) {
      let old = before.value.flatMap { Int64(String(decoding: $0, as: UTF8.self)) }
      value = (old ?? 0) &+ number
    } else {
      value = try self.number(KeyedCommand("INCRBY", key, "\(number)"), key)
    }
    report(key, ["value": .integer(Int(value))], "\(value)", after: "The value is \(value) now.")
    return .done
  }

  func timeToLive() throws -> ExitCode {
    let key = try key()
    let life = try number(KeyedCommand("PTTL", key), key)
    // Redis returns -2 if the key does not exist, and -1 if it does not expire.
    let isThere = life != -2
    let left: JSON = life < 0 ? .null : .integer(Int(life))
    if isJSON || isThere {
      report(key, ["exists": .bool(isThere), "ttlMs": left], Self.seconds(life) ?? "none")
    }
    return isThere ? .done : missing(key)
  }

  func expire() throws -> ExitCode {
    let key = try key()
    let life: UInt64
    do {
      life = try Quantity.milliseconds(parsed.operands[1])
    } catch {
      throw Failure(
        .usage,
        "'\(parsed.operands[1])' is not a duration: \(error); give one such as 500ms, 30s, 5m or "
          + "12h")
    }
    if let before = try change(key, "PEXPIRE", "\(life)"), before.version > 0 {
      return try applied(true, key)
    }
    return try applied(try number(KeyedCommand("PEXPIRE", key, "\(life)"), key) == 1, key)
  }

  func persist() throws -> ExitCode {
    let key = try key()
    let life = try number(KeyedCommand("PTTL", key), key)
    // See `ttl`.
    var (isThere, isChanged) = (true, true)
    if try life < 0 || change(key, "PERSIST") == nil {
      // Sent even if there is nothing to remove, to check the user's rights.
      let commands = [KeyedCommand("EXISTS", key), KeyedCommand("PERSIST", key)]
      let replies = try ask(commands, key: key)
      isThere = try number(replies.first, key) == 1
      isChanged = try number(replies.last, key) == 1
    }
    if isThere, !isChanged {
      if isJSON { report(key, ["applied": .bool(false)], "") }
      Console.message("shardkv-cli: key \(shown(key)) does not expire")
      return .no
    }
    return try applied(isChanged, key)
  }

  private func applied(_ isApplied: Bool, _ key: [UInt8]) throws(Failure) -> ExitCode {
    if isJSON || isApplied {
      report(key, ["applied": .bool(isApplied)], "OK", after: "The change was applied.")
    }
    return isApplied ? .done : missing(key)
  }

  func missing(_ key: [UInt8]) -> ExitCode {
    Console.message("shardkv-cli: key \(shown(key)) not found")
    return .no
  }

  func document(_ key: [UInt8], _ fields: [JSON.Field]) -> JSON {
    .object([JSON.Field(name: "key", value: .bytes(key))] + fields)
  }

  /// Prints the result of a command on a key.
  func report(
    _ key: [UInt8], _ fields: KeyValuePairs<String, JSON>, _ text: String,
    after effect: String? = nil
  ) {
    let fields = fields.map { JSON.Field(name: $0.key, value: $0.value) }
    Console.line(isJSON ? document(key, fields).text : text, after: effect)
  }

  /// `59.987s`, which `expire` accepts; `nil`: Redis returned a special value.
  static func seconds(_ milliseconds: Int64) -> String? {
    guard milliseconds >= 0 else { return nil }
    var digits = String(milliseconds % 1_000 + 1_000).dropFirst()
    while digits.last == "0" { digits.removeLast() }
    return "\(milliseconds / 1_000)\(digits.isEmpty ? "" : "." + digits)s"
  }
}
