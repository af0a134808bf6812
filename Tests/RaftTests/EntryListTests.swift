import KVBasics
import Testing

@testable import KVRaftMessages
@testable import Raft

/// The log's entries in memory, beside a plain array.
struct EntryListTests {
  private static func entry(_ index: UInt64) -> Entry {
    Entry(
      id: EntryID(index: LogIndex(index), term: Term(index / 700)), kind: .command, stamp: index,
      payload: Array(repeating: 7, count: Int(index % 5)))
  }

  @Test(arguments: 1...20) func itIsLikeAnArray(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    var next: UInt64 = 1
    var array = (0..<random.next(in: 0...3_000)).map { _ in
      defer { next += 1 }
      return Self.entry(next)
    }
    var list = EntryList(array)
    for _ in 0..<40 {
      let part = array.isEmpty ? 0 : random.next(in: 0...array.count)
      switch random.next(in: 0..<6) {
      case 0:
        list.removeFirst(part)
        array.removeFirst(part)
      case 1:
        list.truncate(to: part)
        array.removeLast(array.count - part)
      default:
        for _ in 0..<random.next(in: 0...1_500) {
          list.append(Self.entry(next))
          array.append(Self.entry(next))
          next += 1
        }
      }
      #expect(list.count == array.count && list.isEmpty == array.isEmpty)
      #expect(list.slice(0..<list.count) == array)
      guard !array.isEmpty else { continue }
      let start = random.next(in: 0..<array.count)
      let end = random.next(in: start...array.count)
      #expect(list.slice(start..<end) == Array(array[start..<end]))
      #expect(list.id(at: start) == array[start].id)
      #expect(list.stamp(at: start) == array[start].stamp)
      #expect(list.weight(at: start) == array[start].weight)
    }
  }
}
