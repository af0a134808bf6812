import KVACL
import KVBasics
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVStoreRequests

/// What the other replicas of the machine have answered for a request that needs details.
struct SiblingDetails: Sendable {
  /// The first one is being asked.
  private var questions: [SiblingRequest]
  private var counters: [[UInt8]] = []
  private var clients: [[UInt8]] = []

  /// - Parameter ids: those of the clients that the request needs; `nil`: all.
  init(for undescribed: Pipeline.Undescribed, of ids: [Int64]?) {
    questions = Self.questions(for: undescribed, ids)
  }

  private static func questions(for undescribed: Pipeline.Undescribed, _ ids: [Int64]?)
    -> [SiblingRequest]
  {
    guard case .request(let request) = undescribed, !request.isWord("EXEC", at: 0) else {
      return [.counters, .clients(ids)]
    }
    if request.isWord("INFO", at: 0) { return [.counters] }
    let concernsOthers =
      request.isWord("CLIENT", at: 0)
      ? !request.isWord("INFO", at: 1)
      : request.isWord("SLOWLOG", at: 0) || request.isWord("ACL", at: 0)
    return concernsOthers ? [.clients(ids)] : []
  }

  /// What to ask next; `nil`: the details are complete.
  var question: SiblingRequest? { questions.first }

  /// Takes the answers to the ``question``.
  mutating func take(_ documents: [[UInt8]]) {
    if questions.removeFirst() == .counters { counters = documents } else { clients = documents }
  }

  /// An answer that cannot be read counts as missing.
  func add(to details: inout ServerDetails, _ slowLog: inout SlowLog) {
    for bytes in counters { try? details.information.add(counters: bytes) }
    for bytes in clients {
      var reader = ByteReader(bytes)
      guard let log = try? SlowLog(from: &reader), let denials = try? DenialLog(from: &reader)
      else { continue }
      details.denials.add(denials)
      slowLog.add(log)
      while let client = try? ClientDescription(from: &reader) {
        details.otherClients.append(client)
      }
    }
  }
}
