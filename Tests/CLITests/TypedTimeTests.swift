import Testing

@testable import shardkv_cli

struct TypedTimeTests {
  @Test(arguments: [
    "2026-01-01T14:02Z", "2026-01-01t14:02:00.999z", " 2026-1-1 14:02 UTC\r\n", "2026-01-01 14:02",
    "2026-01-01 15:02 +01:00", "2026-01-01T8:32:00-0530", "2026-01-02T00:02+10",
  ])
  func spellingsOfOneTime(text: String) {
    #expect(TypedTime(text)?.seconds == 1_767_276_120)
  }

  @Test(arguments: [
    "", "14:02", "2026-01-01", "2026-02-30 14:02Z", "2026-01-01 24:00Z", "1969-12-31 14:02Z",
    "01/02/2026 14:02", "2026-01-01 2:02 PM", "2026-01-01 14:02 CET", "2026-01-01 14:０2",
  ])
  func ambiguousAndWrongTimesAreRefused(text: String) { #expect(TypedTime(text) == nil) }
}
