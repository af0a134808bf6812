import KVBasics
import KVEtcdMessages
import KVEtcdPort
import KVKeyspace
import KVLinks
import KVNode
import KVRESP
import KVRedisCommands
import KVShardMap
import Testing

@testable import KVSimulation

/// A request costs what it touches. These count the nodes and entries of maps that a whole cluster
/// visits for a request, with 1,000 and with 100,000 elements or keys.
struct RequestCostScenarios {
  private static let sizes = [1_000, 100_000]

  @Test func everyCommandHasACase() {
    let lists = [
      CommandCosts.independentOfSize, CommandCosts.withoutKeys, CommandCosts.ofClusters,
      CommandCosts.proportional,
    ]
    let table = CommandTable.standard
    let covered = lists.flatMap(CommandCosts.lines).compactMap { line in
      try? table.command(for: RESPRequest(line.split(separator: " ").map { Array($0.utf8) })).name
    }
    let rows = table.all.filter(\.subcommands.isEmpty).map(\.name)
    #expect(Set(rows).subtracting(covered + CommandCosts.exempt).sorted() == [])
  }

  @Test func inOneGroup() throws {
    let labs = try Self.sizes.map { try FilledLab(groups: 1, size: $0) }
    for line in CommandCosts.lines(CommandCosts.independentOfSize) {
      for form in [FilledLab.Form.alone, .besideWrite, .inTransaction, .inScript] {
        try expectEqualCost(of: "\(line), \(form)", labs) { try $0.send(line, form, at: 1) }
      }
    }
    for line in CommandCosts.lines(CommandCosts.withoutKeys) {
      for form in [FilledLab.Form.alone, .besideWrite, .inTransaction, .inScript] {
        try expectEqualCost(of: "\(line), \(form)", labs) { try $0.tryInEachDatabase(line, form) }
      }
    }
    for path in ["/metrics", "/status", "/health", "/"] {
      try expectEqualCost(of: path, labs) { try $0.get(path) }
    }
    try expectEqualCost(of: "status", labs) { _ = try $0.lab.lockNotice(1) }
    for line in CommandCosts.lines(CommandCosts.proportional) {
      // The elements of what the command before has deleted are removed in the background.
      for lab in labs { try #require(try (0..<1_000).contains { _ in try lab.visits {} == 0 }) }
      let counts = try labs.map { lab in try lab.visits { try lab.send(line, .alone, at: 1) } }
      #expect(counts[1] <= 3 * 100 * counts[0], "\(line): \(counts)")
      // This shows that the test notices a walk.
      #expect(line.hasPrefix("FLUSH") || !Self.isIndependent(counts), "\(line): \(counts)")
    }
  }

  @Test func fromAnotherGroup() throws {
    let labs = try Self.sizes.map { try FilledLab(groups: 2, size: $0) }
    for line in CommandCosts.lines(CommandCosts.independentOfSize) {
      for form in [FilledLab.Form.alone, .besideWrite, .inTransaction, .inScript] {
        try expectEqualCost(of: "\(line), \(form)", labs) { try $0.send(line, form, at: 2) }
      }
    }
    for line in CommandCosts.lines(CommandCosts.withoutKeys) {
      for form in [FilledLab.Form.alone, .besideWrite, .inTransaction, .inScript] {
        try expectEqualCost(of: "\(line), \(form)", labs) {
          try $0.tryInEachDatabase(line, form, at: 2)
        }
      }
    }
  }

  @Test func withKeysOfTwoGroups() throws {
    let labs = try Self.sizes.map { try FilledLab(groups: 2, size: $0) }
    for line in CommandCosts.lines(CommandCosts.overGroups) {
      for form in [FilledLab.Form.alone, .besideWrite, .inTransaction, .inScript] {
        try expectEqualCost(of: "\(line), \(form)", labs) { try $0.send(line, form, at: 2) }
      }
    }
  }

  @Test func commandsOfClusters() throws {
    let labs = try Self.sizes.map { size in
      let lab = try FilledLab(groups: 1, size: 0, redirects: true)
      try lab.fill(size, "MSET") { "{06S}\($0) 1" }
      return lab
    }
    #expect(try labs[1].client.ask("CLUSTER COUNTKEYSINSLOT 0") == .integer(100_000))
    for line in CommandCosts.lines(CommandCosts.ofClusters) {
      try expectEqualCost(of: line, labs) { try $0.send(line, .alone, at: 1) }
    }
  }

  /// Slots 0 and 1 are in one shard, and the keys of slot 1 lie around those of slot 0.
  @Test func keysOfASlotBehindThoseOfAnother() throws {
    let tag = try #require(
      (0...).lazy.map { "{z\($0)}" }.first { ShardLayout.slot(of: Array($0.utf8)) == 1 })
    let wanted = ["a\(tag)", "q:\(tag)", "q:\(tag):b"]
    let labs = try Self.sizes.map { size in
      let lab = try FilledLab(groups: 1, size: 0, redirects: true)
      try lab.fill(size, "MSET") { "q:{06S}:\($0) 1" }
      for key in wanted { _ = try lab.client.ask("SET \(key) 1") }
      return lab
    }
    try expectEqualCost(of: "GETKEYSINSLOT", labs) { lab in
      let keys = try lab.client.ask("CLUSTER GETKEYSINSLOT 1 9")
      #expect(keys == .array(wanted.map { .bulk(Array($0.utf8)) }))
    }
  }

