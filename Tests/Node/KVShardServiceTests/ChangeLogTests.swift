import KVRedisCommands
import KVStoreRequests
import Testing

@testable import KVNodeFixtures
@testable import KVShardService

struct ChangeLogTests {
  private var log = ChangeLog(leadership: 7)
  private var cursor: ChangeCursor?

  private mutating func ask(at now: UInt64 = 0) -> KeyChanges? {
    let changes = log.take(ChangesRequest(after: cursor), of: client(1, .native), now: now)
    cursor = changes?.next ?? cursor
    return changes
  }

  private mutating func change(_ key: String) { log.add([KeyEvent(.string, "set", bytes(key))]) }

  @Test mutating func aRequestWaitsForAChangeOrHalfASecond() {
    let (first, second) = (ask(), ask())
    #expect(first != nil && first?.keys == nil && second == nil && log.deadline == 500_000_000)
    change("a")
    let answers = log.takeAnswers(now: 1).map(\.1.keys)
    #expect(answers == [[bytes("a")]] && log.waitingCount == 0)
  }

  @Test(arguments: 0..<4) mutating func aNodeThatHasMissedChangesIsToldSo(way: Int) {
    _ = ask()
    switch way {
    case 0: log.add([KeyEvent(.flushed, "flush", [])])
    case 1: for number in 0..<50_000 { change("key\(number)") }
    case 2: _ = log.takeAnswers(now: 3 * second)
    default: log = ChangeLog(leadership: 8)
    }
    let changes = ask(at: 3 * second)
    #expect(changes != nil && changes?.keys == nil)
  }
}
