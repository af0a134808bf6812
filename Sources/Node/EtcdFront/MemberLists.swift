import Basics
import Clerk
import EtcdMessages
import ShardMap

/// Completes lists of members. Only a node itself knows the address of its HTTP port, so each is
/// asked. One that does not answer keeps the address that it had before.
struct MemberLists: Sendable {
  struct List: Sendable {
    let call: CallID
    let revision: Int64
    var response: MemberListResponse
    /// The members whose answers it waits for.
    fileprivate var awaited: Set<UInt64>
  }

  private static let timeout: UInt64 = 400 * nanosecondsPerMillisecond
  private static let knownMax: Int = 1_024

  private var waiting: [List] = []
  private var unasked: [EtcdMember] = []
  private var asked: [OperationID: UInt64] = [:]
  private var urls: [UInt64: [[UInt8]]] = [:]

  var hasUnsent: Bool { !unasked.isEmpty }

  /// - Parameter response: the leader's, with at least one member.
  mutating func add(_ response: MemberListResponse, at revision: Int64, for call: CallID) {
    let awaited: Set<UInt64> = Set(response.members.map(\.id))
    waiting.append(List(call: call, revision: revision, response: response, awaited: awaited))
    unasked += response.members.filter { member in
      !asked.values.contains(member.id) && !unasked.contains { $0.id == member.id }
    }
    if urls.count > Self.knownMax { urls = [:] }
  }

  mutating func send(tag: UInt8, _ clerk: inout Clerk, now: Moment) {
    for member in unasked {
      let operation: ClerkOperation = .redisAt(
        address: String(decoding: member.name, as: UTF8.self), ShardID(0),
        work: NamespaceRequest(.standard, [.ownURL]).encoded())
      asked[clerk.submit(operation, tag: tag, deadline: now.monotonic + Self.timeout, now: now)] =
        member.id
    }
    unasked = []
  }

  /// Takes an outcome of the clerk, and returns the lists that are complete.
  mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) -> [List] {
    guard let member = asked.removeValue(forKey: operation) else { return [] }
    if case .reply(.redis(let bytes)) = outcome,
      case .response(let url)? = (try? NamespaceResult.decoded(bytes))?.first?.outcome
    {
      urls[member] = url.isEmpty ? [] : [url]
    }
    for place in waiting.indices { waiting[place].awaited.remove(member) }
    defer { waiting.removeAll(where: \.awaited.isEmpty) }
    return waiting.filter(\.awaited.isEmpty).map { list in
      var list: List = list
      for (place, member) in list.response.members.enumerated() {
        list.response.members[place].clientURLs = urls[member.id] ?? []
      }
      return list
    }
  }
}
