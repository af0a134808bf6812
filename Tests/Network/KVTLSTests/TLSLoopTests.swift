import KVBasics
import KVEventLoop
import KVLinks
import KVTLS
import Testing

/// Two loops that reach each other by TLS.
@Suite(.enabled(if: TestCertificates.isPossible, "OpenSSL 3 or its program is not here"))
struct TLSLoopTests {
  private static let entrance = PortKind(rawValue: 7)
  private static let exit = PortKind(rawValue: 3)
  private static let opened = ConnectionID(exit, 1)
  private let certificates = TestCertificates.all

  private struct Side {
    let loop: Loop
    var inputs: [LinkInput] = []
    var refusals: [String] = []

    init(_ limits: LoopLimits) { loop = Loop(limits: limits) }

    mutating func turn(until deadline: UInt64) {
      loop.poll(until: deadline, into: &inputs)
      refusals += loop.takeRefusals()
      loop.flush()
    }

    var accepted: [ConnectionID] {
      inputs.compactMap { if case .accepted(let id, _) = $0 { id } else { nil } }
    }
    var isConnected: Bool { inputs.contains { if case .connected = $0 { true } else { false } } }
    var isFinished: Bool { inputs.contains { if case .finished = $0 { true } else { false } } }
    var bytes: [UInt8] {
      inputs.reduce(into: []) { if case .received(_, let bytes) = $1 { $0 += bytes } }
    }
    var byteCount: Int {
      inputs.reduce(0) { if case .received(_, let bytes) = $1 { $0 + bytes.count } else { $0 } }
    }
    var congestions: [Bool] {
      inputs.compactMap { if case .congested(_, let isCongested) = $0 { isCongested } else { nil } }
    }
    var reasons: [String] {
      inputs.compactMap { if case .closed(_, let reason, _) = $0 { reason } else { nil } }
    }
  }

  private struct Pair {
    var server: Side
    var client: Side
    let port: Int

    init(
      _ serverSettings: TLSSettings?, _ clientSettings: TLSSettings?, _ limits: LoopLimits
    ) throws {
      server = Side(limits)
      client = Side(limits)
      client.loop.relay(at: exit)
      if let serverSettings {
        server.loop.secure(entrance, accepted: try TLSContext(.server, serverSettings))
      }
      if let clientSettings {
        client.loop.secure(exit, opened: try TLSContext(.client, clientSettings))
      }
      port = try server.loop.listen(on: "127.0.0.1:0", for: entrance)
    }

    mutating func run(_ location: SourceLocation = #_sourceLocation, until isDone: (Self) -> Bool) {
      let end = Loop.now().monotonic + 20_000 * nanosecondsPerMillisecond
      while !isDone(self) {
        let now = Loop.now().monotonic
        if now > end {
          Issue.record(
            "nothing more happened: \(server.reasons) \(client.reasons)", sourceLocation: location)
          return
        }
        server.turn(until: 0)
        client.turn(until: now + nanosecondsPerMillisecond)
      }
    }

    /// Opens a connection that is sent something at once, and gives the server's name for it.
    mutating func connect(saying bytes: [UInt8] = []) throws -> ConnectionID {
      client.loop.perform([.connect(opened, "127.0.0.1:\(port)"), .send(opened, bytes)])
      run { $0.client.isConnected && !$0.server.accepted.isEmpty }
      return try #require(server.accepted.first)
    }
  }

  private func pair(_ limits: LoopLimits = LoopLimits()) throws -> Pair {
    try Pair(certificates.server("db1"), certificates.client(), limits)
  }

  private func pattern(_ count: Int) -> [UInt8] {
    (0..<count).map { UInt8(truncatingIfNeeded: $0 &* 31 &+ $0 >> 9) }
  }

