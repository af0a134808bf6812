import KVShardMap
import Testing

@testable import KVTransactions

struct ReadWindowTests {
  @Test func eachGroupHasItsShareOfHalfTheRoom() {
    var window = ReadWindow()
    let (bytes, first, second) = (ReadWindow.answerBytesMax(isLarge: false), GroupID(1), GroupID(2))
    window.room = 40 * bytes
    var count = 0
    while count < 100, window.admits([first], of: 2, isLarge: false) {
      window.reserve(bytes, in: [first])
      count += 1
    }
    #expect(count == 10 && window.admits([second], of: 2, isLarge: false))
  }

  @Test func oneReadBeginsWithoutRoom() {
    var window = ReadWindow()
    window.room = 0
    #expect(window.admits([GroupID(1)], of: 2, isLarge: true))
  }
}
