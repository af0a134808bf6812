import Glibc
import KVBasics
import KVLinks
import Synchronization
import Testing

@testable import KVEventLoop

/// Hosts that are given by name, with name servers that the test plays.
struct HostNameTests {
  private let first = ConnectionID(PortKind(rawValue: 0), 1)

  private func told(_ inputs: [LinkInput]) -> [String] {
    inputs.compactMap { input in
      guard case .name(_, let name, let problem) = input else { return nil }
      return "\(name): \(problem ?? "resolves")"
    }
  }

  @Test func aSilentNameServerHoldsUpOnlyWhoNeedsIt() throws {
    let answer = Wakeup()
    var pair = try LoopPair { _ in
      answer.wait()
      return ["127.0.0.1"]
    }
    let named = ConnectionID(PortKind(rawValue: 0), 7)
    pair.client.perform([.connect(named, "somewhere:\(pair.port)"), .send(named, [7])])
    _ = try pair.connect()
    #expect(pair.clientInputs.connected == [first])
    answer.signal()
    pair.run { $0.serverInputs.bytes == [7] }
    #expect(pair.clientInputs.connected == [first, named])
    #expect(told(pair.clientInputs).isEmpty)
  }

  @Test func theLastKnownAddressStaysInUseAndTheLossIsToldOnce() throws {
    let answer = Mutex<[String]?>(["127.0.0.1"])
    let questions = Mutex(0)
    var pair = try LoopPair { name throws(LoopError) in
      questions.withLock { $0 += 1 }
      guard let found = answer.withLock({ $0 }) else { throw LoopError("no \(name) here") }
      return found
    }
    var number: UInt64 = 0
    // Each connection makes the loop ask again, unless it does already.
    func connectUntilAsked(_ times: Int) {
      let end = questions.withLock { $0 } + times
      while questions.withLock({ $0 }) < end {
        number += 1
        pair.client.perform([
          .connect(ConnectionID(PortKind(rawValue: 0), number), "somewhere:\(pair.port)")
        ])
        pair.run { $0.clientInputs.connected.count == Int(number) }
      }
    }
    connectUntilAsked(3)
    #expect(told(pair.clientInputs).isEmpty)
    answer.withLock { $0 = nil }
    connectUntilAsked(5)
    #expect(told(pair.clientInputs) == ["somewhere: no somewhere here"])
    answer.withLock { $0 = ["127.0.0.1"] }
    connectUntilAsked(5)
    #expect(told(pair.clientInputs).dropFirst() == ["somewhere: resolves"])
  }

  @Test func aConnectionLeavesASilentAddressThatTheNameNoLongerHas() throws {
    let answer = Mutex(["127.0.0.2"])
    var limits = LoopLimits()
    limits.connectTimeout = 5_000 * nanosecondsPerMillisecond
    var pair = try LoopPair(client: limits) { _ in answer.withLock { $0 } }
    let old = try listenForOne(onSecondAddressAt: pair.port)
    defer { close(old) }
    pair.client.perform([.connect(first, "somewhere:\(pair.port)")])
    pair.run { $0.clientInputs.connected == [first] }

    answer.withLock { $0 = ["127.0.0.1"] }
    let second = ConnectionID(PortKind(rawValue: 0), 2)
    pair.client.perform([.connect(second, "somewhere:\(pair.port)"), .send(second, [7])])
    pair.run { $0.serverInputs.bytes == [7] || !$0.clientInputs.closed.isEmpty }
    #expect(pair.serverInputs.bytes == [7] && pair.clientInputs.reasons == [])
  }

  /// A socket at 127.0.0.2 that has room for one connection, and is silent to all others.
  private func listenForOne(onSecondAddressAt port: Int) throws -> Int32 {
    let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
    let address = try #require(SocketAddress("127.0.0.2", port: UInt16(port)))
    try #require(address.withPointer { bind(descriptor, $0, $1) } == 0)
    try #require(listen(descriptor, 0) == 0)
    return descriptor
  }

  @Test func aNameWithoutAnyAddressClosesWithTheReason() throws {
    var pair = try LoopPair { name throws(LoopError) in throw LoopError("no \(name) here") }
    pair.client.perform([.connect(first, "nowhere:1")])
    pair.run { !$0.clientInputs.closed.isEmpty }
    #expect(pair.clientInputs.reasons == ["no nowhere here"])
  }

  /// Whoever asks may have less patience than it takes to try them all.
  @Test func anAddressThatWasTriedIsTheLastOfTheNextConnection() throws {
    var names = HostNames { _ in ["::1", "127.0.0.1"] }
    func ask() throws -> [String] {
      let connection = Connection(opening: first)
      let addresses = try names.addresses(of: "somewhere", for: connection)
      connection.address = addresses.first
      return addresses
    }
    func takeAnswer() throws -> Int {
      names.answers.wakeup.wait()
      return names.take(try #require(names.answers.takeAll().first)).waiting.count
    }
    #expect(try ask().isEmpty)
    #expect(try takeAnswer() == 1)
    names.move("::1", of: "somewhere", toFront: false)
    #expect(try ask() == ["127.0.0.1", "::1"])
    #expect(try takeAnswer() == 0)
    names.move("::1", of: "somewhere", toFront: true)
    #expect(try ask() == ["::1", "127.0.0.1"])
  }
}