  @Test func callsOfEtcd() throws {
    let labs = try Self.sizes.map { try EtcdLab(size: $0) }
    for method in EtcdMethod.allCases where method != .authenticate {
      let counts = try labs.map { lab in try lab.filled.visits { try lab.call(method) } }
      #expect(Self.isIndependent(counts), "\(method): \(counts)")
    }
  }

  private func expectEqualCost(
    of name: String, _ labs: [FilledLab], _ request: (FilledLab) throws -> Void
  ) throws {
    let counts = try labs.map { lab in try lab.visits { try request(lab) } }
    #expect(Self.isIndependent(counts), "\(name): \(counts)")
  }

  /// The larger maps have up to three times as many levels. Walking one takes 4,000 visits or more.
  private static func isIndependent(_ counts: [UInt64]) -> Bool {
    counts[1] <= min(3 * counts[0], counts[0] + 2_000) + 200
  }
}

/// Groups of one replica with the keys that ``CommandCosts`` describes.
private final class FilledLab {
  enum Form {
    case alone, besideWrite, inTransaction, inScript
  }

  let lab: TransactionLab
  let client: LabRedisClient
  /// A tag for the keys of each group.
  private let tags: [String]
  private var number = 2

  init(groups: Int, size: Int, redirects: Bool = false) throws {
    let lab = try TransactionLab(groups: groups, redirects: redirects, comparesStates: false)
    // The simulator hashes whole states, too.
    lab.lab.cluster.hashInterval = .max
    (self.lab, client) = (lab, try lab.client(at: 1))
    tags = try (1...groups).map { "{\(try lab.keys(of: $0)[0])}" }
    guard size > 0 else { return }
    let element = Self.element
    try fill(size, "HSET $hash") { "\(element($0)) 1" }
    try fill(size, "HSETEX $timed EX 99999 FIELDS 500") { "\(element($0)) 1" }
    try fill(size, "RPUSH $list", element)
    try fill(size, "SADD $set", element)
    try fill(size, "ZADD $zset") { "\($0) \(element($0))" }
    try fill(size, "GEOADD $geo") { "\(Double($0) / 1_000) 0 \(element($0))" }
    try fill(size, "MSET") { "\(tags[0])\($0) 1" }
    for first in stride(from: 1, through: size, by: 250) {
      try run((first..<first + 250).map { "XADD $stream \($0) job @0" })
    }
    try run([
      "XGROUP CREATE $stream busy 0", "XGROUP CREATE $stream new 0", "SADD $few @0 a",
      "XREADGROUP GROUP busy slow COUNT \(size - 5) STREAMS $stream >", "ZADD $zfew 1 @0 2 a",
      "XREADGROUP GROUP busy quick STREAMS $stream >", "SET $text abc", "SELECT 1",
    ])
    try fill(size, "MSETEX 500", suffix: "EX 99999") { "\(tags[0])\($0) 1" }
    for first in stride(from: 0, to: size / 10, by: 100) {
      try run((first..<first + 100).map { "HSETEX $h\($0) EX 99999 FIELDS 1 a 1" })
    }
    try run(["SELECT 0"])
  }

