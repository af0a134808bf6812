import KVBasics
import KVLinks
import KVPorts
import Testing

/// The clients of a port, without a protocol: each byte is a request, and `.` is an incomplete one.
struct ClientTableTests {
  final class Client: PortClient, @unchecked Sendable {
    var state: ClientState
    var input: [UInt8] = []
    var isIdle = true
    var isLoggedIn = true
    var isListening = false
    var heldBytes: Int { input.count }

    init(_ state: ClientState) { self.state = state }
  }

  struct Port {
    var table: ClientTable<Client>
    var now: UInt64 = 0
    var refused: [ConnectionID] = []

    init(_ change: (inout ClientLimits) -> Void = { _ in }) {
      var limits = ClientLimits()
      change(&limits)
      table = ClientTable(limits)
    }

    mutating func handle(_ link: LinkInput) {
      switch table.handle(link, now: now) {
      case .accepted(let connection, let from):
        let state = ClientState(connection, from: from, openedAt: now)
        if table.excess(from: state.host) == nil {
          table.add(Client(state))
        } else {
          table.refuse(connection, with: [1])
          refused.append(connection)
        }
      case .received(let client, let bytes):
        client.input += bytes
        if client.isIdle, !bytes.contains(UInt8(ascii: ".")) { table.enqueue(client) }
        settle(client)
      case .left, nil: break
      }
    }

    mutating func settle(_ client: Client) {
      if !table.settle(client, now: now) { table.close(client) }
    }

    mutating func change(_ connection: ConnectionID, _ body: (Client) -> Void) {
      guard let client = table.take(connection) else { return }
      body(client)
      settle(client)
    }

    /// Begins the requests of the next client.
    mutating func serve() -> ConnectionID? {
      guard let client = table.nextReady() else { return nil }
      client.isIdle = false
      settle(client)
      return client.connection
    }

    mutating func answer(_ connection: ConnectionID) {
      let time = now
      change(connection) {
        $0.input = []
        $0.isIdle = true
        $0.state.lastRequestAt = time
      }
    }

    mutating func effects() -> [String] {
      var links: [LinkEffect] = []
      table.flush(into: &links, now: now)
      return links.map {
        switch $0 {
        case .send(let id, let bytes): "\(id.number) gets \(bytes.count)"
        case .close(let id): "\(id.number) closes"
        case .pause(let id): "\(id.number) pauses"
        case .resume(let id): "\(id.number) resumes"
        default: "\($0)"
        }
      }
    }

    mutating func closeOverdue(at milliseconds: UInt64) -> [String] {
      now = milliseconds * 1_000_000
      return table.takeOverdue(now: now).map { client, reason in
        table.close(client)
        return "\(client.connection.number): \(reason)"
      }
    }
  }

  static func id(_ number: UInt64) -> ConnectionID { ConnectionID(.http, number) }

  @Test func addressesHaveTheirOwnLimit() {
    var port = Port {
      $0.clientsMax = 5
      $0.perAddressMax = 2
    }
    for number in 1...3 {
      port.handle(.accepted(Self.id(UInt64(number)), from: "192.0.2.1:\(number)"))
    }
    #expect(port.refused == [Self.id(3)])
    // Clients on this machine only count for the port's own limit.
    for number in 4...7 {
      port.handle(.accepted(Self.id(UInt64(number)), from: "127.0.0.1:\(number)"))
    }
    #expect(port.refused == [Self.id(3), Self.id(7)])
    port.handle(.closed(Self.id(1), reason: ""))
    port.handle(.accepted(Self.id(8), from: "192.0.2.1:8"))
    #expect(port.refused.count == 2 && port.table.count == 5)
    #expect(port.effects() == ["3 gets 1", "3 closes", "7 gets 1", "7 closes"])
  }

  @Test func clientsAreServedInTheirOrder() {
    var port = Port()
    for number in [3, 1, 2] as [UInt64] { port.handle(.accepted(Self.id(number), from: "a:1")) }
    for number in [2, 3, 1, 3] as [UInt64] { port.handle(.received(Self.id(number), [1])) }
    port.handle(.closed(Self.id(3), reason: ""))
    #expect(port.table.hasReady && port.table.isBusy == false)
    #expect(port.serve() == Self.id(2))
    #expect(port.serve() == Self.id(1))
    #expect(port.serve() == nil)
    #expect(port.table.isBusy)
  }

