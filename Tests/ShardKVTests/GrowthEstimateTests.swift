import Testing

@testable import KVDataCommands
@testable import KVRedisCommands
@testable import ShardKV

/// What commands may allocate, by a state with strings of 1,000 and 3,000 bytes.
struct GrowthEstimateTests {
  /// It keeps only their beginnings in memory.
  @Test func sortComparesLongValuesToTheirEnds() {
    var group = TestMachine.alone()
    group.level = .newest
    let start = String(repeating: "x", count: 300)
    _ = group.run("RPUSH l a b c", "MSET a \(start)2 b \(start)3 c \(start)1")
    #expect(
      group.run("SORT l BY * ALPHA")
        == group.run("RPUSH sorted c a b", "LRANGE sorted 0 -1").suffix(1))
  }

  @Test func everyCommandThatCreatesDataHasARule() {
    let rows = CommandTable.standard.all.filter {
      ![nil, .range, .bit, .fields, .suffix].contains($0.creation)
    }
    #expect(rows.count > 10)
    #expect(rows.filter { WorkloadRule.byRow[$0.number] == nil }.map(\.name) == [])
  }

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
    ("SUNIONSTORE new a b", 4_000), ("SINTERSTORE new a b", 1_000),
    ("SDIFFSTORE new b a", 3_000),
  ])
  func oneCommand(line: String, bytes: Int) { #expect(growth([line]) == bytes) }

  @Test func laterCommandsSeeWhatEarlierOnesCreate() {
    let lines = ["SETRANGE one 99999 x", "SETBIT one 7 1", "COPY one two", "COPY two three"]
    #expect(growth(lines) == 300_000)
  }

  @Test func otherWritesCanMakeASource() {
    let long = String(repeating: "x", count: 5_000)
    #expect((10_000..<10_100).contains(growth(["SET c \(long)", "BITOP NOT d c", "COPY c e"])))
    #expect(growth(["RENAME b c", "BITOP NOT d c"]) == 3_000)
  }

  @Test(arguments: [
    ("SORT l BY nosort GET *", 7_000), ("SORT l ALPHA BY *", 7_000),
    ("SORT l ALPHA GET * LIMIT 0 1", 3_000), ("SORT l ALPHA", 0),
  ])
  func patternsOfSortFindValues(line: String, bytes: Int) {
    var group = TestMachine.alone()
    _ = group.run("SETRANGE a 999 x", "SETRANGE b 2999 x", "RPUSH l a b b none")
    let read = group.machine.workload(of: keyed(line), after: ExpectedSizes())
    #expect(read.scanned == bytes + 14 && read.stored == 0)
    #expect((bytes..<bytes + 1_000).contains(read.temporary))
    let write = group.machine.workload(of: keyed(line + " STORE new"), after: ExpectedSizes())
    #expect(write.stored > (line.contains("GET") ? bytes : 0))
  }

  @Test(arguments: ["BY nosort LIMIT 500 1", "BY nosort DESC LIMIT 0 1", "ALPHA DESC LIMIT 0 1"])
  func aPageOfSortMayHaveTheLongestElement(options: String) {
    var group = TestMachine.alone()
    let short = (0..<500).map(String.init).joined(separator: " ")
    _ = group.run("RPUSH l \(short) \(String(repeating: "x", count: 50_000))")
    let command = keyed("SORT l \(options) STORE new")
    #expect(group.machine.workload(of: command, after: ExpectedSizes()).stored >= 50_000)
  }

  /// A string, and a list with one, of 100,000 bytes that are compressed to 1,200.
  @Test(arguments: [[0], [1, 1]] as [[UInt8]]) func payloadsExpand(head: [UInt8]) throws {
    let compressed: [UInt8] = [0xC3, 0x44, 0xB0, 0x80, 0, 1, 0x86, 0xA0]
    let payload = head + compressed + [UInt8](repeating: 0, count: 1_210)
    let words = ["RESTORE", "k", "0"].map { Array($0.utf8) } + [payload]
    var estimate = GrowthEstimate(isRetaining: false)
    estimate.add(try #require(KeyedCommand(words)), TestMachine.alone().machine)
    #expect(estimate.bytes == 200_000)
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
