import KVEtcdMessages

/// How many keys ranges had at revisions, which never changes. Each page has the count of all that
/// is left of its range, so a leader remembers it for the next page. Not part of the state.
package struct RangeCounts: Sendable {
  struct Question: Hashable, Sendable {
    let name: NamespaceName
    let revision: Int64
    let span: KeySpan
  }

  /// Enough for about 1,000 ranges. It keeps one to two times as much.
  private static let bytesMax = 256 << 10

  private var older: [Question: Int] = [:]
  private var newer: [Question: Int] = [:]
  private var newerBytes = 0

  package init() {}

  func count(of question: Question) -> Int? { newer[question] ?? older[question] }

  mutating func note(_ count: Int, of question: Question) {
    if newerBytes > Self.bytesMax { (older, newer, newerBytes) = (newer, [:], 0) }
    guard newer.updateValue(count, forKey: question) == nil else { return }
    newerBytes += 192 + question.span.start.count + (question.span.end?.count ?? 0)
  }
}
