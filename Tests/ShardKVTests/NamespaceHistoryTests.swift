import KVBasics
import KVEtcdMessages
import KVKeyspace
import Testing

@testable import KVNamespaces

/// The quick ways through the history, beside slow and obvious ones.
struct NamespaceHistoryTests {
  private var random = SeededGenerator(seed: 1)

  private mutating func one<Element>(of all: [Element]) -> Element {
    all[random.next(in: all.indices)]
  }

  private mutating func key() -> [UInt8] {
    (0..<random.next(in: 1...6)).map { _ in one(of: [0, 1, 0x61, 0xFF]) }
  }

  private mutating func write() -> RequestOp {
    var (operation, put, deletion) = (RequestOp(), PutRequest(), DeleteRangeRequest())
    put.key = key()
    (deletion.key, deletion.rangeEnd) = (put.key, random.chance(0.5) ? [] : put.key + [0, 1])
    if random.chance(0.2) { operation.deleteRange = deletion } else { operation.put = put }
    return operation
  }

  @Test mutating func earlierPagesAreThoseOfThatTimeAndASearchFindsAllEvents() throws {
    let name = try #require(NamespaceName("n".utf8))
    var (namespace, counts) = (Namespace(name, in: RunStore(), changes: 0), RangeCounts())
    var states: [Namespace] = []
    for step in 0..<1_500 {
      _ = namespace.result(of: .keys(write()))
      if step >= 300, step % 100 == 0 || step > 1_490 { states.append(namespace) }
    }
    try namespace.compact(to: states[0].revision)
    namespace.trimHistory(removing: 10_000, bytesMax: .max)
    for _ in 0..<500 {
      let then = one(of: states)
      var (range, history) = (RangeRequest(), HistoryRequest())
      let ends = [[], [0], key(), key()]
      (range.key, range.rangeEnd) = (key(), one(of: ends))
      (range.revision, range.limit) = (then.revision, Int64(random.next(in: 0...200)))
      (history.key, history.rangeEnd, history.start) = (range.key, range.rangeEnd, then.revision)
      var isSame = namespace.search(history, mayDivide: false) == namespace.events(history)
      for _ in 0..<3 {
        let (expected, rest) = try then.page(of: range, count: nil)
        isSame = try namespace.page(of: range, counts: &counts) == expected && isSame
        range.key = rest?.start ?? range.key
      }
      try #require(isSame, "\(history)")
    }
  }

  @Test mutating func aTransactionIsRefusedIfTwoOfItsOperationsMayChangeOneKey() {
    func changes(_ write: RequestOp, _ key: [UInt8]) -> Bool {
      write.deleteRange.map { KeySpan($0.key, $0.rangeEnd).contains(key) }
        ?? (write.put?.key == key)
    }
    func txn(_ success: [RequestOp], _ failure: [RequestOp] = []) -> RequestOp {
      var (operation, request) = (RequestOp(), TxnRequest())
      (request.success, request.failure) = (success, failure)
      operation.txn = request
      return operation
    }
    for _ in 0..<2_000 {
      let writes = (0..<12).map { _ in write() }
      let collide = writes.indices.contains { one in
        guard let key = writes[one].put?.key else { return false }
        return writes.indices.contains { $0 / 2 != one / 2 && changes(writes[$0], key) }
      }
      let all = txn((0..<6).map { txn([writes[2 * $0]], [writes[2 * $0 + 1]]) })
      let isRefused = (try? RequestOp(validating: all.protobuf)) == nil
      #expect(isRefused == collide)
    }
  }
}
