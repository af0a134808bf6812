import KVEtcdMessages

/// Finds the watchers of events by their numbers. Those of single keys and of prefixes cost other
/// keys nothing; each other range is compared with each event.
struct WatcherIndex: Sendable {
  private typealias Share = (number: UInt64, events: [EncodedEvent])

  private var byKey: [[UInt8]: Set<UInt64>] = [:]
  /// By the length of the prefix first.
  private var byPrefix: [Int: [[UInt8]: Set<UInt64>]] = [:]
  private var byRange: [KeySpan: Set<UInt64>] = [:]

  mutating func insert(_ number: UInt64, _ span: KeySpan) { change(span) { $0.insert(number) } }
  mutating func remove(_ number: UInt64, _ span: KeySpan) { change(span) { $0.remove(number) } }

  private mutating func change(_ span: KeySpan, _ body: (inout Set<UInt64>) -> Void) {
    func change(_ entry: inout Set<UInt64>?) {
      var numbers: Set<UInt64> = entry.take() ?? []
      body(&numbers)
      entry = numbers.isEmpty ? nil : numbers
    }
    if span.isSingle { return change(&byKey[span.start]) }
    guard span.isPrefix else { return change(&byRange[span]) }
    change(&byPrefix[span.start.count, default: [:]][span.start])
    if byPrefix[span.start.count]?.isEmpty == true { byPrefix[span.start.count] = nil }
  }

  /// Each watcher with some of the events in its range, and those events; the oldest watcher first.
  func watchers(of events: [EncodedEvent]) -> [(number: UInt64, events: [EncodedEvent])] {
    func shares(_ numbers: Set<UInt64>?, _ events: [EncodedEvent]) -> [Share] {
      events.isEmpty ? [] : (numbers ?? []).map { ($0, events) }
    }
    let ofKeys: [Share] =
      byKey.isEmpty ? [] : Dictionary(grouping: events, by: \.key).flatMap { shares(byKey[$0], $1) }
    let ofPrefixes: [Share] = byPrefix.flatMap { length, prefixes in
      Dictionary(grouping: events) { Array($0.key.prefix(length)) }
        .flatMap { shares(prefixes[$0], $1) }
    }
    let ofRanges: [Share] = byRange.flatMap { span, numbers in
      shares(numbers, events.filter { span.contains($0.key) })
    }
    return (ofKeys + ofPrefixes + ofRanges).sorted { $0.number < $1.number }
  }
}