  /// Has 40 bytes, so that 100,000 fill 4,000 runs.
  private static func element(_ number: Int) -> String {
    String(repeating: "0", count: 40 - String(number).count) + String(number)
  }

  func fill(_ count: Int, _ head: String, suffix: String = "", _ words: (Int) -> String) throws {
    for first in stride(from: 0, to: count, by: 500) {
      let all = (first..<first + 500).map(words).joined(separator: " ")
      #expect(try !client.ask("\(expand(head)) \(all) \(suffix)").isError)
    }
  }

  private func run(_ lines: [String]) throws {
    #expect(try !lab.pipeline(lines.map(expand), by: client).contains(where: \.isError))
  }

  private func expand(_ line: String) -> String {
    line.split(separator: " ").map { word in
      if word.hasPrefix("@") { return Self.element(word == "@0" ? 0 : number) }
      let text = word.hasSuffix("#") ? "\(word.dropLast())\(number)" : String(word)
      if text.hasPrefix("%") { return tags[1] + text.dropFirst() }
      return text.hasPrefix("$") ? tags[0] + text.dropFirst() : text
    }.joined(separator: " ")
  }

  /// The visits for a request, and for whatever follows it within 20 ms.
  func visits(_ request: () throws -> Void) throws -> UInt64 {
    let before = ByteMap.visitCount
    try request()
    try lab.lab.run(milliseconds: 20)
    return ByteMap.visitCount - before
  }

  /// The write beside the command has a key of the group that is asked.
  private func lines(_ line: String, _ form: Form, at group: Int) -> [String] {
    if line.contains(where: "#@".contains) { number += 1 }
    let (command, key) = (expand(line), tags[group - 1] + "written")
    let call = command.split(separator: " ").joined(separator: ",")
    return switch form {
    case .alone: [command]
    case .besideWrite: ["INCR \(key)", command]
    case .inTransaction: ["MULTI", "INCR \(key)", command, "EXEC"]
    case .inScript: ["EVAL incr,k1;\(call) 1 \(key)"]
    }
  }

  /// Sends a command that must succeed.
  func send(_ line: String, _ form: Form, at group: Int) throws {
    client.address = try lab.leader(group).member.redis
    var reply = try #require(try lab.pipeline(lines(line, form, at: group), by: client).last)
    if form == .inTransaction, case .array(let replies) = reply { reply = replies[1] }
    guard case .error(let text, _) = reply else { return }
    let error = String(decoding: text, as: UTF8.self)
    #expect(error.hasPrefix("BUSYKEY") && line.hasPrefix("RESTORE"), "\(line), \(form): \(error)")
  }

  /// Sends a command that may fail or change its connection.
  func tryInEachDatabase(_ line: String, _ form: Form, at group: Int = 1) throws {
    client.address = try lab.leader(group).member.redis
    for database in 0...1 {
      _ = try lab.pipeline(["SELECT \(database)"] + lines(line, form, at: group), by: client)
      client.leave()
      try lab.lab.run(milliseconds: 5)
    }
  }

