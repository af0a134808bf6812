import KVEventLoop
import KVLinks
import Testing

/// The client sends more than the kernel takes, while it does not read as many bytes of the server.
struct ReadAheadTests {
  private let client = ConnectionID(PortKind(rawValue: 0), 1)
  private let requests = pattern(24 << 20)

  private func stall(readAheadMax: Int, timeout: UInt64 = 1 << 60) throws -> LoopPair {
    var limits = LoopLimits()
    (limits.outputSoftMax, limits.readAheadMax) = (64 << 10, readAheadMax)
    limits.readAheadTimeout = timeout
    var pair = try LoopPair(limits)
    let accepted = try pair.connect()
    pair.server.perform([.send(accepted, pattern(16 << 20))])
    pair.server.flush()
    pair.client.perform([.pause(client), .send(client, requests)])
    return pair
  }

  @Test func requestsAndTheirEndAreReportedInOrderOnceTheClientReads() throws {
    var pair = try stall(readAheadMax: 64 << 20)
    pair.run { $0.server.readAheadBytes == 24 << 20 }
    pair.client.perform([.send(client, [1, 2, 3]), .finish(client)])
    pair.run { $0.server.readAheadBytes == 24 << 20 + 3 }
    #expect(pair.serverInputs.byteCount == 0)
    pair.client.perform([.resume(client)])
    pair.run { !$0.serverInputs.finished.isEmpty }
    #expect(pair.serverInputs.bytes == requests + [1, 2, 3])
    #expect(pair.server.readAheadBytes == 0)
  }

  @Test func aPausedConnectionKeepsWhatWasReadAhead() throws {
    var pair = try stall(readAheadMax: 1 << 20)
    pair.run { $0.server.readAheadBytes == 1 << 20 }
    let accepted = try #require(pair.serverInputs.accepted.first)
    pair.server.perform([.pause(accepted)])
    pair.client.perform([.resume(client)])
    pair.run { $0.clientInputs.byteCount == 16 << 20 }
    #expect(pair.serverInputs.byteCount == 0 && pair.server.readAheadBytes == 1 << 20)
    pair.server.perform([.resume(accepted)])
    pair.run { $0.serverInputs.byteCount == 24 << 20 }
    #expect(pair.serverInputs.bytes == requests)
  }

  @Test func aClientThatSendsMoreThanCanWaitIsClosed() throws {
    var pair = try stall(readAheadMax: 1 << 20, timeout: 0)
    pair.run { !$0.serverInputs.closed.isEmpty }
    #expect(pair.serverInputs.reasons.first?.contains("no more than 1048576 bytes") == true)
    #expect(pair.serverInputs.byteCount == 0 && pair.server.readAheadBytes == 0)
  }

  @Test func theRequestsOfAClientThatIsGoneAreFreed() throws {
    var pair = try stall(readAheadMax: 64 << 20)
    pair.run { $0.server.readAheadBytes == 24 << 20 }
    pair.client.perform([.abort(client)])
    pair.run { !$0.serverInputs.closed.isEmpty && $0.server.readAheadBytes == 0 }
    #expect(pair.serverInputs.byteCount == 0)
  }
}
