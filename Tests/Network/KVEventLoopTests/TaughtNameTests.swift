import KVLinks
import Testing

@testable import KVEventLoop

/// Names that somebody else resolves for a loop.
struct TaughtNameTests {
  private let named = ConnectionID(PortKind(rawValue: 0), 7)

  @Test func aLoopDoesNotAskForWhatItIsTold() throws {
    var pair = try LoopPair { name throws(LoopError) in
      throw LoopError("\(name) was asked for")
    }
    pair.client.learn(["127.0.0.1"], of: "somewhere")
    pair.client.perform([.connect(named, "somewhere:\(pair.port)"), .send(named, [7])])
    pair.run { $0.serverInputs.bytes == [7] }
    #expect(pair.clientInputs.connected == [named])
    #expect(pair.client.connections(to: "somewhere", notAt: ["127.0.0.1"]) == [])
    #expect(pair.client.connections(to: "somewhere", notAt: ["127.0.0.2"]) == [named])
    #expect(pair.client.connections(to: "elsewhere", notAt: []) == [])
  }

  @Test func whoWaitsForANameGoesOnWithWhatTheLoopIsTold() throws {
    let never = Wakeup()
    defer { never.signal() }
    var pair = try LoopPair { _ in
      never.wait()
      return []
    }
    pair.client.perform([.connect(named, "somewhere:\(pair.port)"), .send(named, [7])])
    pair.client.learn(["127.0.0.1"], of: "somewhere")
    pair.run { $0.serverInputs.bytes == [7] }
    #expect(pair.clientInputs.connected == [named])
  }
}
