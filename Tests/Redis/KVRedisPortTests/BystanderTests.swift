import Testing

@testable import KVNodeFixtures
@testable import KVRedisPort
@testable import KVShardService

/// A request costs the same however many other clients are connected.
struct BystanderTests {
  @Test func onlyRequestsAboutAllClientsVisitThem() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = (1...3).map { leader.seat.table.redis($0) }
    let (idle, client, listener) = (clients[0], clients[1], clients[2])
    let id = try leader.ask("CLIENT ID", listener).dropFirst().dropLast()
    _ = try leader.ask("SUBSCRIBE __redis__:invalidate", listener)
    // Without controllers, the node looks for a busy client until it has found the first.
    _ = try leader.ask("DEL k", client)
    let bystander = try #require(leader.seat.table.service.redis.clients.client(of: idle))
    for (lines, answer) in [
      ("CLIENT TRACKING on REDIRECT \(id)", "+OK"), ("GET k", "$-1"), ("SET k v", "+OK"),
      ("INFO clients", "tracking_clients:1"), ("INFO", "pubsub_clients:1"), ("ROLE", "master"),
      ("CLIENT INFO", "redir=\(id)"), ("CLIENT LIST ID \(id) \(id)", "flags=P"),
      ("SLOWLOG LEN", ":"), ("CLIENT UNBLOCK \(id)", ":0"),
      ("MULTI\r\nCLIENT LIST ID \(id)\r\nEXEC", "flags=P"),
      ("MULTI\r\nGET k\r\nCLIENT LIST ID \(id)\r\nEXEC", "flags=P"),
      ("CLIENT KILL ID \(id)", ":1"), ("INFO clients", "pubsub_clients:0"),
      ("MULTI\r\nGET k\r\nCLIENT LIST\r\nEXEC", "cmd=NULL"),
    ] {
      // No time passes, so the node does not look for slow clients.
      let before = bystander.state.visitCount
      var answers = leader.seat.ask(lines, on: client)
      let (last, term) = (leader.seat.table.node.raft.lastIndex, leader.seat.table.node.raft.term)
      try leader.seat.acknowledge(last.rawValue, term: term.rawValue)
      answers += leader.text(client)
      #expect(answers.contains(answer), "\(lines)")
      #expect(bystander.state.visitCount - before == (answer == "cmd=NULL" ? 1 : 0), "\(lines)")
    }
    #expect(leader.text(listener).hasSuffix("*1;$1;k;"))
  }
}