  @Test func whatIsSentBeforeTheHandshakeWaitsForIt() throws {
    var pair = try pair()
    let accepted = try pair.connect(saying: [1, 2, 3])
    pair.run { $0.server.bytes == [1, 2, 3] }
    pair.server.loop.perform([.send(accepted, [4]), .send(accepted, [5])])
    pair.run { $0.client.bytes == [4, 5] }
    #expect(pair.server.loop.pendingBytes == 0 && pair.client.loop.pendingBytes == 0)
  }

  @Test func largePiecesPassBothWays() throws {
    var limits = LoopLimits()
    limits.passesLargeReads = true
    var pair = try pair(limits)
    let large = pattern(300_000)
    let accepted = try pair.connect(saying: large)
    pair.server.loop.perform([.send(accepted, [7]), .send(accepted, large), .send(accepted, [8])])
    pair.run { $0.server.byteCount == large.count && $0.client.byteCount == large.count + 2 }
    #expect(pair.server.bytes == large)
    #expect(pair.client.bytes == [7] + large + [8])
  }

  @Test func anEndOfInputLeavesTheOtherDirectionOpen() throws {
    var pair = try pair()
    let accepted = try pair.connect()
    pair.client.loop.perform([.send(Self.opened, [1]), .finish(Self.opened)])
    pair.run { $0.server.isFinished }
    #expect(pair.server.bytes == [1])
    pair.server.loop.perform([.send(accepted, [2, 3]), .close(accepted)])
    pair.run { !$0.client.reasons.isEmpty }
    #expect(pair.client.bytes == [2, 3] && pair.client.isFinished)
    pair.run { !$0.server.loop.isClosing }
  }

  @Test func whoDoesNotReadIsToldOf() throws {
    var limits = LoopLimits()
    limits.outputSoftMax = 1 << 20
    var pair = try pair(limits)
    let accepted = try pair.connect()
    pair.server.loop.perform([.pause(accepted)])
    let large = [UInt8](repeating: 7, count: 1 << 20)
    for _ in 0..<16 { pair.client.loop.perform([.send(Self.opened, large)]) }
    pair.run { $0.client.congestions == [true] }
    pair.server.loop.perform([.resume(accepted)])
    pair.run { $0.client.congestions == [true, false] && $0.server.byteCount == 16 << 20 }
    #expect(pair.client.loop.pendingBytes == 0)
  }

  @Test func whatWasReadAheadIsDecrypted() throws {
    var limits = LoopLimits()
    (limits.outputSoftMax, limits.readAheadMax) = (1 << 20, 64 << 20)
    var pair = try pair(limits)
    let accepted = try pair.connect()
    let large = [UInt8](repeating: 7, count: 16 << 20)
    pair.client.loop.perform([.pause(Self.opened)])
    pair.server.loop.perform([.send(accepted, large)])
    pair.run { $0.server.congestions == [true] }
    pair.client.loop.perform([.send(Self.opened, large)])
    pair.run { $0.server.loop.readAheadBytes > large.count }
    pair.client.loop.perform([.resume(Self.opened)])
    pair.run { $0.server.byteCount == large.count }
    #expect(pair.server.bytes == large)
  }

  @Test func aStreamThatIsCutIsNoEnd() throws {
    var pair = try pair()
    let accepted = try pair.connect()
    pair.client.loop.perform([.abort(Self.opened)])
    pair.run { !$0.server.reasons.isEmpty }
    #expect(!pair.server.isFinished)
    #expect(pair.server.accepted == [accepted])
  }

