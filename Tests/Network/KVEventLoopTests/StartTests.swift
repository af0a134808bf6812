import Glibc
import KVBasics
import Testing

@testable import KVEventLoop

/// What a program has to be ready for before it opens anything.
struct StartTests {
  /// Each would end the tests.
  @Test func harmlessSignalsEndNothing() {
    HarmlessSignals.ignore()
    for number in HarmlessSignals.numbers + [__libc_current_sigrtmin() + 3] {
      #expect(kill(getpid(), number) == 0)
    }
    #expect(HarmlessSignals.name(of: SIGHUP) == "SIGHUP")
    for number in [SIGTERM, SIGINT] { #expect(HarmlessSignals.name(of: number) == nil) }
  }

  /// At boot a name or an address may be there a moment later, and a port may be free; a text that
  /// is no address never will be one.
  @Test func whatMayPassIsToldApart() throws {
    func error(_ endpoint: String) -> LoopError? {
      do throws(LoopError) {
        _ = try Loop().listen(on: endpoint, for: LoopPair.entrance)
        return nil
      } catch { return error }
    }
    #expect(error("not-there.invalid:0")?.mayPass == true)
    // An address for documentation, which no machine has.
    #expect(error("192.0.2.7:0")?.mayPass == true)
    let other = Loop()
    let port = try other.listen(on: "127.0.0.1:0", for: LoopPair.entrance)
    #expect(error("127.0.0.1:\(port)")?.mayPass == true)
    #expect(error("nonsense")?.mayPass == false)
  }

  /// The stream then takes any text, and gives none. This needs a process of its own, because any
  /// other test could get the free descriptor first.
  @Test func closedStandardStreamsAreOpened() async {
    await #expect(processExitsWith: .success) {
      close(STDIN_FILENO)
      openStandardStreams()
      var byte: UInt8 = 0
      exit(read(STDIN_FILENO, &byte, 1) == 0 && write(STDIN_FILENO, &byte, 1) == 1 ? 0 : 1)
    }
  }
}
