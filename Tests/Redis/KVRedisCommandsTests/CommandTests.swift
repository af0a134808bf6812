import KVBasics
import Testing

@testable import KVRESP
@testable import KVRedisCommands

/// Stories with the replies of Redis 7.0; random ones are in `OracleTests`.
struct CommandTests {
  private func replies(_ lines: [String], at now: Int64? = nil) -> [String] {
    var store = ModelStore()
    return lines.map { line in
      if line.hasPrefix("+") {
        store.now += Int64(line.dropFirst()) ?? 0
        return line
      }
      var writer = ReplyWriter()
      writer.write(store.run(line))
      return String(decoding: writer.bytes, as: UTF8.self)
        .split(separator: "\r\n").joined(separator: " ")
    }
  }

  @Test func aKeyLivesUpToItsDeadline() {
    let story = ["SET a b PX 100", "+100", "GET a", "PTTL a", "+1", "GET a", "PTTL a"]
    #expect(replies(story) == ["+OK", "+100", "$1 b", ":0", "+1", "$-1", ":-2"])
  }

  @Test func deadlinesSurviveChangesOfTheValueOnly() {
    let story = ["SET a 1 EX 10", "INCR a", "APPEND a 0", "TTL a", "SET a 2 KEEPTTL", "TTL a"]
    #expect(replies(story) == ["+OK", ":2", ":2", ":10", "+OK", ":10"])
    #expect(replies(["SET a 1 EX 10", "SET a 2", "TTL a"]) == ["+OK", "+OK", ":-1"])
    #expect(replies(["SET a 1 EX 10", "GETSET a 2", "TTL a"]) == ["+OK", "$1 1", ":-1"])
    #expect(
      replies(["SET a 1 EX 10", "RENAME a b", "TTL b", "COPY b c", "TTL c"])
        == ["+OK", "+OK", ":10", ":1", ":10"])
  }

  @Test func aDeadlineThatIsOverDeletes() {
    let story = ["SET a b", "EXPIRE a 0", "EXISTS a", "SET a b", "GETEX a PXAT 1", "GET a"]
    #expect(replies(story) == ["+OK", ":1", ":0", "+OK", "$1 b", "$-1"])
    #expect(replies(["SET a b", "SET a c PXAT 1", "GET a"]) == ["+OK", "+OK", "$-1"])
  }

  @Test func conditionsOfExpireAreKept() {
    let story = [
      "SET a b", "EXPIRE a 10 GT", "EXPIRE a 10 XX", "EXPIRE a 10 LT", "EXPIRE a 10 NX",
      "EXPIRE a 9 GT", "EXPIRE a 11 GT", "EXPIRE a 12 LT", "EXPIRE a 5 LT", "PTTL a",
    ]
    let answers = ["+OK", ":0", ":0", ":1", ":0", ":0", ":1", ":0", ":1", ":5000"]
    #expect(replies(story) == answers)
  }

  @Test(arguments: [
    ("SET a b EX 0", "-ERR invalid expire time in 'set' command"),
    ("SET a b EX x", "-ERR value is not an integer or out of range"),
    ("SET a b EX", "-ERR syntax error"), ("SET a b NX XX", "-ERR syntax error"),
    ("SET a b EX 1 KEEPTTL", "-ERR syntax error"), ("SET a b EX 1 PX 1", "-ERR syntax error"),
    ("SET a b PX 9223372036854775807", "-ERR invalid expire time in 'set' command"),
    ("PSETEX a -1 b", "-ERR invalid expire time in 'psetex' command"),
    ("GETEX a EX 0", "$-1"), ("GETEX a EX x", "$-1"), ("GETEX a KEEPTTL", "-ERR syntax error"),
    ("DECRBY a -9223372036854775808", "-ERR decrement would overflow"),
    ("SETRANGE a -1 b", "-ERR offset is out of range"), ("BITCOUNT a x", "-ERR syntax error"),
    (
      "SETRANGE a 16777216 b", "-ERR string exceeds maximum allowed size (proto-max-bulk-len)"
    ),
    ("SETBIT a -1 1", "-ERR bit offset is not an integer or out of range"),
    ("SETBIT a 134217728 1", "-ERR bit offset is not an integer or out of range"),
    ("SETBIT a 1 2", "-ERR bit is not an integer or out of range"),
    ("BITPOS a 2", "-ERR The bit argument must be 1 or 0."), ("BITPOS a 1 0", ":-1"),
    ("BITOP no a b", "-ERR syntax error"),
    ("BITOP NOT a b c", "-ERR BITOP NOT must be called with a single source key."),
    ("BITFIELD a GET u8", "-ERR syntax error"),
    ("BITFIELD a OVERFLOW no", "-ERR Invalid OVERFLOW type specified"),
    (
      "BITFIELD a GET u64 0",
      "-ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but "
        + "i64 is."
    ),
    ("BITFIELD a GET u8 4294967296", "-ERR bit offset is not an integer or out of range"),
    ("BITFIELD a SET u8 0 x", "-ERR value is not an integer or out of range"),
    ("BITFIELD_RO a SET u8 0 1", "-ERR BITFIELD_RO only supports the GET subcommand"),
    (
      "BITFIELD a SET u8 134217727 1",
      "-ERR string exceeds maximum allowed size (proto-max-bulk-len)"
    ),
    ("EXPIRE a 1 NX GT", "-ERR NX and XX, GT or LT options at the same time are not compatible"),
    ("EXPIRE a 1 GT LT", "-ERR GT and LT options at the same time are not compatible"),
    ("EXPIRE a 1 no", "-ERR Unsupported option no"), ("RENAME a b", "-ERR no such key"),
    ("COPY a a", "-ERR source and destination objects are the same"),
    ("COPY a b DB 16", "-ERR DB index is out of range"),
    ("MSET a b c", "-ERR wrong number of arguments for 'mset' command"),
    ("INCRBYFLOAT a nan", "-ERR value is not a valid float"),
    ("INCRBYFLOAT a inf", "-ERR increment would produce NaN or Infinity"),
    (
      "LCS a b LEN IDX",
      "-ERR If you want both the length and indexes, please just use IDX."
    ),
  ])
  func refusalsHaveRedisTexts(line: String, reply: String) {
    #expect(replies([line]) == [reply])
  }

  @Test func numbersOverflowAsInRedis() {
    let story = ["SET a 9223372036854775807", "INCR a", "DECR a", "SET a x", "INCR a"]
    let overflow = "-ERR increment or decrement would overflow"
    #expect(
      replies(story)
        == [
          "+OK", overflow, ":9223372036854775806", "+OK",
          "-ERR value is not an integer or out of range",
        ])
  }

  @Test(arguments: [
    ("0.1", "0.2", "0.3"), ("3.0e3", "200", "3200"), ("10.5", "0.1", "10.6"),
    ("5.0e3", "-5e3", "0"),
    ("0x1p-2", "0", "0.25"), ("1e-4940", "0", "0"), ("-0", "0", "0"), ("1", "1e-18", "1"),
    ("9007199254740993", "0.5", "9007199254740993.5"),
    ("17179869184", "1.5", "17179869185.5"), ("1e30", "1", "1000000000000000000024696061952"),
    ("0x1.fffffffffffffffffffp5", "0", "64"),
    ("1.17", "0.00000000000000001", "1.17000000000000001"),
  ])
  func fractionsAreCountedIn80Bits(value: String, addend: String, sum: String) {
    let found = replies(["SET a \(value)", "INCRBYFLOAT a \(addend)", "GET a"])
    #expect(found == ["+OK", "$\(sum.utf8.count) \(sum)", "$\(sum.utf8.count) \(sum)"])
  }

  @Test func keysNamedTwiceAreCountedAsRedisDoes() {
    let story = ["MSET a 1 a 2", "GET a", "EXISTS a a", "MGET a b", "DEL a a", "EXISTS a"]
    #expect(replies(story) == ["+OK", "$1 2", ":2", "*2 $1 2 $-1", ":1", ":0"])
    #expect(replies(["SET a 1", "MSETNX b 1 a 2", "GET b"]) == ["+OK", ":0", "$-1"])
  }

  @Test func bitsAreCombined() {
    let story = [
      "MSET a abc b a c C", "BITOP AND d a b", "GETRANGE d 0 0", "BITCOUNT d 1 -1", "STRLEN d",
      "BITOP or d b a", "GET d", "BITOP xor d a a", "BITCOUNT d", "BITOP NOT d c", "BITOP NOT d d",
      "GET d", "EXPIRE d 9", "BITOP OR d b none", "TTL d", "BITOP OR d none none", "EXISTS d",
    ]
    #expect(
      replies(story)
        == [
          "+OK", ":3", "$1 a", ":0", ":3", ":3", "$3 abc", ":3", ":0", ":1", ":1", "$1 C", ":1",
          ":1",
          ":-1", ":0", ":0",
        ])
  }

  @Test func theFirstBitIsFound() {
    // The bits of "ab" are 01100001 01100010.
    let story = [
      "SET a ab", "BITPOS a 1", "BITPOS a 0", "BITPOS a 1 1", "BITPOS a 1 3 6 BIT",
      "BITPOS a 1 3 7 BIT", "BITPOS a 0 1 2 BIT", "BITPOS a 0 -1 -1 bit", "BITPOS a 1 2",
      "BITPOS a 1 0 x", "BITPOS none 0", "BITPOS none 1",
    ]
    #expect(
      replies(story)
        == [
          "+OK", ":1", ":0", ":9", ":-1", ":7", ":-1", ":15", ":-1",
          "-ERR value is not an integer or out of range", ":0", ":-1",
        ])
    // Behind a value are zeros, unless the part has an end.
    let ones = ["BITFIELD a SET i16 0 -1", "BITPOS a 0", "BITPOS a 0 1", "BITPOS a 0 0 -1"]
    #expect(replies(ones) == ["*1 :0", ":16", ":16", ":-1"])
  }

  @Test func numbersWithinAValueAreChanged() {
    #expect(
      replies([
        "BITFIELD a SET u8 4 255 GET u4 #1 INCRBY i5 100 1", "STRLEN a", "BITFIELD_RO a GET i8 #0",
        "BITFIELD a", "BITFIELD b GET u8 0", "EXISTS b",
      ]) == ["*3 :0 :15 :1", ":14", "*1 :15", "*0", "*1 :0", ":0"])
    #expect(
      replies([
        "BITFIELD a SET u8 0 250 INCRBY u8 0 10 OVERFLOW SAT INCRBY u8 0 -10 INCRBY u8 0 300 "
          + "OVERFLOW FAIL INCRBY u8 0 1 GET u8 0",
        "BITFIELD b OVERFLOW SAT SET i8 0 -129 GET i8 0 INCRBY i8 0 500",
      ]) == ["*6 :0 :4 :0 :255 $-1 :255", "*3 :0 :-128 :127"])
    // As in Redis a number far below the least becomes the greatest, a place that overflows is
    // counted on, and a value is made for a change that fails.
    #expect(
      replies([
        "BITFIELD a OVERFLOW SAT SET i8 0 -9223372036854775808 GET i8 0",
        "BITFIELD a GET i8 #2305843009213693952", "BITFIELD c OVERFLOW FAIL SET u8 8 256",
        "STRLEN c",
      ]) == ["*2 :0 :127", "*1 :127", "*1 $-1", ":2"])
  }

  @Test func theLongestCommonPartIsFound() {
    let story = [
      "MSET a ohmytext b mynewtext", "LCS a b", "LCS a b LEN",
      "LCS a b IDX MINMATCHLEN 4 WITHMATCHLEN",
    ]
    #expect(
      replies(story)
        == [
          "+OK", "$6 mytext", ":6",
          "*4 $7 matches *1 *3 *2 :4 :7 *2 :5 :8 :4 $3 len :6",
        ])
  }

  @Test func theTableOfTheLongestCommonPartIsBounded() {
    var store = ModelStore()
    for key in ["a", "b"] {
      _ = store.run([Array("SET".utf8), Array(key.utf8), [UInt8](repeating: 1, count: 4_001)])
    }
    #expect(store.run("LCS a b LEN").isError)
  }

  /// Clients can store any bytes as a HyperLogLog.
  @Test func impossibleHyperLogLogsAreCounted() {
    var store = ModelStore()
    let registers = [UInt8](repeating: 0xFF, count: 12_288)
    let head = Array("HYLL".utf8) + [UInt8](repeating: 0, count: 12)
    #expect(store.run([Array("SET".utf8), Array("a".utf8), head + registers]) == .ok)
    #expect(store.run("PFCOUNT a") == .integer(.max))
  }
}
