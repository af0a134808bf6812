import CKVSharedBlock
import Dispatch
import Glibc
import KVEventLoop
import Testing

private func make(_ count: Int, size: Int) -> [UnsafeMutableRawPointer] {
  (0..<count).compactMap { _ in shardkv_block_make(size) }
}

private func release(_ blocks: some Sequence<UnsafeMutableRawPointer>) {
  for block in blocks where shardkv_block_release(block) { shardkv_block_free(block) }
}

/// Each test has a process of its own, because all threads share the slabs.
struct SharedBlockTests {
  @Test func blocksOfAllSizesWasteLittleAndAreCountedExactly() async {
    await #expect(processExitsWith: .success) {
      for size in 16...17_000 {
        let blocks = make(2, size: size)
        let room = shardkv_block_size(blocks[0])
        #expect(room >= size && room < size + max(8, size / 16))
        #expect(abs(blocks[1] - blocks[0]) >= room && Int(bitPattern: blocks[1]) % 8 == 0)
        #expect(shardkv_blocks_used() == room + shardkv_block_size(blocks[1]))
        release(blocks)
      }
      #expect(!shardkv_slabs_trim(0, .max) && shardkv_blocks_memory().resident == 0)
    }
  }

  @Test func theKeeperFreesWhatOthersReleaseAndReturnsItInSteps() async {
    await #expect(processExitsWith: .success) {
      shardkv_blocks_keep()
      nonisolated(unsafe) let blocks = make(100_000, size: 128)
      let done = DispatchSemaphore(value: 0)
      startThread {
        release(blocks)
        done.signal()
      }
      DispatchQueue(label: "waiting").sync { done.wait() }
      #expect(shardkv_blocks_used() == 0 && shardkv_blocks_memory().waiting == 12_800_000)
      #expect(shardkv_blocks_free())
      while shardkv_blocks_free() {}
      let before = shardkv_blocks_memory()
      #expect(before.waiting == 0 && before.empty == before.resident)
      #expect(shardkv_slabs_trim(0, 10) && !shardkv_slabs_trim(1 << 20, .max))
      #expect((900_000...1 << 20).contains(shardkv_blocks_memory().resident))
    }
  }

  @Test func aLargeBlockReturnsItsPagesAtOnce() async {
    await #expect(processExitsWith: .success) {
      let (blocks, page) = (make(3, size: 60_000), sysconf(Int32(_SC_PAGESIZE)))
      for block in blocks { memset(block + 4, 1, 59_996) }
      release([blocks[1]])
      var state: UInt8 = 1
      let middle = blocks[1] + 30_000 - Int(bitPattern: blocks[1] + 30_000) % page
      #expect(mincore(middle, 1, &state) == 0 && state & 1 == 0)
    }
  }

  @Test func aSlabWhoseBlocksAreNotMovedIsUsedAgain() async {
    await #expect(processExitsWith: .success) {
      let blocks = make(128, size: 1_024)
      release(blocks[1..<127])
      let left = [blocks[0], blocks[127]].map { UInt(bitPattern: $0) }
      #expect(shardkv_blocks_memory().sparse == 64 << 10 && shardkv_blocks_to_move(left, 2) == 1)
      #expect(make(63, size: 1_024).allSatisfy { blocks[64...].contains($0) })
      #expect(shardkv_slabs_end_round() == 0 && shardkv_slabs_end_round() == 0)
      #expect(make(63, size: 1_024).allSatisfy { blocks[..<64].contains($0) })
    }
  }
}
