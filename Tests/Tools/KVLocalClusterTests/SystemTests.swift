import Glibc
import Testing

@testable import KVLocalCluster

/// What the kernel and shardkv-cli say, read from texts of theirs.
struct SystemTests {
  private func stat(_ state: String, flags: UInt64, name: String = "a) (b") -> String {
    "17 (\(name)) \(state) 1 17 17 0 -1 \(flags) 0 0 0 0 0 0 0 0 20 0 4 0 118572 99 0"
  }

  @Test func aProcessThatIsEndingIsToldFromOneThatIsGone() {
    #expect(ProcessStat(stat("S", flags: 0x40_0100), threads: { 4 })?.letter == "S")
    #expect(ProcessStat(stat("S", flags: 0x40_0100), threads: { 4 })?.start == "118572")
    #expect(ProcessStat(stat("R", flags: 0x40_0104), threads: { 1 })?.letter == "E")
    #expect(ProcessStat(stat("Z", flags: 0x40_0104), threads: { 1 })?.letter == "Z")
    #expect(ProcessStat(stat("Z", flags: 0x40_0104), threads: { 2 })?.letter == "E")
    #expect(ProcessStat("17 (a", threads: { 1 }) == nil)
  }

  @Test func aProcessIsKnownByItsStart() throws {
    let own = ProcessMark(of: getpid())
    #expect(own.stat != nil)
    #expect(ProcessMark(own.text) == own)
    #expect(ProcessMark(id: own.id, start: "1").stat == nil)
    // Such an id would name every process, or the first.
    for text in ["", "12", "0 5", "-1 5", "1 5", "x 5"] { #expect(ProcessMark(text) == nil) }
  }

  @Test func listenersAreFoundInTheKernelsTable() {
    let table = """
        sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt  uid timeout inode
         0: 0100007F:1BBD 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 77
         1: 0100007F:1BBE 0100007F:1BBD 01 00000000:00000000 00:00000000 00000000     0        0 78
      """
    #expect(PortOwner(tables: [table]).sockets == [7_101: "socket:[77]"])
  }

  @Test func aMemberHasCaughtUpWhenItLacksNextToNothing() {
    let list = MemberList(
      """
      be2e414ef64e717c  h:1  leader   0
      efd757dbd766c51f  h:2  voter    99
      063e69b06bc204f2  h:3  voter    1,204
      0000000000000001  h:4  voter    0  silent for 3 s
      0000000000000002  h:5  learner  0
      """)
    #expect((1...6).filter { list.hasCaughtUp("h:\($0)") } == [1, 2])
  }
}
