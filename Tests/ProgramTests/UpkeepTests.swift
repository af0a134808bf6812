import KVBasics
import KVEventLoop
import KVTLS
import Testing

@testable import shardkv_server

/// What a node tells of its files and ports.
struct UpkeepTests {
  private struct Mistake: Error, CustomStringConvertible {
    let description = "n1.toml:1:1: one\nn1.toml:2:1: two"
  }

  private func moment(hours: UInt64) -> Moment {
    Moment(monotonic: (1 + hours * 3_600_000) * nanosecondsPerMillisecond, wall: hours * 3_600_000)
  }

  @Test func aRefusalIsToldUntilTheFileIsRight() {
    var upkeep = Upkeep()
    upkeep.refused("settings", "settings", Mistake())
    for hours in [0, 1_000] as [UInt64] {
      let notices = upkeep.notices(nil, moment(hours: hours)).all
      #expect(notices.map(\.kind) == ["settings"])
      #expect(notices.first?.text.contains("n1.toml:1:1: one; n1.toml:2:1: two. ") ?? false)
    }
    upkeep.accepted()
    let after = upkeep.notices(nil, moment(hours: 1)).all
    #expect(after.isEmpty)
  }

  @Test func theLogHasOneLineADay() {
    var upkeep = Upkeep()
    let expiry = CertificateExpiry(subject: "the certificate a", from: 0, until: 40 * 86_400)
    var lines = 0
    for hours in 0..<UInt64(42 * 24) {
      let (all, line) = upkeep.notices(expiry, moment(hours: hours))
      #expect(all.isEmpty == (hours <= 10 * 24), "\(hours) hours")
      if line != nil { lines += 1 }
    }
    #expect(lines == 32)
  }

  @Test func aPortIsOpenedWhenItIsFree() throws {
    let loop = Loop()
    let taken = try loop.openSocket(on: "127.0.0.1:0", sharesPort: false)
    let error = LoopError("cannot listen")
    let port = LatePort(taken.address, PortLimits(acceptedMax: 7), error, pause: 1_000)
    var upkeep = Upkeep(latePort: port)
    let early = upkeep.takePort()
    #expect(early == nil)
    let before = upkeep.notices(nil, moment(hours: 0)).all
    #expect(before.map(\.kind) == ["port"])
    taken.close()
    port.opened.wakeup.wait(until: Loop.now().monotonic + 20_000 * nanosecondsPerMillisecond)
    let late = upkeep.takePort()
    let (socket, limits) = try #require(late)
    #expect(socket.address == taken.address && limits.acceptedMax == 7)
    let after = upkeep.notices(nil, moment(hours: 0)).all
    #expect(after.isEmpty)
    socket.close()
  }
}
