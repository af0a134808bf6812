import KVAccess
import KVBasics
import KVEventLoop
import KVLinks
import Testing

/// Who may connect to a port, by address.
struct RestrictionTests {
  private func pair(_ rules: AddressRules) throws -> LoopPair {
    var limits = PortLimits()
    limits.crowdRefusal = Array("full".utf8)
    let pair = try LoopPair(portKind: limits)
    pair.server.restrict(LoopPair.entrance, to: rules)
    return pair
  }

  private func range(_ text: String) throws -> AddressRange { try #require(AddressRange(text)) }

  @Test func aStrangerIsClosedUnheard() throws {
    var pair = try pair(AddressRules(allowed: [range("10.0.0.0/8"), range("::1")]))
    let stranger = RawSocket(port: pair.port)
    stranger.write(Array("hello".utf8))
    pair.server.poll(until: Loop.now().monotonic + 1_000_000_000, into: &pair.serverInputs)
    #expect(stranger.read(1) == [])
    #expect(pair.serverInputs.isEmpty && pair.server.acceptedCount == 0)
    let refusals = pair.server.takeRefusals()
    #expect(refusals.count == 1 && refusals[0].hasPrefix("127.0.0.1:"))
    stranger.close()
    // Rules can change while connections come.
    pair.server.restrict(LoopPair.entrance, to: AddressRules(allowed: [try range("127.0.0.0/8")]))
    _ = try pair.connect()
    #expect(pair.server.takeRefusals().isEmpty)
  }

  @Test func anAddressHasSoManyConnections() throws {
    var pair = try pair(AddressRules(perAddressMax: 2))
    let first = try pair.connect(ConnectionID(PortKind(rawValue: 0), 1))
    _ = try pair.connect(ConnectionID(PortKind(rawValue: 0), 2))
    let third = RawSocket(port: pair.port)
    pair.server.poll(until: Loop.now().monotonic + 1_000_000_000, into: &pair.serverInputs)
    #expect(third.read(9) == Array("full".utf8))
    #expect(pair.serverInputs.accepted.count == 2 && pair.server.takeRefusals().count == 1)
    third.close()
    // One that goes makes room.
    pair.server.perform([.abort(first)])
    _ = try pair.connect(ConnectionID(PortKind(rawValue: 0), 4))
    #expect(pair.server.acceptedCount == 2)
  }
}
