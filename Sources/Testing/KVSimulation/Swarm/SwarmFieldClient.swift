import KVClerk
import KVRESP
import KVRedisCommands
import KVStoreRequests

/// The only writer of a hash whose fields have deadlines. Each of its transactions asks for the
/// group's time, reads the whole hash and changes one field, so that it knows what must be there.
final class SwarmFieldClient: SwarmUser {
  private struct Field: Equatable {
    var value: String
    /// In milliseconds since 1970; -1: none.
    var deadline: Int64 = -1
  }

  private enum Change {
    case set(Field, lifetime: Int64?)
    case expire(lifetime: Int64)
    case persist, delete
  }

  private static let names: [String] = (0..<12).map { "f\($0)" }
  /// The lifetime of the key whose deadline shows the time, in milliseconds.
  private static let probeLifetime: Int64 = 100_000_000

  private var fields: [String: Field] = [:]
  /// The latest deadline that only the group's own clock can have passed when a transaction over
  /// several groups found its field missing.
  private var passed: Int64 = 0
  /// What the names of the present keys begin with. All kinds of layouts keep them in one shard.
  private var prefix: String = ""

  func begin() {
    renew()
    step()
  }

  private func renew() {
    let letter: Unicode.Scalar = Unicode.Scalar(UInt8(65 + generator.next(in: 0..<26)))
    (prefix, fields, passed) = ("\(letter){\(generator.next())}", [:], 0)
  }

  private func step() {
    let name: String = Self.names[generator.next(in: Self.names.indices)]
    let lifetime: Int64 = Int64(generator.next(in: 1...(generator.chance(0.5) ? 200 : 4_000)))
    let field: Field = Field(value: "\(generator.next())" + String(repeating: "x", count: 150))
    let changes: [Change] = [
      .set(field, lifetime: lifetime), .set(field, lifetime: lifetime), .set(field, lifetime: nil),
      .expire(lifetime: lifetime), .persist, .delete,
    ]
    let change: Change = changes[generator.next(in: changes.indices)]
    let all: String = "FIELDS \(Self.names.count) \(Self.names.joined(separator: " "))"
    var lines: [String] = [
      "SET \(prefix)time 1 PX \(Self.probeLifetime)", "PEXPIRETIME \(prefix)time",
      "HLEN \(prefix)", "HGETEX \(prefix) \(all)", "HPEXPIRETIME \(prefix) \(all)",
      line(change, of: name),
    ]
    // With keys of other groups, the hash is locked for a while.
    let isSpread: Bool = generator.chance(0.3)
    if isSpread { lines += ["INCR Afields", "INCR Bfields"] }
    let commands: [KeyedCommand] = lines.compactMap { line in
      KeyedCommand(line.split(separator: " ").map { Array($0.utf8) })
    }
    let request: StoreRequest = .multiExec(Transaction(commands: commands))
    let operation: ClerkOperation = .redis(
      cluster.plan.layout.shard(of: Array(prefix.utf8)), work: request.encoded(), isWrite: true)
    ask(operation) { [unowned self] outcome in
      switch outcome {
      case .failed(let error): if error.mayHaveBeenApplied { renew() }
      case .reply(let body):
        if case .multiExec(.result(.applied(let replies)))? = SwarmTransactor.result(body) {
          check(replies, isSpread: isSpread, then: change, of: name)
        }
      }
      pause(40) { [unowned self] in step() }
    }
  }

  private func line(_ change: Change, of name: String) -> String {
    switch change {
    case .set(let field, nil): "HSET \(prefix) \(name) \(field.value)"
    case .set(let field, let lifetime?):
      "HSETEX \(prefix) PX \(lifetime) FIELDS 1 \(name) \(field.value)"
    case .expire(let lifetime): "HPEXPIRE \(prefix) \(lifetime) FIELDS 1 \(name)"
    case .persist: "HPERSIST \(prefix) FIELDS 1 \(name)"
    case .delete: "HGETDEL \(prefix) FIELDS 1 \(name)"
    }
  }

  private func check(_ replies: [RESPReply], isSpread: Bool, then change: Change, of name: String) {
    guard replies.count >= 6, case .integer(let end) = replies[1],
      case .array(let deadlines) = replies[4],
      !replies[5].isError
    else {
      return cluster.simulator.fail(.wrongResult, "the hash \(prefix) got \(replies)")
    }
    let now: Int64 = end - Self.probeLifetime
    if isSpread {
      // Its commands run at the time of its beginning, but see what has expired until its lock.
      let missing: [Int64] = zip(Self.names, deadlines).compactMap { name, reply in
        reply == .integer(-2) ? fields[name]?.deadline : nil
      }
      passed = max(passed, missing.filter { $0 >= now }.max() ?? 0)
    } else if now <= passed {
      return cluster.simulator.fail(
        .wrongResult, "at \(now), a field of \(prefix) that expires at \(passed) is gone")
    }
    for name in Self.names where 0..<max(now, passed + 1) ~= fields[name]?.deadline ?? -1 {
      fields[name] = nil
      counters[.expiredFields] += 1
    }
    let expected: [RESPReply] = [
      .integer(Int64(fields.count)),
      .array(Self.names.map { fields[$0].map { .bulk($0.value) } ?? .null }),
      .array(Self.names.map { .integer(fields[$0]?.deadline ?? -2) }),
    ]
    guard Array(replies[2...4]) == expected else {
      return cluster.simulator.fail(
        .wrongResult,
        "at \(now), the fields of \(prefix) are \(replies[2]) \(replies[4]) and not "
          + "\(expected[0]) \(expected[2]), or have other values"
      )
    }
    switch change {
    case .set(let field, let lifetime):
      fields[name] = Field(value: field.value, deadline: lifetime.map { now + $0 } ?? -1)
    case .expire(let lifetime): fields[name]?.deadline = now + lifetime
    case .persist: fields[name]?.deadline = -1
    case .delete: fields[name] = nil
    }
  }
}
