import KVArguments
import KVBasics
import KVClerk
import KVShardMap
import KVSimulation
import KVWire
import Testing

@testable import shardkv_cli

/// `transact`, and the changes of one key that happen at most once.
struct TransactTests {
  @Test func wordsAreReadAsByAShell() throws {
    let cases: [(String, [String])] = [
      ("SET order:7 ada", ["SET", "order:7", "ada"]), ("  a\t b\n", ["a", "b"]), ("", []),
      (#"SET a "two words""#, ["SET", "a", "two words"]), ("SET a ''", ["SET", "a", ""]),
      (#"a'b c'd"e f"\ g"#, [#"ab cde f g"#]), (#""a\"b\\c\d\$""#, [#"a"b\c\d$"#]),
      (#"'a\"b'"#, [#"a\"b"#]), ("größe", ["größe"]),
    ]
    for (line, words) in cases {
      #expect(try ShellWords.split(line) == words.map { Array($0.utf8) }, "\(line)")
    }
    for line in ["'a", "\"a", "a\\", #""a\""#] {
      #expect(throws: Failure.self) { try ShellWords.split(line) }
    }
  }

  @Test func aCommandThatCannotBeCarriedOutIsRefused() throws {
    #expect(try App.command("incrby stock -1").count == 3)
    let cases = [
      ("SETT a b", "unknown command"), ("SET", "wrong number of arguments"),
      ("GET a", "does not change keys"), ("PING", "does not change keys"), ("", "empty"),
    ]
    for (line, reason) in cases {
      let failure = #expect(throws: Failure.self) { try App.command(line) }
      #expect(failure?.code == .usage && failure?.message.contains(reason) == true, "\(line)")
    }
  }

  @Test func eachConditionCounts() throws {
    let arguments = [
      "transact", "--if-absent", "a", "--json", "--if=b=c=d", "--if-absent=e", "DEL a",
      "--if-revision", "f=g=88", "--", "--if-absent", "h",
    ]
    func key(_ key: String, _ state: KeyCondition.State) -> KeyCondition {
      KeyCondition(key: Array(key.utf8), state)
    }
    func parsed(_ arguments: [String]) throws -> ParsedCommand {
      guard case .run(let parsed) = commandTable.parse(arguments, environment: [:]) else {
        throw UsageError("the table refuses \(arguments)")
      }
      return parsed
    }
    #expect(try parsed(arguments).operands == ["DEL a", "--if-absent", "h"])
    #expect(
      try App.conditions(parsed(arguments)) == [
        key("a", .absent), key("b", .value(Array("c=d".utf8))), key("e", .absent),
        key("f=g", .revision(88)),
      ])
    for wrong in [["--if", "a"], ["--if-revision", "a"], ["--if-revision", "a=b"]] {
      #expect(throws: Failure.self) { try App.conditions(parsed(["transact", "DEL a"] + wrong)) }
    }
  }

  @Test func whatWasFoundIsShown() {
    let there = FoundKey(key: [0x61], value: [0x62], version: 3, revision: 88)
    let gone = FoundKey(key: [0x63], value: nil, version: 0, revision: 0)
    #expect(App.text(there) == #""a" contains "b", revision 88"#)
    #expect(App.text(gone) == #""c" does not exist"#)
    #expect(
      App.json([there, gone]).text
        == #"{"applied":false,"found":[{"key":"a","exists":true,"value":"b","version":3,"#
        + #""revision":88},{"key":"c","exists":false,"value":null,"version":null,"revision":null}]}"#
    )
  }

  private static let group = GroupID(1)

  private func lab(_ change: (inout LabCluster.Settings) -> Void) throws -> LabCluster {
    var settings = LabCluster.Settings(
      layout: try #require(ShardLayout(mapping: .slots, shardCount: 4)))
    change(&settings)
    let lab = LabCluster(settings)
    try lab.join([Self.group])
    return lab
  }

  private static func change(_ amount: Int = 1) -> NumberedChange {
    let key = Array("visits".utf8)
    return NumberedChange(
      [Array("INCRBY".utf8), key, Array("\(amount)".utf8)], key: key, createsKey: true)
  }

  /// Several clients count at the same time, while a tenth of all messages is lost. Each count is
  /// made once, and each client learns its own result.
  @Test(arguments: 1...3 as ClosedRange<UInt64>)
  func countsAreMadeOnce(seed: UInt64) throws {
    let lab = try lab {
      $0.isUnreliable = true
      $0.seed = seed
    }
    final class Counter {
      var change = TransactTests.change()
      var isWaiting = false
      var results: [Int] = []
    }
    let counters = (0..<3).map { _ in (Counter(), lab.cluster.addClient()) }
    let countsEach = 12
    while counters.contains(where: { $0.0.results.count < countsEach }) {
      for (counter, client) in counters
      where !counter.isWaiting && counter.results.count < countsEach {
        counter.isWaiting = true
        lab.cluster.submit(counter.change.operation, by: client, timeout: 60_000_000_000) {
          counter.isWaiting = false
          do {
            switch try counter.change.take($0) {
            case .goesOn: return
            case .done(let before):
              let old = before.value.flatMap { Int(String(decoding: $0, as: UTF8.self)) }
              counter.results.append((old ?? 0) + 1)
            // The others were faster each time.
            case .notPossible: break
            }
            counter.change = TransactTests.change()
          } catch {
            lab.simulator.fail(.wrongResult, "\(error)")
          }
        }
      }
      try lab.run(milliseconds: 5)
    }
    #expect(counters.flatMap(\.0.results).sorted() == Array(1...3 * countsEach))
    #expect(try lab.makeClient().get("visits") == "\(3 * countsEach)")
  }

  private func finish(_ change: NumberedChange, _ client: LabClient) throws
    -> NumberedChange.Progress
  {
    var change = change
    while true {
      let progress = try change.take(client.outcome(of: change.operation))
      if progress != .goesOn { return progress }
    }
  }

  @Test func anImpossibleChangeSaysWhy() throws {
    let lab = try lab { _ in }
    let client = lab.makeClient()
    try client.put("visits", "many")
    let failure = #expect(throws: Failure.self) { try finish(Self.change(), client) }
    #expect(failure?.code == .no && failure?.message.contains("not an integer") == true)
    let key = Array("none".utf8)
    let persist = NumberedChange([Array("PERSIST".utf8), key], key: key, createsKey: false)
    let nothing = FoundKey(key: key, value: nil, version: 0, revision: 0)
    #expect(try finish(persist, client) == .done(before: nothing))
  }

  /// Neither released nodes nor new ones whose upgrade is not confirmed carry out transactions.
  @Test func beforeAnUpgradeNothingIsDone() throws {
    let lab = try lab { $0.programLevel = .three }
    let client = lab.makeClient()
    try client.put("visits", "1")
    #expect(try finish(Self.change(), client) == .notPossible)
    let request = TransactRequest(commands: [["DEL", "visits"].map { Array($0.utf8) }])
    for server in [nil] + lab.servers(of: Self.group).map(Optional.some) {
      if let server { lab.upgrade(server) }
      // It finds the leader. A transaction that was sent to a stopped one has an unknown outcome.
      #expect(try client.get("visits") == "1")
      guard case .failed(let error) = try client.outcome(of: .transact(nil, request)) else {
        Issue.record("the transaction was carried out")
        return
      }
      #expect(error.needsUpgrade && error.message.contains("shardkv-cli upgrade"))
    }
    #expect(try finish(Self.change(), client) == .notPossible)
    #expect(try client.get("visits") == "1")

    let record = try lab.query().groups[Self.group]
    try lab.require("the upgrade is confirmed") {
      let raise = ClerkOperation.membership(Self.group, record, .raise(to: .newest))
      return if case .reply(.done)? = try? client.outcome(of: raise) { true } else { false }
    }
    try lab.require("the group uses transactions") {
      if case .done? = try? finish(Self.change(4), client) { true } else { false }
    }
    #expect(try client.get("visits") == "5")
  }
}
