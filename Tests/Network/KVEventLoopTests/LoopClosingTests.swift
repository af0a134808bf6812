import KVLinks
import Testing

@testable import KVEventLoop

struct LoopClosingTests {
  /// Whoever reads slowly gets all of it, and whoever reads nothing does not stay for ever.
  @Test func aConnectionThatWeCloseGoesOnAsLongAsItsBytesAreTaken() throws {
    var pair = try LoopPair()
    let accepted = try pair.connect()
    let connection = try #require(pair.server.connections[accepted])
    pair.server.perform([.send(accepted, pattern(16 << 20)), .close(accepted)])
    pair.server.flush()
    let waiting = connection.output.count
    pair.run { _ in connection.output.count < waiting }
    pair.server.endClosing(connection)
    #expect(connection.phase == .draining)
    pair.server.endClosing(connection)
    #expect(connection.phase == .closed && pair.server.pendingBytes == 0)
  }
}
