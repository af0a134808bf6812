import Glibc
import KVBackup
import KVBasics
import KVRedisCommands
import KVShardMap
import ShardKV
import Testing

@testable import KVKeyFiles
@testable import shardkv_cli

/// The keys that `import` takes from a file of Redis.
struct RDBKeysTests {
  /// Calls `body` with the path of a file that contains these bytes after the head of an RDB file.
  private func withFile(_ content: [UInt8], _ body: (String) throws -> Void) throws {
    let path = "/tmp/shardkv-rdb-\(getpid())-\(content.count)"
    let bytes = Array("REDIS0010".utf8) + content + [0xFF] + [UInt8](repeating: 0, count: 8)
    let descriptor = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
    try #require(descriptor >= 0)
    defer { unlink(path) }
    #expect(write(descriptor, bytes, bytes.count) == bytes.count)
    close(descriptor)
    try body(path)
  }

  private func string(_ text: String) -> [UInt8] { [UInt8(text.utf8.count)] + Array(text.utf8) }

  @Test func keysOfOtherDatabasesHaveLongerNames() throws {
    let content = [0] + string("a") + string("1") + [0xFE, 3, 0] + string("b") + string("2")
    try withFile(content) { path in
      #expect(RDBKeys.isOne(path))
      var keys = try RDBKeys(path)
      let first = try #require(try keys.next())
      let second = try #require(try keys.next())
      #expect(try keys.next() == nil && keys.isAtEnd)
      #expect(first.key == Array("a".utf8) && first.value == Array("1".utf8))
      #expect(second.key == Array("\0db3\0b".utf8))
      #expect(keys.counts == [0: 1, 3: 1] && keys.refusalCount == 0)
    }
  }

  @Test func whatCannotBeStoredIsListed() throws {
    let long = Limits.valueBytesMax + 1
    let length = withUnsafeBytes(of: UInt32(long).bigEndian) { Array($0) }
    let content =
      [0] + string("long") + [0x80] + length + [UInt8](repeating: 0x61, count: long)
      + [2] + string("empty") + [0]
      + [0] + string("good") + string("1")
      + [0xFE, 20, 0] + string("far") + string("2")
    try withFile(content) { path in
      var keys = try RDBKeys(path)
      #expect(try keys.next()?.key == Array("good".utf8))
      #expect(try keys.next() == nil)
      #expect(
        keys.refusals.map { String(decoding: $0.key, as: UTF8.self) } == ["long", "empty", "far"])
      #expect(keys.refusals.map(\.reason).allSatisfy { !$0.isEmpty } && keys.refusalCount == 3)
    }
  }

  @Test func damageIsNamedWithItsPlace() throws {
    try withFile([0] + string("a") + [0xC7]) { path in
      var keys = try RDBKeys(path)
      let fault = #expect(throws: BackupFault.self) { _ = try keys.next() }
      #expect("\(String(describing: fault))".contains("13"))
    }
  }
}