  @Test func aClientThatSendsMoreThanIsServedIsPaused() {
    var port = Port { $0.inputBytesMax = 10 }
    port.handle(.accepted(Self.id(1), from: "a:1"))
    port.handle(.received(Self.id(1), [UInt8](repeating: 1, count: 8)))
    #expect(port.serve() == Self.id(1) && port.effects() == [])
    port.handle(.received(Self.id(1), [1, 1, 1]))
    #expect(port.effects() == ["1 pauses"])
    port.answer(Self.id(1))
    #expect(port.effects() == ["1 resumes"])
    // A long request that is incomplete has to go on.
    port.handle(.received(Self.id(1), [UInt8](repeating: UInt8(ascii: "."), count: 30)))
    #expect(port.effects() == [])
  }

  @Test func whatIsAnsweredEndsTheConnection() {
    var port = Port()
    for number in 1...3 as ClosedRange<UInt64> {
      port.handle(.accepted(Self.id(number), from: "a:1"))
      port.handle(.received(Self.id(number), [1]))
      #expect(port.serve() == Self.id(number))
    }
    port.handle(.finished(Self.id(1)))
    port.change(Self.id(2)) { $0.state.isClosing = true }
    port.handle(.congested(Self.id(3), true))
    port.handle(.finished(Self.id(3)))
    #expect(port.effects() == ["1 pauses", "3 pauses"])
    for number in 1...3 as ClosedRange<UInt64> { port.answer(Self.id(number)) }
    #expect(port.effects() == ["1 closes", "2 closes"])
    // This one still has to read its answers.
    port.handle(.congested(Self.id(3), false))
    #expect(port.serve() == Self.id(3))
    port.answer(Self.id(3))
    #expect(port.effects() == ["3 closes"] && port.table.count == 0)
  }

  @Test func slowClientsAreFound() {
    var port = Port { $0.idleMilliseconds = 60_000 }
    for number in 1...6 as ClosedRange<UInt64> {
      port.handle(.accepted(Self.id(number), from: "a:1"))
    }
    port.change(Self.id(1)) { $0.isLoggedIn = false }
    port.change(Self.id(2)) { $0.isListening = true }
    port.handle(.received(Self.id(3), Array("..".utf8)))
    port.handle(.received(Self.id(4), [1]))
    #expect(port.serve() == Self.id(4))
    #expect(port.closeOverdue(at: 9_999) == [])
    // Bytes that arrive give more time.
    port.handle(.received(Self.id(5), Array(".".utf8)))
    port.handle(.received(Self.id(5), [UInt8](repeating: UInt8(ascii: "."), count: 128 << 10)))
    #expect(
      port.closeOverdue(at: 10_500) == [
        "1: it did not log in in time", "3: it did not complete a request in time",
      ])
    #expect(port.closeOverdue(at: 21_900) == [])
    #expect(port.closeOverdue(at: 22_500) == ["5: it did not complete a request in time"])
    #expect(port.closeOverdue(at: 60_000) == ["6: it was idle for too long"])
    port.answer(Self.id(4))
    #expect(port.closeOverdue(at: 119_999) == [])
    #expect(port.closeOverdue(at: 120_600) == ["4: it was idle for too long"])
    #expect(port.table.count == 1)
  }

  @Test func messagesCanBeSentAtAnyTime() throws {
    var port = Port { $0.inputTotalMax = 20 }
    port.handle(.accepted(Self.id(1), from: "a:1"))
    let taken = port.table.take(Self.id(1))
    let client = try #require(taken)
    port.table.send([1, 2, 3], to: Self.id(1))
    #expect(port.table.client(of: Self.id(1)) == nil && port.effects() == ["1 gets 3"])
    client.input = [UInt8](repeating: 1, count: 21)
    #expect(port.table.isFlooded(by: client))
  }
}
