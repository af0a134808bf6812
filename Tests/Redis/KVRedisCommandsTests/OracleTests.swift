import KVBasics
import Testing

@testable import KVRESP
@testable import KVRedisCommands

extension AgainstRedis {
  /// The same commands for a real redis-server and for the values here:
  /// `Tests/System/redis/test_oracle.py` starts the server; without it these tests are
  /// skipped.
  struct OracleTests {
    private func text(_ bytes: [UInt8]) -> String {
      bytes.prefix(300).reduce(into: "") { text, byte in
        text += (0x20...0x7E) ~= byte ? String(UnicodeScalar(byte)) : "\\\(byte)"
      }
    }

    private func overflowsInRedis(_ request: [[UInt8]]) -> Bool {
      request.count > 2 && ["lset", "restore"].contains(option(request[0]))
        && request[2].starts(with: "92233720368547758".utf8)
    }

    /// Asks both the same, until many requests were sent or many answers differ.
    private func compare(
      _ what: String, version: RESPVersion = .two,
      _ requests: (inout ModelStore, RedisOracle) throws -> [[[UInt8]]],
      isSame: (_ request: [[UInt8]], _ theirs: [UInt8], _ ours: [UInt8]) throws -> Bool
    ) throws {
      let server = try RedisOracle()
      defer { server.close() }
      _ = try server.ask([[Array("HELLO".utf8), Array("\(version.rawValue)".utf8)]])
      _ = try server.ask([[Array("FLUSHALL".utf8)]])
      var store = ModelStore()
      try server.setClock(store.now)
      var (differences, commands, errors) = (0, 0, 0)
      while commands < RedisOracle.commands, differences < 10 {
        let requests = try requests(&store, server).filter { !overflowsInRedis($0) }
        for (request, answer) in zip(requests, try server.ask(requests)) {
          var writer = ReplyWriter(version: version)
          let reply = store.run(request)
          writer.write(reply)
          commands += 1
          errors += reply.isError ? 1 : 0
          if try !isSame(request, answer, writer.bytes) {
            differences += 1
            let command = request.map(text).joined(separator: " ")
            Issue.record("\(command)\n  redis \(text(answer))\n  here  \(text(writer.bytes))")
          }
        }
      }
      print("\(what): \(commands) commands, \(errors) refused, \(differences) differ")
    }

    @Test(arguments: [RESPVersion.two, .three])
    func repliesAreThoseOfRedis(version: RESPVersion) throws {
      var generator = CommandGenerator(
        random: SeededGenerator(seed: RedisOracle.seed &* 2 &+ UInt64(version.rawValue)),
        now: ModelStore().now)
      try compare("RESP\(version.rawValue)", version: version) { store, server in
        store.now += Int64(generator.random.next(in: 0...400))
        generator.now = store.now
        try server.setClock(store.now)
        return (0..<40).map { _ in generator.next() }
      } isSame: { _, theirs, ours in
        ours == theirs || isOfItsOwn(theirs)
      }
    }

    /// The encoding of a string depends on how it came about. And a Redis whose values have at most
    /// 16 MiB, as here, also refuses to read what no value has.
    private func isOfItsOwn(_ answer: [UInt8]) -> Bool {
      ["$3\r\nraw", "-ERR bit offset", "-ERR Insufficient memory"].contains {
        answer.starts(with: $0.utf8)
      }
    }

    /// With the elements of sets, and everything in answers without an order, sorted.
    private func normal(_ reply: RESPReply, isOrdered: Bool) -> RESPReply {
      func sorted(_ replies: [RESPReply]) -> [RESPReply] {
        replies.map { normal($0, isOrdered: isOrdered) }.map { ($0, "\($0)") }
          .sorted { $0.1 < $1.1 }.map(\.0)
      }
      switch reply {
      case .set(let elements): return .set(sorted(elements))
      case .array(let elements):
        return .array(
          isOrdered ? elements.map { normal($0, isOrdered: true) } : sorted(elements))
      case .map(let pairs): return .set(sorted(pairs.map { .array([$0.key, $0.value]) }))
      // A score; none is -0 here.
      case .bulk(let text) where text == Array("-0".utf8): return .bulk("0")
      // ZSCAN of Redis prints 17 digits.
      case .bulk(let text) where !isOrdered && text.contains(UInt8(ascii: ".")):
        return Double(String(decoding: text, as: UTF8.self)).map { .bulk("\($0)") } ?? reply
      default: return reply
      }
    }

    /// Whether an answer of HSCAN, SSCAN or ZSCAN has all elements.
    private func isWhole(_ reply: RESPReply?) -> Bool {
      guard case .array(let parts)? = reply, parts.count == 2 else { return true }
      return parts.contains(.bulk("0"))
    }

    private func parsed(_ bytes: [UInt8]) throws -> RESPReply? {
      var parser = ReplyParser()
      parser.append(bytes)
      return try parser.next()
    }

    private static let collections = [
      "hashes", "lists", "sets", "sorted", "streams", "places", "estimates", "sorting", "keys",
      "dumps", "times", "lookups",
    ]

