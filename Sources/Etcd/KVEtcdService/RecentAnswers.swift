import KVEtcdMessages
import KVSessions

/// The results of the last writes to namespaces. If a leader is lost, the next one gets such a
/// write again; the state only knows that it was applied. Results can have megabytes, so they are
/// not part of the state.
package struct RecentAnswers: Sendable {
  private typealias Answer = (id: WriteID, results: [UInt8])

  /// Enough for about 25,000 small requests. It keeps one to two times as much.
  private static let bytesMax: Int = 4 << 20
  private static let overheadBytes: Int = 128

  private var older: [Answer] = []
  private var newer: [Answer] = []
  private var newerBytes: Int = 0

  /// - Parameter results: see ``NamespaceResult/encoded(_:)``.
  package mutating func add(_ results: [UInt8], to id: WriteID) {
    guard results.count < Self.bytesMax else { return }
    if newerBytes + results.count > Self.bytesMax { (older, newer, newerBytes) = (newer, [], 0) }
    newer.append((id, results))
    newerBytes += results.count + Self.overheadBytes
  }

  /// The encoded results of a write. If they are gone, each is the error for an unknown outcome.
  package func answer(to id: WriteID, operations count: Int) -> [UInt8] {
    func isWanted(_ answer: Answer) -> Bool {
      answer.id.sequence == id.sequence && answer.id.session == id.session
    }
    return (newer.last(where: isWanted) ?? older.last(where: isWanted))?.results
      ?? NamespaceResult.encoded(
        Array(repeating: NamespaceResult(.failure(.timedOut), at: 0), count: count))
  }
}
