import KVArguments
import KVBasics
import KVJSON
import KVRESP
import KVRedisCommands
import KVShardMap

let transactCommand = Command(
  "transact", operands: "COMMAND …", count: 1...TransactRequest.commandsMax,
  summary: "Carry out several commands in one step, if conditions hold.",
  flags: [
    requestOption("if", "KEY=VALUE", "Only if KEY has this value. KEY ends at the first '='."),
    requestOption("if-absent", "KEY", "Only if KEY does not exist."),
    requestOption(
      "if-revision", "KEY=N", "Only if KEY has not changed since 'get --json' showed this revision."
    ),
    requestOption("if-lock", "LOCK", "Only while this lock is held: SHARDKV_LOCK of 'lock'."),
  ],
  details: """
    Each COMMAND is one argument: a Redis command that changes keys, with words as in a shell. All
    of them are carried out, or none. Give each condition as often as you need it. If one does not
    hold, the exit code is 1, and you see what the keys of all conditions contain. The keys can be
    in any groups; with a common tag in braces, here {shop}, the transaction is faster.
    Example: shardkv-cli transact --if-absent {shop}:order:7 \\
               'SET {shop}:order:7 ada' 'INCRBY {shop}:stock -1'
    """)

/// A flag without a variable, because it is specific to one request.
func requestOption(_ name: String, _ placeholder: String, _ help: String) -> Flag {
  Flag(name, value: placeholder, variable: "", help: help)
}

extension App {
  func transact() throws -> ExitCode {
    let request = TransactRequest(
      conditions: try Self.conditions(parsed),
      commands: try parsed.operands.map { try Self.command($0) })
    switch try answer(to: request) {
    case .applied(let revision):
      let document = JSON.fields(["applied": .bool(true), "revision": .count(revision)])
      Console.line(isJSON ? document.text : "OK", after: "The commands were carried out.")
      return .done
    case .refused(var found):
      let locks: [KeyCondition] = request.conditions.filter { [$0].level.allowsNamespaces }
      found.removeAll { key in locks.contains { $0.key == key.key } }
      if isJSON { Console.line(Self.json(found).text) }
      Console.message("shardkv-cli: a condition does not hold, and nothing was changed:")
      if !locks.isEmpty,
        case .refused? = try? answer(to: TransactRequest(conditions: locks, commands: []))
      {
        Console.message("  the lock is no longer held")
      }
      for key in found { Console.message("  " + Self.text(key)) }
      return .no
    case .failed(let text): throw Failure(.no, "nothing was changed: \(reason(text))")
    }
  }

  /// Executes a transaction at most once.
  func answer(to request: TransactRequest) throws(Failure) -> TransactAnswer {
    if let problem = request.problem { throw Failure(.usage, problem) }
    let body = try reply(.transact(nil, request), refusedCode: .no)
    guard case .redis(let bytes) = body, let answer = try? TransactAnswer(encoded: bytes) else {
      throw unexpected(body)
    }
    return answer
  }

  static func command(_ line: String) throws(Failure) -> [[UInt8]] {
    let words = try ShellWords.split(line)
    do throws(CommandError) {
      let description = try CommandTable.standard.command(for: RESPRequest(words))
      guard let command = KeyedCommand(words), command.isWrite else {
        throw CommandError("\(description.name) does not change keys")
      }
    } catch {
      throw Failure(
        .usage,
        "'\(line)': \(reason(error.text)). Each command is one argument, such as 'SET order:7 ada'")
    }
    return words
  }

  static func conditions(_ parsed: ParsedCommand) throws(Failure) -> [KeyCondition] {
    var conditions: [KeyCondition] = []
    for (name, text) in parsed.flags {
      let value = Array(text.utf8)
      let sign = UInt8(ascii: "=")
      switch name {
      case "if":
        guard let end = value.firstIndex(of: sign) else {
          throw Failure(.usage, "--if needs KEY=VALUE; for a missing key, use --if-absent KEY")
        }
        conditions.append(
          KeyCondition(key: Array(value[..<end]), .value(Array(value[(end + 1)...]))))
      case "if-revision":
        guard let end = value.lastIndex(of: sign),
          let revision = UInt64(String(decoding: value[(end + 1)...], as: UTF8.self))
        else { throw Failure(.usage, "--if-revision needs KEY=N with a whole number N") }
        conditions.append(KeyCondition(key: Array(value[..<end]), .revision(revision)))
      case "if-absent": conditions.append(KeyCondition(key: value, .absent))
      case "if-lock": conditions.append(try LockText.condition(text))
      default: break
      }
    }
    return conditions
  }

  static func json(_ found: [FoundKey]) -> JSON {
    JSON.fields([
      "applied": .bool(false),
      "found": .array(
        found.map { key in
          let exists = key.version > 0
          return .fields([
            "key": .bytes(key.key), "exists": .bool(exists),
            "value": key.value.map { .bytes($0) } ?? .null,
            "version": exists ? .count(key.version) : .null,
            "revision": exists ? .count(key.revision) : .null,
          ])
        }),
    ])
  }

  static func text(_ found: FoundKey) -> String {
    guard found.version > 0 else { return "\(shown(found.key)) does not exist" }
    let value = found.value.map { "contains \(shown($0))" } ?? "exists"
    return "\(shown(found.key)) \(value), revision \(found.revision)"
  }
}
