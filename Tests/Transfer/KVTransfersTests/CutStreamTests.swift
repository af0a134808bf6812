import KVBackup
import KVBasics
import KVClerk
import Testing

struct CutStreamTests {
  private var stream = CutStream(.redis, hasKeys: false, patience: 1_000, seed: 1, now: 0)

  @Test mutating func aPauseOfTheCallerDoesNotUseUpItsPatience() {
    let timeout = ClerkOutcome.failed(ClerkError(code: .unavailable, message: ""))
    let goesOn = [5_000, 5_999, 6_000].map { (try? stream.take([timeout], now: $0)) != nil }
    #expect(goesOn == [true, true, false])
  }

  @Test mutating func aGroupFromBeforeScriptsHasNoFunctions() throws {
    let refusal = ClerkError(code: .invalid, message: "", reason: .upgradeNeeded)
    _ = try stream.take([.failed(refusal)], now: 0)
    #expect(stream.isDone)
  }
}
