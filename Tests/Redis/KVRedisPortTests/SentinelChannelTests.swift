import KVBasics
import KVRedisCommands
import KVShardMap
import KVStoreRequests
import KVWire
import Testing

@testable import KVNodeFixtures

/// Clients of Sentinel log in where `+switch-master` sends them, so no other client may reach them.
struct SentinelChannelTests {
  @Test(arguments: [
    "PUBLISH +switch-master m", "PUBLISH +sdown m", "SPUBLISH +switch-master m",
    "MULTI\r\nPUBLISH +switch-master m\r\nEXEC",
    "MULTI\r\nSET k v\r\nPUBLISH +switch-master m\r\nEXEC", "EVAL publish,+switch-master,m 0",
  ])
  func clientsCannotPublish(lines: String) throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let (listener, user) = (leader.seat.table.redis(1), leader.seat.table.redis(2))
    _ = try leader.ask("PSUBSCRIBE *\r\nSSUBSCRIBE +switch-master", listener)
    #expect(try leader.ask(lines, user).contains("-NOPERM only the server itself"))
    #expect(leader.text(listener) == "")
    _ = try leader.ask("PUBLISH +4930123 m", user)
    #expect(leader.text(listener).contains("+4930123"))
  }

  @Test func whatAnOlderNodePassesOnIsDropped() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let listener = leader.seat.table.redis(1)
    _ = try leader.ask("SUBSCRIBE +switch-master news", listener)
    let messages = ["+switch-master", "news"].map { name in
      ChannelMessage(channel: Subscription(kind: .channel, name: Array(name.utf8)), text: [0x31])
    }
    let answer = try leader.seat.table.ask(
      .redis(ShardID(0), work: MessageRequest.publish(messages).encoded()), on: leader.seat.client)
    #expect(answer == .redis(MessageAnswer.counts([0, 1]).encoded()))
    #expect(leader.text(listener) == "*3;$7;message;$4;news;$1;1;")
  }

  @Test(arguments: [("+switch-master", false), ("__redis__:invalidate", true)])
  func namesOfKeysAreNotRedirectedToThem(channel: String, isTold: Bool) throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let (listener, user) = (leader.seat.table.redis(1), leader.seat.table.redis(2))
    let id = try leader.ask("CLIENT ID", listener).dropFirst().dropLast()
    _ = try leader.ask("SUBSCRIBE \(channel)", listener)
    #expect(try leader.ask("CLIENT TRACKING on BCAST REDIRECT \(id)", user) == "+OK;")
    #expect(try leader.ask("SET forged v", user) == "+OK;")
    #expect(leader.text(listener).contains("forged") == isTold)
  }
}
