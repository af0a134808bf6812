import KVClerk
import KVWire
import Testing

@testable import shardkv_cli

struct RightsTests {
  @Test(arguments: [ClerkError.Code.invalid, .unavailable, .outcomeUnknown])
  func aMissingRightHasOneExitCode(code: ClerkError.Code) {
    for reason in Reason.Code.allCases {
      let error = ClerkError(
        code: code, message: "not for you", endpoint: "a:1", attempts: 1,
        mayHaveBeenApplied: false, reason: reason)
      #expect((App.failure(error, .no).code == .usage) == reason.isDenial)
    }
  }
}