  /// Asks a copy of the first group's node at its HTTP port.
  func get(_ path: String) throws {
    let host = try lab.leader(1).host
    var node = try #require(host.process as? NodeProcess).node
    let (connection, now) = (
      ConnectionID(.http, 1 << 40), host.clock.moment(at: lab.lab.simulator.now)
    )
    let request = Array("GET \(path) HTTP/1.1\r\nHost: localhost\r\n\r\n".utf8)
    let effects = node.turn(
      now,
      [.link(.accepted(connection, from: "127.0.0.1:5")), .link(.received(connection, request))])
    let answered = effects.links.contains {
      if case .send(connection, let bytes) = $0 {
        bytes.starts(with: "HTTP/1.1 ".utf8)
      } else {
        false
      }
    }
    #expect(answered, "\(path)")
  }
}

/// A namespace of etcd's API with many keys, which also fill its history.
private final class EtcdLab {
  let filled: FilledLab
  private let process: EtcdProcess
  private var revision: Int64 = 1

  init(size: Int) throws {
    filled = try FilledLab(groups: 1, size: 0)
    process = EtcdProcess(filled.lab.lab.cluster, seed: 1)
    for first in stride(from: 0, to: size, by: 100) {
      let puts = (first..<first + 100).map { #"{"request_put":{"key":"\#(Self.text("k\($0)"))"}}"# }
      try call(.txn, #"{"success":[\#(puts.joined(separator: ","))]}"#)
      revision += 1
    }
    for id in 7...8 { try call(.leaseGrant, #"{"ID":\#(id),"TTL":9999}"#) }
  }

  private static func text(_ key: String) -> String { Base64.text(Array(key.utf8)) }

  /// Makes a call with small arguments.
  func call(_ method: EtcdMethod) throws {
    let (key, end, name) = (Self.text("k"), Self.text("l"), Self.text("election"))
    let leader = #"{"name":"\#(name)","key":"\#(Self.text("election/7"))","rev":\#(revision + 5)}"#
    let request =
      switch method {
      case .range: #"{"key":"\#(key)","range_end":"\#(end)","limit":9}"#
      case .put: #"{"key":"\#(key)"}"#
      case .deleteRange: #"{"key":"\#(key)"}"#
      case .txn:
        #"{"compare":[{"key":"\#(key)"}],"success":[{"request_put":{"key":"\#(key)"}}]}"#
      case .compact: #"{"revision":2}"#
      case .watch:
        #"{"create_request":{"key":"\#(key)","range_end":"\#(end)","start_revision":\#(revision)}}"#
      case .leaseGrant: #"{"TTL":9999}"#
      case .leaseRevoke: #"{"ID":8}"#
      case .leaseKeepAlive, .leaseTimeToLive: #"{"ID":7}"#
      case .lock: #"{"name":"\#(Self.text("lock"))","lease":7}"#
      case .unlock: #"{"key":"\#(Self.text("none"))"}"#
      case .campaign: #"{"name":"\#(name)","lease":7}"#
      case .proclaim, .resign: #"{"leader":\#(leader)}"#
      case .leader, .observe: #"{"name":"\#(name)"}"#
      case .leaseLeases, .memberList, .status, .alarm, .defragment, .snapshot, .authStatus, .locks,
        .authenticate:
        "{}"
      }
    try call(method, request, mayFail: method == .snapshot)
  }

  private func call(_ method: EtcdMethod, _ json: String, mayFail: Bool = false) throws {
    let request = try JSONRequests.messages(method.signature.request, in: Array(json.utf8))[0]
    var (isAnswered, failure) = (false, EtcdError?.none)
    let id = process.begin(method, in: .standard) { output in
      isAnswered = true
      if case .end(_, let error) = output { failure = error }
    }
    process.use { front in
      front.receive(request, for: id)
      if !method.isStreaming { front.endRequests(of: id) }
    }
    try filled.lab.lab.require("the answer to \(method)") { isAnswered }
    #expect(failure == nil || mayFail, "\(method): \(String(describing: failure))")
  }
}