    /// Commands whose answers have no order.
    private static let unordered: Set = [
      "hgetall", "hkeys", "hvals", "hrandfield", "hscan", "smembers", "spop", "srandmember",
      "sscan", "sinter", "sunion", "sdiff", "zrandmember", "zscan", "geosearch", "georadius",
      "georadius_ro", "georadiusbymember", "georadiusbymember_ro",
    ]

    /// With many elements, the collections here are in several runs.
    @Test(arguments: [(RESPVersion.two, 12), (.three, 12), (.two, 400), (.three, 3000)])
    func collectionsAreThoseOfRedis(version: RESPVersion, elementsMax: Int) throws {
      var generator = CommandGenerator(
        random: SeededGenerator(seed: RedisOracle.seed &+ UInt64(elementsMax)),
        now: ModelStore().now, names: Self.collections, elementsMax: elementsMax)
      try compare("collections", version: version) { _, _ in
        (0..<40).map { _ in generator.next() }
      } isSame: { request, answer, bytes in
        let name = String(decoding: request[0], as: UTF8.self).lowercased()
        let isByKey = name.hasPrefix("sort") && request.contains(Array("BY".utf8))
        let isOrdered = !Self.unordered.contains(name) && !isByKey
        let theirs = try parsed(answer).map { normal($0, isOrdered: isOrdered) }
        let ours = try parsed(bytes).map { normal($0, isOrdered: isOrdered) }
        if name == "dump", case .bulk(let one)? = theirs, case .bulk(let other)? = ours {
          let payload = generator.random.chance(0.5) ? one : other
          if request[1].first == UInt8(ascii: "P") {
            generator.estimate = payload
          } else {
            generator.payload = payload
          }
          return true
        }
        // Elements with equal weights, and those of a set, have no order.
        if isByKey, request.contains(Array("LIMIT".utf8)) { return true }
        // Which element it is is random.
        if name.contains("rand"), request.count == 2, ours?.isError == false { return true }
        // The encoding of a string depends on how it came about, and SORT changes that of sorted
        // sets. Sets and lists that have shrunk keep the encoding of large ones.
        if name == "object", theirs == .bulk("raw") || theirs == .bulk("skiplist") { return true }
        if name == "object", ours == .bulk("listpack"),
          theirs == .bulk("hashtable") || theirs == .bulk("quicklist")
        {
          return true
        }
        // It tells the size of a tree that does not exist here; redis-differential.py compares
        // the rest.
        if name == "xinfo", request.count > 1, request[1] == Array("STREAM".utf8) { return true }
        // Each server has its own order and positions.
        if name.hasSuffix("scan"), !isWhole(theirs) || !isWhole(ours) { return true }
        return theirs == ours
      }
    }

    @Test func sumsOfFractionsAreThoseOfRedis() throws {
      var generator = CommandGenerator(random: SeededGenerator(seed: RedisOracle.seed), now: 0)
      try compare("fractions") { _, _ in
        (0..<40).map { index in
          let name = index % 2 == 0 ? "SET" : "INCRBYFLOAT"
          return [Array(name.utf8), Array("sum".utf8)] + generator.words("f")
        }
      } isSame: { _, theirs, ours in
        theirs == ours
      }
    }

    @Test func patternsMatchAsInRedis() throws {
      let server = try RedisOracle()
      defer { server.close() }
      _ = try server.ask([[Array("FLUSHALL".utf8)]])
      var random = SeededGenerator(seed: RedisOracle.seed)
      func word(_ alphabet: [UInt8], most: Int) -> [UInt8] {
        (0..<random.next(in: 0...most)).map { _ in alphabet[random.next(in: 0..<alphabet.count)] }
      }
      var store = ModelStore()
      try server.setClock(store.now)
      for _ in 0..<300 {
        let request = [
          Array("SET".utf8), word(Array("ab-]\\^*".utf8) + [0xFF, 0], most: 6), [0x31],
        ]
        _ = store.run(request)
        _ = try server.ask([request])
      }
      var differences = 0
      for _ in 0..<RedisOracle.commands / 10 where differences < 10 {
        let pattern = word(Array("abab**?[]^-\\".utf8) + [0xFF, 0], most: 9)
        let answer = try server.ask([[Array("KEYS".utf8), pattern]])
        var parser = ReplyParser()
        parser.append(answer[0])
        guard case .array(let found) = try parser.next() else {
          Issue.record("KEYS \(text(pattern)): no list")
          continue
        }
        var keys: [[UInt8]] = []
        for case .bulk(let key) in found { keys.append(key) }
        keys.sort { $0.lexicographicallyPrecedes($1) }
        if keys != store.keys(pattern) {
          differences += 1
          Issue.record(
            "KEYS \(text(pattern)): \(keys.map(text)), here \(store.keys(pattern).map(text))")
        }
      }
      print("patterns: \(RedisOracle.commands / 10), \(differences) differ")
    }
  }
}
