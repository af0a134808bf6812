import Glibc
import KVBasics
import KVEventLoop
import KVLinks
import Testing

/// Listening sockets that several loops or processes have.
struct ListeningTests {
  private let portKind = LoopPair.entrance

  private func accepted(_ loop: Loop) -> Int {
    var inputs: [LinkInput] = []
    loop.poll(until: 0, into: &inputs)
    return inputs.accepted.count
  }

  @Test func whoeverWaitsIsAcceptedBeforeListeningEnds() throws {
    let loop = Loop()
    let port = try loop.listen(on: "127.0.0.1:0", for: portKind)
    // More than are accepted in one turn.
    let raws = (0..<100).map { _ in RawSocket(port: port) }
    loop.stopListening()
    #expect(accepted(loop) == 100)
    for raw in raws { raw.close() }
  }

  @Test func aQueueOfTwoLoopsIsLeftToTheOther() throws {
    let (old, new) = (Loop(), Loop())
    let socket = try old.openSocket(on: "127.0.0.1:0", sharesPort: true)
    let copy = try #require(socket.copy())
    #expect(copy.address == socket.address && copy.descriptor != socket.descriptor)
    try old.listen(at: socket, for: portKind)
    try new.listen(at: copy, for: portKind)
    #expect(old.acceptedCount == 0)
    old.stopListening()
    let raw = RawSocket(port: socket.port)
    // The socket is open still, and would wake a loop that had only closed its descriptor.
    var inputs: [LinkInput] = []
    let end = Loop.now().monotonic + 50 * nanosecondsPerMillisecond
    old.poll(until: end, into: &inputs)
    #expect(Loop.now().monotonic >= end && inputs.isEmpty)
    #expect(accepted(new) == 1)
    #expect(new.acceptedCount == 1)
    raw.close()
  }

  @Test func aPortIsTriedWithoutListening() throws {
    let loop = Loop()
    let socket = try loop.openSocket(on: "127.0.0.1:0", sharesPort: true)
    #expect(throws: LoopError.self) { try loop.freeAddress(socket.address) }
    socket.close()
    #expect(try loop.freeAddress(socket.address) == socket.address)
  }

  @Test func onlyListeningSocketsCanBeInherited() throws {
    let loop = Loop()
    let socket = try loop.openSocket(on: "127.0.0.1:0", sharesPort: false)
    #expect(ListeningSocket(inherited: socket.descriptor) == socket)
    let raw = RawSocket(port: socket.port)
    #expect(ListeningSocket(inherited: raw.descriptor) == nil)
    #expect(ListeningSocket(inherited: 99_999) == nil)
    raw.close()
    socket.close()
  }
}
