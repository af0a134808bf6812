import KVHTTPAPI
import KVNode
import KVRESP
import Testing

@testable import KVSimulation

/// The replicas of a machine share its Redis port, so they must look like one server.
struct SiblingScenarios {
  private let lab: TransactionLab
  private let here: LabRedisClient
  private let there: LabRedisClient

  init() throws {
    lab = try TransactionLab(groups: 2)
    for group in [1, 2] { try Self.tellOfSibling(group, in: lab) }
    (here, there) = try (lab.client(at: 1), lab.client(at: 2))
    for client in [here, there] { _ = try client.ask("PING") }
  }

  private static func tellOfSibling(_ group: Int, in lab: TransactionLab) throws {
    let other = 3 - group
    let (host, address) = try (lab.leader(group).host, lab.leader(other).member.peer)
    let sibling = Sibling(group: lab.groups[other - 1], address: address)
    host.inbox.append(
      .machine(
        SupervisorView(
          siblings: [sibling], controllers: [], neighbors: Neighbors(replicas: [], machines: []))))
    lab.lab.simulator.wake(host)
  }

  private func text(_ reply: RESPReply?) -> String {
    String(decoding: reply?.bulkBytes ?? [], as: UTF8.self)
  }

  private func id(of client: LabRedisClient) throws -> Int64 {
    guard case .integer(let id) = try client.ask("CLIENT ID") else { throw LabFailure("no ID") }
    return id
  }

  @Test func clientsAreListedAndKilled() throws {
    _ = try there.ask("CLIENT SETNAME worker")
    let (id, line) = try (id(of: there), text(there.ask("CLIENT INFO")))
    let listed = text(try here.ask("CLIENT LIST ID \(id)"))
    #expect(listed.prefix { $0 != "q" } == line.prefix { $0 != "q" } && listed.contains("=worker"))
    #expect(text(try here.ask("CLIENT LIST")).split(separator: "\n").count == 2)
    #expect(try here.ask("CLIENT KILL ID \(id)") == .integer(1))
    #expect(try here.ask("CLIENT KILL ID \(id)") == .integer(0))
  }

  @Test func aClientIsUnblocked() throws {
    let id = try id(of: there)
    var answer: RESPReply?
    there.begin("BLPOP \(try lab.keys(of: 2)[0]) 0") {
      if case .reply(let reply) = $0 { answer = reply }
    }
    try lab.lab.run(milliseconds: 100)
    #expect(try here.ask("CLIENT UNBLOCK \(id) ERROR") == .integer(1))
    try lab.lab.run(milliseconds: 10)
    #expect(answer == .error("UNBLOCKED client unblocked via CLIENT UNBLOCK"))
  }

