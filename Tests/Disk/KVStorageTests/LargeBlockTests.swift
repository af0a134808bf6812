import CKVLargeBlocks
import Glibc
import KVStorage
import Testing

private let mebibyte = 1 << 20

/// The allocator may have room in its heap for the first ones, and only mapped blocks are kept.
private func mapped(_ count: Int) -> [UnsafeMutableRawPointer?] {
  keepLargeBlocksApart()
  var blocks: [UnsafeMutableRawPointer?] = []
  while blocks.count < count {
    let block = malloc(mebibyte)
    if UInt(bitPattern: block) % 4_096 == 16 { blocks.append(block) }
  }
  return blocks
}

private var keptMebibytes: Int { shardkv_large_blocks_kept() / mebibyte }

/// Each test has a process of its own, because all threads share the blocks.
struct LargeBlockTests {
  @Test func aBlockIsReusedIfItFitsWithoutMuchWaste() async {
    await #expect(processExitsWith: .success) {
      let block = mapped(1)[0]
      shardkv_large_blocks_limit(4 * mebibyte)
      free(block)
      #expect(malloc(mebibyte / 2) != block && malloc(2 * mebibyte) != block)
      #expect(keptMebibytes == 1)
      #expect(malloc(mebibyte - 100_000) == block && keptMebibytes == 0)
    }
  }

  @Test func keptBlocksStayWithinTheLimitAndAreFreedWithoutUse() async {
    await #expect(processExitsWith: .success) {
      let blocks = mapped(8)
      shardkv_large_blocks_limit(9 * mebibyte / 2)
      for block in blocks { free(block) }
      #expect(keptMebibytes == 4)
      shardkv_large_blocks_limit(7 * mebibyte / 2)
      shardkv_large_blocks_age()
      #expect(keptMebibytes == 3)
      free(malloc(mebibyte))
      shardkv_large_blocks_age()
      #expect(keptMebibytes == 1)
      shardkv_large_blocks_drop()
      #expect(keptMebibytes == 0)
    }
  }
}
