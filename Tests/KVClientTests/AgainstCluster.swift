import Glibc
import KVClient
import Testing

private let endpoints = getenv("SHARDKV_ENDPOINTS").map { String(cString: $0) }
private let isStarted = getenv("SHARDKV_CLUSTER_DIR") != nil && getenv("PYTEST_CURRENT_TEST") != nil

/// Namespaces, leases and locks in a real cluster of two groups, whose history has 1 MiB.
@Suite(.enabled(if: isStarted, "needs Tests/System/etcd/test_swift_client.py"))
struct AgainstCluster {
  private let client = KVClient(
    endpoints: [endpoints ?? ""], configuration: .init(requestTimeout: .seconds(120)))
  private static let life = Duration.seconds(600)

  private func code(_ body: () async throws -> Void) async -> KVClientError.Code? {
    do { try await body() } catch { return (error as? KVClientError)?.code }
    return nil
  }

  /// Ends when its task is cancelled.
  private static func forever() async {
    let (stream, continuation) = AsyncStream<Void>.makeStream()
    for await _ in stream {}
    continuation.finish()
  }

  @Test func keysAreReadAndWrittenApartFromOthers() async throws {
    let keys = client.namespace("plain")
    #expect(try await keys.put("apart", "1") == 2)
    #expect(try await keys.put("apart", "2") == 3)
    let value = try await keys.get("apart")
    #expect(value?.text == "2" && value?.version == 2 && value?.revision == 3)
    #expect(try await client.get("apart") == nil)
    #expect(try await [keys.delete("apart"), keys.delete("apart")] == [true, false])
    #expect(await code { try await keys.put("", "1") } == .invalid)
    #expect(
      await code { try await keys.put("a", [UInt8](repeating: 0, count: 2 << 20)) } == .invalid)
    #expect(await code { try await client.namespace("a b").put("a", "1") } == .invalid)
    #expect(await code { try await keys.withLease(.seconds(1)) { _ in } } == .invalid)
    #expect(await code { try await keys.withLock("") { _ in } } == .invalid)
  }

  @Test func aScanShowsOneMomentInOrder() async throws {
    let keys = client.namespace("scan")
    for name: UInt8 in [3, 0, 255, 1, 2] {
      try await keys.put([1, 255, name], [UInt8](repeating: name, count: name < 3 ? 600_000 : 1))
    }
    try await keys.put([2], "outside")
    var found: [UInt8] = []
    for try await entry in keys.scan(prefix: [1, 255]) {
      found.append(entry.key[2])
      try await keys.delete([1, 255, 255])
    }
    #expect(found == [0, 1, 2, 3, 255])
    #expect(try await keys.scan(prefix: "").reduce(0) { count, _ in count + 1 } == 5)
  }

  @Test func aWatchListsFollowsContinuesAndBeginsAgain() async throws {
    let keys = client.namespace("watch")
    func entry(_ key: String, _ value: String) -> KVEvent {
      .value(KVEntry(key: key.storedBytes, value: KVValue(bytes: value.storedBytes, version: 1)))
    }
    func next(_ count: Int, _ watch: inout KVWatch.AsyncIterator) async throws -> [KVEvent?] {
      var events: [KVEvent?] = []
      for _ in 0..<count { events.append(try await watch.next()) }
      return events
    }
    let listed = KVPosition(revision: try await keys.put("a/1", "x"))
    var watch = keys.watch(prefix: "a/").makeAsyncIterator()
    #expect(try await next(2, &watch) == [entry("a/1", "x"), .current(listed)])
    try await keys.put("b", "y")
    try await keys.delete("a/1")
    let last = KVPosition(revision: try await keys.put("a/2", "z"))
    let changes = [.removed("a/1".storedBytes), entry("a/2", "z"), .current(last)]
    #expect(try await next(3, &watch) == changes)
    var resumed = keys.watch(prefix: "a/", after: KVPosition("\(listed)")).makeAsyncIterator()
    #expect(try await next(3, &resumed) == changes)
    for _ in 0..<30 { try await keys.put("b", [UInt8](repeating: 0, count: 100_000)) }
    #expect(try await next(2, &watch) == [.reset, entry("a/2", "z")])
  }

  @Test func theKeysOfALeaseEndWithItsClosure() async throws {
    let keys = client.namespace("lease")
    let ended = try await keys.withLease(Self.life) { lease in
      try await lease.put("web/1", "here")
      #expect(try await keys.get("web/1")?.text == "here")
      return lease
    }
    #expect(try await keys.get("web/1") == nil)
    #expect(await code { try await ended.put("web/1", "again") } == .leaseLost)
  }

  @Test func holdersTakeTurnsWithGrowingTokens() async throws {
    let holders = (0..<8).map { _ in
      Task { [client] in
        try await client.withLock("turns", life: Self.life) { lock in
          let count = try await client.get("turns")?.text.flatMap { Int($0) } ?? 0
          try await client.put("turns", "\(count + 1)")
          return (count: count, token: lock.fence)
        }
      }
    }
    var turns: [(count: Int, token: UInt64)] = []
    for holder in holders { turns.append(try await holder.value) }
    #expect(turns.sorted { $0.token < $1.token }.map(\.count) == Array(0..<8))
  }

  @Test func aClientThatGivesUpLeavesNoKey() async throws {
    let keys = client.namespace("patience")
    try await keys.withLock("job", as: "ada", life: Self.life) { _ in
      let error = await #expect(throws: KVClientError.self) {
        try await keys.withLock("job", waiting: .zero) { _ in }
      }
      #expect(error?.code == .lockHeld && error?.message.contains("ada") == true)
      let waiter = Task { try await keys.withLock("job", as: "bob", life: Self.life) { _ in } }
      for try await case .value(let entry) in keys.watch(prefix: "job/")
      where entry.value.text == "bob" {
        break
      }
      waiter.cancel()
      #expect(await code { try await waiter.value } == .cancelled)
      #expect(try await keys.scan(prefix: "job/").reduce(0) { count, _ in count + 1 } == 1)
    }
  }

  /// `alice` and `bob` are keys of different groups.
  @Test(arguments: [["alice"], ["bob"], ["alice", "bob"], []])
  func aTransactionNeedsItsLock(names: [String]) async throws {
    let (keys, client) = (client.namespace("fence-" + names.joined()), client)
    let own = names.map { "{\($0)}\(keys.name)" }
    @Sendable func write(_ value: String, _ lock: KVLock) async throws {
      try await client.transaction(holding: lock) { t in for key in own { t.put(key, value) } }
    }
    let old = try await keys.withLock("job", life: Self.life) { lock in
      try await write("in time", lock)
      return lock
    }
    try await keys.withLock("job", life: Self.life) { _ in
      #expect(await code { try await write("late", old) } == .leaseLost)
    }
    #expect(try await client.get(all: own).allSatisfy { $0?.text == "in time" })
  }

  @Test func aHolderIsCancelledWhenItsKeyIsDeleted() async {
    let keys = client.namespace("lost")
    let end = await code {
      try await keys.withLock("job", life: .seconds(3)) { lock in
        try await keys.delete(lock.key)
        await Self.forever()
      }
    }
    #expect(end == .leaseLost)
  }
}
