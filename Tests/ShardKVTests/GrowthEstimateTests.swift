import RedisCommands
import Testing

@testable import ShardKV

/// What commands may allocate, by a state with strings of 1,000 and 3,000 bytes.
struct GrowthEstimateTests {
  private func growth(_ lines: [String], isRetaining: Bool = false) -> Int {
    var group = TestMachine.alone()
    _ = group.run("SETRANGE a 999 x")
    _ = group.run("SETRANGE b 2999 x")
    var estimate = GrowthEstimate(isRetaining: isRetaining)
    for line in lines { estimate.add(keyed(line), group.machine) }
    return estimate.bytes
  }

  @Test(arguments: [
    ("SET new x", 0), ("SETRANGE new 99998 xy", 100_000), ("SETRANGE a 10 x", 0),
    ("SETRANGE a 1999 x", 2_500), ("SETBIT new 799999 1", 100_000),
    ("BITFIELD new GET u8 9000000 SET u8 #999 1 incrby i16 0 1", 1_000),
    ("SETRANGE new -1 x", 1), ("SETBIT new 9999999999999999999999 1", 1),
    ("SETRANGE new 999999999999 x", 0), ("COPY b new", 3_000), ("BITOP OR new a b", 3_000),
    ("SUNIONSTORE new a b", 4_000), ("ZINTERSTORE new 2 a b", 1_000),
    ("SDIFFSTORE new b a", 3_000), ("SORT b STORE new", 3_000),
  ])
  func oneCommand(line: String, bytes: Int) { #expect(growth([line]) == bytes) }

  @Test func laterCommandsSeeWhatEarlierOnesCreate() {
    let lines = ["SETRANGE one 99999 x", "SETBIT one 7 1", "COPY one two", "COPY two three"]
    #expect(growth(lines) == 300_000)
  }

  @Test func appendingCopiesALongValueUnlessItHasRoom() {
    var group = TestMachine.alone()
    _ = group.run("SETRANGE a 99999 x")
    for bytes in [131_250, 0] {
      let line = "APPEND a " + String(repeating: "x", count: 5_000)
      var estimate = GrowthEstimate(isRetaining: false)
      estimate.add(keyed(line), group.machine)
      #expect(estimate.bytes == bytes)
      _ = group.run(line)
    }
  }

  @Test func aValueThatASnapshotKeepsIsCopiedOnce() {
    #expect(growth(["SETBIT b 1 1", "SETBIT b 2 1"], isRetaining: true) == 3_000)
  }
}
