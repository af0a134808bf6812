import KVBasics
import KVClerk
import KVClient
import KVShardMap
import KVWire
import Synchronization
import Testing

/// Several keys in one step, and keys that expire.
struct TransactionTests {
  /// The transaction in a request to a group.
  private static func transaction(_ body: Request.Body) -> TransactRequest? {
    guard case .redis(_, let work) = body, work.starts(with: TransactRequest.head) else {
      return nil
    }
    var reader = ByteReader(work, in: 2..<work.count)
    guard (try? reader.writeID()) != nil, (try? reader.shardID("shard")) != nil else { return nil }
    return try? reader.transactRequest()
  }

  @Test func aKeyGetsATimeToLive() async throws {
    let seen = Mutex<[TransactRequest]>([])
    let cluster = try FakeCluster { body in
      if let request = Self.transaction(body) { seen.withLock { $0.append(request) } }
      return false
    }
    let client = cluster.client()
    #expect(try await client.put("k", "a", expiringAfter: .seconds(30)) == 1)
    #expect(try await client.put("k", "b", expiringAfter: .microseconds(1_001)) == 2)
    #expect(try await client.put("k", "c", expiringAfter: .seconds(Int64.max)) == 3)
    let lives = seen.withLock { $0.map { String(decoding: $0.commands[0][4], as: UTF8.self) } }
    #expect(lives == ["30000", "2", "3155760000000"])
    for life in [Duration.zero, .seconds(-1), .nanoseconds(-1), .seconds(Int64.min)] {
      let error = await #expect(throws: KVClientError.self) {
        try await client.put("k", "d", expiringAfter: life)
      }
      #expect(error?.code == .invalid && error?.message.contains("above zero") == true)
    }
    #expect(try await client.get("k")?.text == "c")
  }

  @Test func severalKeysAreReadTogether() async throws {
    let cluster = try FakeCluster()
    let client = cluster.client()
    try await client.put("a", "1")
    try await client.put("c", "")
    let values = try await client.get(all: ["a", "b", "c", "a"])
    #expect(values.map { $0?.text } == ["1", nil, "", "1"])
    #expect(values[0]?.revision == 1 && values[2]?.revision == 2)
    #expect(try await client.get(all: [String]()) == [])
  }

  @Test func changesAreMadeIfAllConditionsHold() async throws {
    let cluster = try FakeCluster()
    let client = cluster.client()
    try await client.put("stock", "5")
    let order: [KVChange] = [.put("order:7", "ada"), .add(-1, to: "stock")]
    guard case .applied(let revision) = try await client.commit(if: [.absent("order:7")], order)
    else { throw Unexpected() }
    #expect(try await client.get("order:7")?.revision == revision)
    #expect(try await client.get("stock")?.text == "4")

    let entry = KVEntry(
      key: Array("order:7".utf8), value: KVValue(bytes: Array("ada".utf8), version: 1))
    let conditions: [KVCondition] = [.absent("order:7"), .absent("order:8")]
    #expect(try await client.commit(if: conditions, order) == .refused(found: [entry]))
    #expect(
      try await client.commit(if: [.revision("order:7", revision + 9)], order)
        == .refused(found: [entry]))
    #expect(try await client.get("stock")?.text == "4")

    let last: [KVCondition] = [.revision("order:7", revision), .value("stock", "4")]
    guard case .applied = try await client.commit(if: last, [.delete("order:7")]) else {
      throw Unexpected()
    }
    #expect(try await client.get("order:7") == nil)
  }

  private struct Unexpected: Error {}

  @Test func anImpossibleChangeUndoesTheOthers() async throws {
    let cluster = try FakeCluster()
    let client = cluster.client()
    try await client.put("name", "ada")
    let error = await #expect(throws: KVClientError.self) {
      try await client.commit([.put("other", "x"), .add(1, to: "name")])
    }
    #expect(error?.code == .invalid && error?.message.contains("not an integer") == true)
    #expect(try await client.get("other") == nil)
  }

  @Test func aTransactionRunsAgainWhenAKeyHasChanged() async throws {
    let cluster = try FakeCluster()
    let client = cluster.client()
    try await client.put("stock", "5")
    var attempts = 0
    let left = try await client.transaction { t in
      attempts += 1
      async let stock = t.get("stock"), order = t.get("order:7")
      guard let count = try await stock?.text.flatMap({ Int($0) }), try await order == nil else {
        return -1
      }
      if attempts == 1 { try await client.put("stock", "3") }
      t.put("stock", "\(count - 1)")
      t.put("order:7", "ada")
      // It sees its own changes.
      #expect(try await t.get("stock")?.text == "\(count - 1)")
      t.delete("order:7")
      #expect(try await t.get("order:7") == nil)
      t.put("order:7", "ada", expiringAfter: .seconds(9))
      return count - 1
    }
    #expect(left == 2 && attempts == 2)
    #expect(try await client.get("stock")?.text == "2")
    #expect(try await client.get("order:7")?.text == "ada")
  }

  /// A sum that is always 10 is read while somebody moves a part of it.
  @Test(arguments: [true, false])
  func valuesOfDifferentMomentsAreNotBelieved(throwing: Bool) async throws {
    let cluster = try FakeCluster()
    let client = cluster.client()
    _ = try await client.commit([.put("a", "4"), .put("b", "6")])
    var sums: [Int] = []
    let sum = try await client.transaction { t in
      let a = try await t.get("a")?.text.flatMap { Int($0) } ?? 0
      if sums.isEmpty { _ = try await client.commit([.add(1, to: "a"), .add(-1, to: "b")]) }
      let b = try await t.get("b")?.text.flatMap { Int($0) } ?? 0
      sums.append(a + b)
      if throwing, a + b != 10 { throw Unexpected() }
      return a + b
    }
    #expect(sum == 10 && sums == [9, 10])
  }

  @Test func anErrorOfTheClosureChangesNothing() async throws {
    let cluster = try FakeCluster()
    let client = cluster.client()
    try await client.put("a", "1")
    var attempts = 0
    await #expect(throws: Unexpected.self) {
      try await client.transaction { t in
        attempts += 1
        _ = try await t.get("a")
        _ = try await t.get("b")
        t.put("a", "2")
        throw Unexpected()
      }
    }
    #expect(attempts == 1)
    #expect(try await client.get("a")?.text == "1")
  }

  @Test func aTransactionGivesUpInTime() async throws {
    let cluster = try FakeCluster()
    let client = cluster.client(timeout: .milliseconds(300))
    let other = cluster.client()
    var attempts = 0
    var error: KVClientError?
    // While other tests use all threads, the time may be up during the first attempt.
    while attempts < 2 {
      attempts = 0
      error = await #expect(throws: KVClientError.self) {
        try await client.transaction { t in
          attempts += 1
          _ = try await t.get("a")
          try await other.append("a", "x")
          t.put("a", "mine")
        }
      }
    }
    // The last attempt may still be under way.
    #expect(error?.code == .conflict || error?.code == .outcomeUnknown)
    #expect(try await other.get("a")?.text?.contains("mine") == false)
  }

  @Test func groupsThatWereNotUpgradedSaySo() async throws {
    let cluster = try FakeCluster(level: .three)
    let client = cluster.client()
    try await client.put("a", "1")
    #expect(try await client.get("a")?.revision == 0)
    let attempts: [@Sendable () async throws -> Void] = [
      { try await client.put("a", "2", expiringAfter: .seconds(1)) },
      { _ = try await client.commit([.put("a", "2")]) },
      { _ = try await client.get(all: ["a", "b"]) },
      { _ = try await client.transaction { t in try await t.get("a") } },
    ]
    for attempt in attempts {
      let error = await #expect(throws: KVClientError.self) { try await attempt() }
      #expect(error?.code == .needsUpgrade && error?.mayHaveBeenApplied == false)
      #expect(error?.message.contains("shardkv-cli upgrade") == true)
    }
    #expect(try await client.get("a")?.text == "1")
  }

  @Test func whatIsTooMuchIsNotSent() async throws {
    let seen = Mutex(0)
    let cluster = try FakeCluster { body in
      if Self.transaction(body) != nil { seen.withLock { $0 += 1 } }
      return false
    }
    // Each of the 1,025 reads may wait for a thread while other tests run.
    let client = cluster.client(timeout: .seconds(3_600))
    let many = await #expect(throws: KVClientError.self) {
      try await client.commit((0..<16_385).map { .delete("\($0)") })
    }
    #expect(many?.code == .invalid && many?.message.contains("16385") == true)
    let read = await #expect(throws: KVClientError.self) {
      try await client.transaction { t in
        for number in 0...1_024 { _ = try await t.get("\(number)") }
      }
    }
    #expect(read?.code == .invalid && read?.message.contains("1024") == true)
    #expect(seen.withLock { $0 } == 0)
  }
}
