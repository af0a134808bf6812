import KVBalancing
import KVBasics
import KVPorts

/// A host name with its IP addresses.
package struct ResolvedName: Hashable, Sendable {
  package let name: String
  /// At least one IP address, in the order in which they are to be tried.
  package let addresses: [String]

  package init(_ name: String, _ addresses: [String]) {
    self.name = name
    self.addresses = addresses
  }
}

/// Resolves the host names of backends every few seconds, whether or not there are requests. There
/// is one value for the whole process, so that all workers use the same addresses. Times are
/// nanoseconds of the monotonic clock.
///
/// While a name does not resolve, its last known addresses stay in use.
package struct BackendNames: Sendable {
  /// The time from an answer to the next lookup of the same name.
  package static let interval: UInt64 = 3_000 * nanosecondsPerMillisecond
  /// The most lookups at one time. A name server that does not answer delays each of them for many
  /// seconds.
  package static let questionsMax = 32

  private struct Entry: Sendable {
    let name: String
    var addresses: [String] = []
    /// `.max`: a lookup is running.
    var askAt: UInt64
    var isAnswered = false
    /// Whether the latest lookup found no address.
    var isLost = false
  }

  private var entries: [Entry] = []
  private var places: [String: Int] = [:]
  private var questions = 0
  private var events: [LogEvent] = []
  /// When ``due(now:)`` has the next lookup; `.max`: only after an answer, or never.
  package private(set) var deadline = UInt64.max

  package init() {}

  /// Whether a name has not had any answer yet.
  package var isIncomplete: Bool { entries.contains { !$0.isAnswered } }

  /// The names that have resolved.
  package var known: [ResolvedName] {
    entries.filter { !$0.addresses.isEmpty }.map { ResolvedName($0.name, $0.addresses) }
  }

  /// Applies new settings. Names that stay keep their addresses.
  package mutating func update(_ pools: [PoolSettings], now: UInt64) {
    let old = entries
    let oldPlaces = places
    entries = []
    places = [:]
    for backend in pools.flatMap(\.backends) {
      guard case .name(let name) = backend.address.host, places[name] == nil else { continue }
      places[name] = entries.count
      entries.append(oldPlaces[name].map { old[$0] } ?? Entry(name: name, askAt: now))
    }
    setDeadline()
  }

  /// Names that must be looked up now. Call ``take(_:of:problem:now:)`` once for each.
  package mutating func due(now: UInt64) -> [String] {
    guard deadline <= now else { return [] }
    var names: [String] = []
    for index in entries.indices where entries[index].askAt <= now {
      guard questions < Self.questionsMax else { break }
      questions += 1
      entries[index].askAt = .max
      names.append(entries[index].name)
    }
    setDeadline()
    return names
  }

  /// Takes the result of a lookup.
  ///
  /// - Parameters:
  ///   - addresses: IP addresses; empty if there is a problem.
  ///   - problem: why the name does not resolve, in words.
  /// - Returns: what all workers must know; `nil`: nothing has changed.
  package mutating func take(
    _ addresses: [String], of name: String, problem: String?, now: UInt64
  ) -> ResolvedName? {
    questions -= 1
    defer { setDeadline() }
    guard let place = places[name] else { return nil }
    let before = entries[place]
    entries[place].askAt = now.addingClamped(Self.interval)
    entries[place].isAnswered = true
    entries[place].isLost = addresses.isEmpty
    if addresses.isEmpty {
      guard !before.isLost else { return nil }
      let then =
        before.addresses.isEmpty
        ? "its backends get requests only while no other backend is available"
        : "its last known address stays in use"
      events.append(
        LogEvent(.warning, "\(problem ?? "\(name) resolves to no address"); \(then)"))
      return nil
    }
    if before.isLost { events.append(LogEvent(.info, "\(name) resolves again")) }
    // Name servers rotate the order of addresses.
    guard Set(addresses) != Set(before.addresses) else { return nil }
    entries[place].addresses = addresses
    // Some name servers return a different part of many addresses each time, which is not worth a
    // log line.
    if !before.addresses.isEmpty, Set(addresses).isDisjoint(with: before.addresses) {
      events.append(
        LogEvent(.info, "\(name) now resolves to \(addresses.joined(separator: ", "))"))
    }
    return ResolvedName(name, addresses)
  }

  /// Returns the log lines since the last call.
  package mutating func takeEvents() -> [LogEvent] {
    defer { events = [] }
    return events
  }

  private mutating func setDeadline() {
    deadline = questions < Self.questionsMax ? entries.map(\.askAt).min() ?? .max : .max
  }
}