  @Test func aWrongNameIsRefusedOnBothSides() throws {
    var pair = try Pair(certificates.server("db2"), certificates.client(), LoopLimits())
    pair.client.loop.perform([.connect(Self.opened, "127.0.0.1:\(pair.port)")])
    pair.run { !$0.client.reasons.isEmpty && !$0.server.refusals.isEmpty }
    #expect(!pair.client.isConnected && pair.server.accepted.isEmpty)
    #expect(
      pair.client.reasons == [
        "the certificate of 127.0.0.1:\(pair.port) is for db2, *.db2.example, not for 127.0.0.1"
      ])
    #expect(pair.server.refusals.first?.contains("alert") ?? false)
  }

  @Test func whoSaysNothingIsGivenUp() throws {
    var limits = LoopLimits()
    limits.handshakeTimeout = 1
    var pair = try Pair(certificates.server("db1"), nil, limits)
    pair.client.loop.perform([.connect(Self.opened, "127.0.0.1:\(pair.port)")])
    pair.run { !$0.server.refusals.isEmpty }
    #expect(
      pair.server.refusals.first?.hasSuffix(
        "the TLS handshake was not completed in "
          + "time") ?? false)
    #expect(pair.server.accepted.isEmpty && pair.server.reasons.isEmpty)
    pair.run { $0.server.loop.acceptedCount == 0 }
  }

  /// A port that takes TLS, and clients that speak none.
  private func plainPair(
    _ plain: PlainClients, _ limits: LoopLimits = LoopLimits()
  ) throws -> Pair {
    let pair = try Pair(nil, nil, limits)
    pair.server.loop.secure(
      Self.entrance, accepted: try TLSContext(.server, certificates.server("db1")), plain: plain)
    return pair
  }

  @Test func whoSpeaksNoTLSIsToldSoInItsOwnWords() throws {
    var pair = try plainPair(.refused([7, 8, 9]))
    pair.client.loop.perform([
      .connect(Self.opened, "127.0.0.1:\(pair.port)"), .send(Self.opened, [1, 1, 2, 3, 4, 5]),
    ])
    pair.run { !$0.client.reasons.isEmpty || $0.client.isFinished }
    #expect(pair.client.bytes == [7, 8, 9])
    #expect(pair.server.accepted.isEmpty && pair.server.reasons.isEmpty)
    #expect(pair.server.refusals.first?.hasSuffix("does not use TLS") ?? false)
    pair.client.loop.perform([.close(Self.opened)])
    pair.run { $0.server.loop.acceptedCount == 0 && $0.server.loop.pendingBytes == 0 }
  }

  @Test func aPortCanTakeBothWhileClientsChangeOver() throws {
    var pair = try plainPair(.served)
    let accepted = try pair.connect(saying: [1, 2, 3])
    pair.server.loop.perform([.send(accepted, [4])])
    pair.run { $0.server.bytes == [1, 2, 3] && $0.client.bytes == [4] }
    let second = ConnectionID(Self.exit, 2)
    pair.client.loop.secure(Self.exit, opened: try TLSContext(.client, certificates.client()))
    pair.client.loop.perform([.connect(second, "127.0.0.1:\(pair.port)"), .send(second, [5])])
    pair.run { $0.server.bytes == [1, 2, 3, 5] }
    #expect(pair.server.accepted.count == 2)

    pair.server.loop.closePlainConnections(at: Self.entrance)
    pair.run { !$0.client.reasons.isEmpty || $0.client.isFinished }
    #expect(pair.server.reasons.count == 1 && pair.server.loop.acceptedCount == 1)
  }

  @Test func whoWaitsInSilenceSpeaksNoTLS() throws {
    var limits = LoopLimits()
    limits.handshakeTimeout = 1
    var pair = try plainPair(.served, limits)
    let accepted = try pair.connect()
    pair.server.loop.perform([.send(accepted, [4])])
    pair.run { $0.client.bytes == [4] }
    #expect(pair.server.refusals.isEmpty)
  }

  @Test func anotherCertificateCountsFromTheNextConnectionOn() throws {
    var pair = try Pair(certificates.server("db2"), certificates.client(), LoopLimits())
    pair.server.loop.secure(
      Self.entrance, accepted: try TLSContext(.server, certificates.server("db1")))
    _ = try pair.connect(saying: [1])
    pair.run { $0.server.bytes == [1] }
  }
}
