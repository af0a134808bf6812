import KVBasics
import KVEventLoop
import KVLinks
import Testing

/// Connections that we open to pass on what comes, and ports that several loops listen at.
struct LoopRelayTests {
  private static let portKind = PortKind(rawValue: 3)
  private static let opened = ConnectionID(portKind, 1)

  private func pair(_ limits: LoopLimits = LoopLimits()) throws -> (LoopPair, ConnectionID) {
    var pair = try LoopPair(client: limits)
    pair.client.relay(at: Self.portKind)
    let accepted = try pair.connect(Self.opened)
    return (pair, accepted)
  }

  @Test func anEndOfInputLeavesTheOtherDirectionOpen() throws {
    var (pair, accepted) = try pair()
    pair.server.perform([.send(accepted, [1, 2]), .finish(accepted)])
    pair.run { $0.clientInputs.finished == [Self.opened] }
    #expect(pair.clientInputs.bytes == [1, 2])
    pair.client.perform([.send(Self.opened, [3, 4])])
    pair.run { $0.serverInputs.bytes == [3, 4] }
    pair.client.perform([.close(Self.opened)])
    pair.run { $0.serverInputs.closed == [accepted] }
    #expect(pair.clientInputs.closed.isEmpty)
  }

  /// Whoever has said that no more follows learns that the other side said so, too, before the end.
  @Test func anEndOfBothDirectionsIsToldAsBoth() throws {
    var (pair, accepted) = try pair()
    pair.client.perform([.send(Self.opened, [5]), .finish(Self.opened)])
    pair.run { $0.serverInputs.finished == [accepted] }
    pair.server.perform([.send(accepted, [6]), .close(accepted)])
    pair.run { $0.clientInputs.closed == [Self.opened] }
    #expect(pair.clientInputs.finished == [Self.opened] && pair.clientInputs.bytes == [6])
  }

  @Test func isToldWhenTheOtherSideTakesNothing() throws {
    var limits = LoopLimits()
    limits.outputSoftMax = 1 << 20
    var (pair, accepted) = try pair(limits)
    pair.server.perform([.pause(accepted)])
    pair.client.perform([.send(Self.opened, pattern(16 << 20))])
    pair.run { $0.clientInputs.congestions == [true] }
    // What the other side says is still heard.
    pair.server.perform([.send(accepted, [7])])
    pair.run { $0.clientInputs.bytes == [7] }
    pair.server.perform([.resume(accepted)])
    pair.run {
      $0.clientInputs.congestions == [true, false] && $0.serverInputs.bytes.count == 16 << 20
    }
  }

  @Test func aPauseMakesTheReadsOfOtherClientsShort() throws {
    var limits = LoopLimits()
    limits.shortReadTime = 60_000 * nanosecondsPerMillisecond
    var pair = try LoopPair(limits)
    let accepted = try pair.connect()
    let other = ConnectionID(PortKind(rawValue: 0), 2)
    _ = try pair.connect(other)
    pair.server.perform([.pause(accepted)])
    pair.client.perform([.send(other, pattern(1 << 20))])
    pair.run { $0.serverInputs.byteCount == 1 << 20 }
    let sizes = pair.serverInputs.map { [$0].byteCount }.filter { $0 > 0 }
    #expect(sizes[0] <= 17 << 10 && sizes[1] <= 34 << 10 && sizes.contains { $0 > 34 << 10 })
    #expect(pair.serverInputs.bytes == pattern(1 << 20))
  }

  /// In whatever pieces it comes, and whether or not it is handed on as it was read.
  @Test(arguments: [false, true]) func largeMessagesArriveWhole(_ passesLargeReads: Bool) throws {
    var limits = LoopLimits()
    limits.passesLargeReads = passesLargeReads
    var (pair, accepted) = try pair(limits)
    let messages = [100, 70_000, 5, 1 << 20, 20_000, 16_384, 4_096, 300_000].map(pattern)
    var sent: [UInt8] = []
    for message in messages {
      sent += message
      pair.server.perform([.send(accepted, message)])
      pair.run { $0.clientInputs.bytes.count == sent.count }
    }
    #expect(pair.clientInputs.bytes == sent)
  }

  /// The system tells of an end of both directions at once, and then bytes may still be unread.
  @Test func nothingIsLostAtTheEndOfWhomWeDoNotReadFrom() throws {
    var (pair, accepted) = try pair()
    pair.client.perform([.pause(Self.opened), .finish(Self.opened)])
    pair.run { $0.serverInputs.finished == [accepted] }
    pair.server.perform([.send(accepted, pattern(100_000)), .close(accepted)])
    pair.run { $0.clientInputs.closed == [Self.opened] }
    #expect(pair.clientInputs.bytes == pattern(100_000))
  }

  /// Without the end that a relay would be told of before.
  @Test func anAbortedConnectionHasNoRegularEnd() throws {
    var (pair, accepted) = try pair()
    pair.server.perform([.abort(accepted)])
    pair.run { $0.clientInputs.closed == [Self.opened] }
    #expect(pair.clientInputs.finished.isEmpty && pair.serverInputs.closed.isEmpty)
  }

  @Test func loopsShareAPortOnlyIfBothWantTo() throws {
    let (first, second, alone) = (Loop(), Loop(), Loop())
    let shared = PortLimits(sharesPort: true)
    let port = try first.listen(on: "127.0.0.1:0", for: Self.portKind, shared)
    #expect(try second.listen(on: "127.0.0.1:\(port)", for: Self.portKind, shared) == port)
    #expect(throws: LoopError.self) {
      try alone.listen(on: "127.0.0.1:\(port)", for: Self.portKind)
    }
  }
}