  @Test func aPauseHoldsEverywhereOnceItIsAnswered() throws {
    let (key, sibling) = try (lab.keys(of: 2)[0], lab.leader(2).host)
    _ = try there.ask("PING")
    var (isPaused, isWritten) = (false, false)
    lab.lab.simulator.pause(sibling)
    here.begin("CLIENT PAUSE 60000 WRITE") { _ in isPaused = true }
    try lab.lab.run(milliseconds: 200)
    #expect(!isPaused)
    lab.lab.simulator.resume(sibling)
    try lab.lab.require("the answer") { isPaused }
    there.begin("SET \(key) 1") { _ in isWritten = true }
    try lab.lab.run(milliseconds: 500)
    #expect(!isWritten)
    #expect(
      try here.ask("CLIENT UNPAUSE") == .ok && lab.lab.wait(upToMilliseconds: 100) { isWritten })
  }

  @Test(arguments: [1, 2]) func aPauseWaitsForAWriteThatIsUnderWay(at group: Int) throws {
    let lab = try TransactionLab(groups: 3)
    for group in [1, 2] { try Self.tellOfSibling(group, in: lab) }
    let (pauser, writer) = try (lab.client(at: 1), lab.client(at: group))
    let (key, owner) = try (lab.keys(of: 3)[0], lab.leader(3).host)
    _ = try (pauser.ask("PING"), writer.ask("SET \(key) old"))
    lab.lab.simulator.pause(owner)
    writer.begin("SET \(key) new") { _ in }
    try lab.lab.run(milliseconds: 50)
    var isPaused = false
    let before = try lab.requests(at: 2)
    pauser.begin("CLIENT PAUSE 60000 WRITE") { _ in isPaused = true }
    try lab.lab.run(milliseconds: 300)
    #expect(try !isPaused && lab.requests(at: 2) < before + 40)
    lab.lab.simulator.resume(owner)
    try lab.lab.require("the answer") { isPaused }
    #expect(text(try pauser.ask("GET \(key)")) == "new")
  }

  @Test func aReplicaThatStartsDuringAPauseJoinsIt() throws {
    let lab = try TransactionLab(groups: 2)
    #expect(try lab.client(at: 1).ask("CLIENT PAUSE 3000 WRITE") == .ok)
    try Self.tellOfSibling(2, in: lab)
    try lab.lab.run(milliseconds: 1_000)
    let (begin, client) = try (lab.lab.seconds, lab.client(at: 2))
    #expect(try client.ask("SET \(try lab.keys(of: 2)[0]) 1") == .ok)
    #expect((1.9...2.1).contains(lab.lab.seconds - begin))
  }

  @Test func countersAreAddedAndReset() throws {
    for client in [here, there, there] { _ = try client.ask("ECHO x") }
    _ = try there.ask("NONSENSE")
    var info = text(try here.ask("INFO everything"))
    for line in ["connected_clients:2", "cmdstat_echo:calls=3,", "errorstat_ERR:count=1"] {
      #expect(info.contains(line))
    }
    guard case .array(let replies) = try here.execute("INFO clients", "CLIENT LIST") else {
      throw LabFailure("EXEC has failed")
    }
    #expect(text(replies.first).contains("connected_clients:2"))
    #expect(text(replies.last).split(separator: "\n").count == 2)
    _ = try here.ask("CONFIG RESETSTAT")
    info = text(try there.ask("INFO commandstats"))
    #expect(!info.contains("cmdstat_echo"))
  }

  @Test func aNameThatBothHaveCountsOnce() throws {
    let key = try lab.keys(of: 1)[0]
    for group in [1, 2] {
      for line in ["SUBSCRIBE both", "SUBSCRIBE only\(group)", "BLPOP \(key) 0"] {
        try lab.client(at: group).begin(line) { _ in }
      }
    }
    try lab.lab.run(milliseconds: 200)
    let info = text(try here.ask("INFO"))
    #expect(info.contains("pubsub_channels:3\r\n") && info.contains("total_blocking_keys:1\r\n"))
  }

  @Test func aPauseOfWritesHoldsMessagesButNoScriptsThatOnlyRead() throws {
    let key = try lab.keys(of: 2)[0]
    #expect(try here.ask("CLIENT PAUSE 60000 WRITE") == .ok)
    for (words, waits) in [
      (["PUBLISH", "news", "x"], true), (["EVAL", "work,1", "1", key], true),
      (["EVAL_RO", "work,1", "1", key], false),
      (["EVAL", "#!lua flags=allow-oom,no-writes\nreturn 1", "1", key], false),
      (["SCRIPT", "LOAD", "work,2"], false),
    ] {
      var isAnswered = false
      try lab.client(at: 2).begin(words: words) { _ in isAnswered = true }
      try lab.lab.run(milliseconds: 300)
      #expect(isAnswered != waits, "\(words)")
    }
  }

  @Test(arguments: [["PING"], ["INFO"], ["MULTI"], ["GET", "a"]])
  func aPauseOfAllHoldsEveryCommand(words: [String]) throws {
    #expect(try here.ask("CLIENT PAUSE 60000 ALL") == .ok)
    var answer: RESPReply?
    there.begin(words: words) { if case .reply(let reply) = $0 { answer = reply } }
    try lab.lab.run(milliseconds: 500)
    #expect(try answer == nil && here.ask("CLIENT UNPAUSE") == .ok)
    try lab.lab.run(milliseconds: 200)
    #expect(answer?.isError == false)
  }

  @Test func pausedClientsCountAsBlocked() throws {
    let writer = try lab.client(at: 1)
    for line in ["MULTI", "PUBLISH news x"] { _ = try there.ask(line) }
    #expect(try here.ask("CLIENT PAUSE 60000 WRITE") == .ok)
    var answers = 0
    writer.begin("SET a 1") { _ in answers += 1 }
    there.begin("EXEC") { _ in answers += 1 }
    try lab.lab.run(milliseconds: 300)
    #expect(text(try here.ask("INFO clients")).contains("blocked_clients:2\r\n") && answers == 0)
    #expect(
      try here.ask("CLIENT UNPAUSE") == .ok && lab.lab.wait(upToMilliseconds: 200) { answers == 2 })
    #expect(text(try here.ask("INFO clients")).contains("blocked_clients:0\r\n"))
  }

  @Test func slowRequestsAreMerged() throws {
    for (group, client) in [(1, here), (2, there)] {
      _ = try client.ask("EVAL work,50 1 \(try lab.keys(of: group)[0])")
    }
    guard case .array(let entries) = try here.ask("SLOWLOG GET") else {
      throw LabFailure("no list")
    }
    let numbers = entries.compactMap { entry -> RESPReply? in
      if case .array(let fields) = entry { fields.first } else { nil }
    }
    #expect(numbers == [.integer(1), .integer(0)])
    #expect(try here.ask("SLOWLOG RESET") == .ok && there.ask("SLOWLOG LEN") == .integer(0))
  }

  @Test func aMonitorSeesTheClientsOfSiblingsUntilItLeaves() throws {
    _ = try here.ask("MONITOR")
    for word in ["first", "later"] {
      _ = try there.ask("ECHO \(word)")
      try lab.lab.run(milliseconds: 20_000)
    }
    let lines = here.messages.map {
      if case .simple(let line) = $0 { String(decoding: line, as: UTF8.self) } else { "" }
    }
    #expect(lines.map { $0.suffix(7) } == ["\"first\"", "\"later\""])
    here.leave()
    try lab.lab.run(milliseconds: 10_000)
    let before = try lab.requests(at: 1)
    for _ in 0..<20 { _ = try there.ask("PING") }
    #expect(try lab.requests(at: 1) < before + 10)
  }

  @Test func theAnswerToMONITORComesFirst() throws {
    let (other, sibling) = try (lab.client(at: 1), lab.leader(2).host)
    var answer: RESPReply?
    lab.lab.simulator.pause(sibling)
    here.begin("MONITOR") { if case .reply(let reply) = $0 { answer = reply } }
    try lab.lab.run(milliseconds: 100)
    _ = try other.ask("ECHO early")
    try lab.lab.run(milliseconds: 100)
    lab.lab.simulator.resume(sibling)
    try lab.lab.run(milliseconds: 100)
    #expect(answer == .ok && here.messages.isEmpty)
  }

  @Test func invalidationsAreRedirected() throws {
    let (key, target) = try (lab.keys(of: 1)[0], id(of: there))
    for client in [here, there] { _ = try client.ask("HELLO 3") }
    #expect(try here.ask("CLIENT TRACKING on REDIRECT \(target)") == .ok)
    func change() throws {
      _ = try (here.ask("GET \(key)"), lab.client(at: 1).ask("INCR \(key)"))
      try lab.lab.run(milliseconds: 100)
    }
    try change()
    #expect(there.messages == [.push([.bulk("invalidate"), .array([.bulk(key)])])])

    // Without an answer in time, the message may have been lost.
    let sibling = try lab.leader(2).host
    lab.lab.simulator.pause(sibling)
    try change()
    try lab.lab.run(milliseconds: 1_100)
    lab.lab.simulator.resume(sibling)
    try lab.lab.run(milliseconds: 3_000)
    #expect(there.messages.contains(.push([.bulk("invalidate"), .null])) && here.messages.isEmpty)

    there.leave()
    try lab.lab.run(milliseconds: 100)
    try change()
    #expect(here.messages == [.push([.bulk("tracking-redir-broken"), .integer(target)])])
    guard case .map(let fields) = try here.ask("CLIENT TRACKINGINFO") else {
      throw LabFailure("no map")
    }
    #expect(fields.first?.value == .set([.bulk("on"), .bulk("broken_redirect")]))
  }

  @Test func aSiblingThatHangsDelaysOnlyOneRequest() throws {
    lab.lab.simulator.pause(try lab.leader(2).host)
    _ = try here.ask("CLIENT LIST")
    let begin = lab.lab.seconds
    #expect(
      text(try here.ask("INFO clients")).contains("connected_clients:1")
        && lab.lab.seconds < begin + 0.1)
  }
}
