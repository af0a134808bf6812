import KVArguments
import KVClerk
import KVClient
import Testing

@testable import shardkv_cli

struct ClientsTests {
  @Test func nodesOnThisMachineGiveTheDefaultAddresses() throws {
    func endpoints(
      _ arguments: [String] = [], _ environment: [String: String] = [:], own: [String]
    ) throws -> [String] {
      let outcome = commandTable.parse(["status"] + arguments, environment: environment)
      guard case .run(let parsed) = outcome else { throw UsageError("\(outcome)") }
      return try App.endpoints(parsed) { own }
    }
    let own = ["10.0.0.1:7101", "10.0.0.2:7101"]
    #expect(try endpoints(own: own) == own)
    #expect(try endpoints(["-e", "a:1"], own: own) == ["a:1"])
    #expect(try endpoints([], ["SHARDKV_ENDPOINTS": "b:1"], own: own) == ["b:1"])
    #expect(try endpoints(own: []).first == "127.0.0.1:7101")
  }

  @Test func hostsThatNobodyKnowsAreNotWaitedFor() {
    let clients = Clients(count: 1, controllers: ["no..such:7101"])
    guard case .failed(let error) = clients.run(.query(nil), timeout: 20_000_000_000) else {
      Issue.record("it was answered")
      return
    }
    #expect(error.code == .unavailable && error.message.contains("cannot resolve no..such"))
    #expect(clients.lack != nil)
  }
}
