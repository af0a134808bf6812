import KVBalancing
import KVBasics
import KVProxy
import Testing

/// When names of backends are resolved, and what the workers are told.
struct BackendNamesTests {
  private static let second: UInt64 = 1_000_000_000

  private func names(_ backends: String..., now: UInt64 = 0) -> BackendNames {
    var names = BackendNames()
    names.update([pool(backends)], now: now)
    return names
  }

  private func pool(_ backends: [String]) -> PoolSettings {
    PoolSettings(name: "web", backends: backends.map { Backend($0) })
  }

  @Test func eachNameIsAskedForEveryFewSeconds() {
    var names = names("a.test:80", "a.test:81", "10.0.0.1:80", "b.test:80")
    #expect(names.deadline == 0 && names.isIncomplete)
    #expect(names.due(now: 0) == ["a.test", "b.test"])
    #expect(names.due(now: 9 * Self.second) == [], "a question is under way")
    let news = names.take(["10.0.0.7"], of: "a.test", problem: nil, now: Self.second)
    #expect(news == ResolvedName("a.test", ["10.0.0.7"]))
    #expect(names.isIncomplete)
    #expect(names.deadline == 4 * Self.second)
    #expect(names.due(now: 4 * Self.second) == ["a.test"])
    #expect(names.take(["10.0.0.7"], of: "a.test", problem: nil, now: 4 * Self.second) == nil)
    #expect(names.takeEvents().isEmpty)
    #expect(names.known == [ResolvedName("a.test", ["10.0.0.7"])])
  }

  @Test func theLastKnownAddressStaysInUse() {
    var names = names("a.test:80", "b.test:80")
    _ = names.due(now: 0)
    _ = names.take(["10.0.0.7"], of: "a.test", problem: nil, now: 0)
    for time in 1...3 {
      let news = names.take([], of: "a.test", problem: "cannot resolve a.test", now: UInt64(time))
      #expect(news == nil)
    }
    #expect(names.take([], of: "b.test", problem: "cannot resolve b.test", now: 4) == nil)
    #expect(!names.isIncomplete)
    #expect(names.known == [ResolvedName("a.test", ["10.0.0.7"])])
    #expect(
      names.takeEvents().map(\.message) == [
        "cannot resolve a.test; its last known address stays in use",
        "cannot resolve b.test; its backends get requests only while no other backend is available",
      ])
    #expect(
      names.take(["10.0.0.8"], of: "a.test", problem: nil, now: 5)
        == ResolvedName("a.test", ["10.0.0.8"]))
    #expect(
      names.takeEvents().map(\.message) == [
        "a.test resolves again", "a.test now resolves to 10.0.0.8",
      ]
    )
  }

  @Test func aSilentNameServerKeepsOnlySomeThreads() {
    var names = BackendNames()
    names.update([pool((0..<100).map { "a\($0).test:80" })], now: 0)
    #expect(names.due(now: 0).count == BackendNames.questionsMax)
    #expect(names.deadline == .max)
    _ = names.take([], of: "a0.test", problem: "no answer", now: 1)
    #expect(names.due(now: 1) == ["a\(BackendNames.questionsMax).test"])
  }

  @Test func otherSettingsKeepWhatIsKnown() {
    var names = names("a.test:80", "b.test:80")
    _ = names.due(now: 0)
    _ = names.take(["10.0.0.7"], of: "a.test", problem: nil, now: 0)
    names.update([pool(["a.test:80", "c.test:80"])], now: 1)
    #expect(names.known.map(\.name) == ["a.test"])
    #expect(names.due(now: 1) == ["c.test"])
    #expect(names.take(["10.0.0.8"], of: "b.test", problem: nil, now: 1) == nil)
  }
}
