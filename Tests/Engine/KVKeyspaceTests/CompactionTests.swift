import CKVSharedBlock
import KVBasics
import Testing

@testable import KVKeyspace
@testable import KVKeyspaceFixtures

/// A tenth of the keys, in the slabs of all.
private func sparseKeys() -> Keyspace {
  var (keys, random) = (Keyspace(), SeededGenerator(seed: 1))
  let names = (0..<200_000).map { _ in Array("key:\(random.next())".utf8) }
  for (number, name) in names.enumerated() {
    if number % 100 == 0 {
      name.withUnsafeBytes { _ = keys.put($0, keeping: name, now: 0) }
    } else {
      keys.put(name, name, deadline: UInt64(number % 3 * number), now: 0)
    }
  }
  for name in names where random.chance(0.9) { keys.remove(name) }
  return keys
}

private func content(of keys: Keyspace) -> [String] {
  var rows: [String] = []
  keys.map.forEach { element in
    rows.append("\(Array(element.key)) \(Array(element.value)) \(element.marks)")
    return true
  }
  return rows
}

private func compact(_ keys: inout Keyspace, between: (inout Keyspace) -> Void = { _ in })
  -> CompactionCursor.Step
{
  var (cursor, step) = (CompactionCursor(), CompactionCursor.Step.advanced)
  while step == .advanced {
    step = keys.compact(&cursor)
    between(&keys)
  }
  _ = shardkv_slabs_end_round()
  return step
}

/// Each test has a process of its own, because all threads share the slabs.
struct CompactionTests {
  @Test func sparseSlabsAreEmptiedAndTheKeysStayTheSame() async {
    await #expect(processExitsWith: .success) {
      var keys = sparseKeys()
      let (rows, before) = (content(of: keys), shardkv_blocks_memory())
      #expect(before.sparse > 4 * before.used)
      for _ in 0..<3 { #expect(compact(&keys) == .ended) }
      let after = shardkv_blocks_memory()
      #expect(after.sparse < after.used / 10 && after.resident - after.empty < after.used * 3 / 2)
      #expect(content(of: keys) == rows)
      keys.checkAgreement()
      keys = Keyspace()
      #expect(shardkv_blocks_used() == 0)
    }
  }

  @Test func nothingIsCopiedThatAnotherStateKeeps() async {
    await #expect(processExitsWith: .success) {
      var keys = sparseKeys()
      let copy = keys
      keys.put([1], [1], now: 0)
      let used = shardkv_blocks_used()
      #expect(compact(&keys) == .blocked && shardkv_blocks_used() < used + 1_000)
      copy.checkAgreement()
    }
  }

  @Test func theKeysMayChangeBetweenSteps() async {
    await #expect(processExitsWith: .success) {
      var (keys, model) = (sparseKeys(), sparseKeys())
      var random = SeededGenerator(seed: 2)
      for _ in 0..<3 {
        let step = compact(&keys) { keys in
          let added = Array("key:\(random.next())".utf8)
          let removed = keys.map.withAnyElement(&random) { Array($0.key) } ?? []
          _ = (keys.put(added, [2], now: 0), model.put(added, [2], now: 0))
          _ = (keys.remove(removed), model.remove(removed))
        }
        #expect(step == .ended)
      }
      #expect(content(of: keys) == content(of: model))
      keys.checkAgreement()
    }
  }
}
