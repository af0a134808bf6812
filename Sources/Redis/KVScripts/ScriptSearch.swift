import KVBasics
import KVClerk
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests
import ShardKV

/// Asks other groups for scripts and functions that this one lacks: clients have loaded them there,
/// and a shard may have moved here since.
struct ScriptSearch: Sendable {
  typealias Job = ScriptJob

  enum Found {
    /// To be loaded like the text of a client.
    case text([UInt8])
    /// To be merged: with a new version, it could undo a deletion that is under way.
    case library(SharedUpdate)
  }

  private struct Question: Sendable {
    let digest: [UInt8]
    let shard: Int
    /// The library that this group has sent, if it is now asked for the version.
    var library: SharedUpdate?
  }

  /// For each answer, in nanoseconds.
  private static let timeout = 1_000 * nanosecondsPerMillisecond

  /// The SHA-1 of each script, or the name of each function, for which nobody was asked yet.
  private var wanted: Set<[UInt8]> = []
  /// For those that were asked for, how many groups have not answered yet.
  private var awaited: [[UInt8]: Int] = [:]
  private var questions: [OperationID: Question] = [:]
  private var unsent: [Question] = []
  /// Whether this group's feature level has versions of libraries.
  private var needsVersions: Bool = false
  /// The waiting requests, each with the scripts that are still sought.
  private var lacking: [(job: Job, digests: Set<[UInt8]>)] = []

  var isEmpty: Bool { wanted.isEmpty && awaited.isEmpty }

  /// Lets a request wait if it runs scripts that this group lacks.
  /// - Returns: whether it waits.
  mutating func begin(for job: Job, _ machine: ShardGroupMachine) -> Bool {
    guard let commands = job.request.keyedCommands else { return false }
    let unknown = commands.filter { command in
      let name = command.description.name
      return name.hasPrefix("evalsha") && !machine.knowsScript(command.arguments[1])
        || name.hasPrefix("fcall") && !machine.knowsFunction(command.arguments[1])
    }.map { $0.arguments[1] }
    if unknown.isEmpty { return false }
    lacking.append((job, Set(unknown)))
    wanted.formUnion(unknown.filter { awaited[$0] == nil })
    return true
  }

  /// Sends the new questions.
  /// - Returns: the requests that need not wait, because there is nobody to ask.
  mutating func ask(_ machine: ShardGroupMachine, _ clerk: inout Clerk, now: Moment) -> [Job] {
    if wanted.isEmpty, unsent.isEmpty { return [] }
    needsVersions = machine.rules.versionsSharedState
    let configuration = machine.configuration
    let shards = configuration.groupIDs.filter { $0 != machine.group }.compactMap { group in
      configuration.shards.firstIndex { $0.owner == group }
    }
    var released: [Job] = []
    for digest in wanted.sorted(by: { $0.lexicographicallyPrecedes($1) }) {
      unsent += shards.map { Question(digest: digest, shard: $0) }
      if shards.isEmpty { released += end(digest) } else { awaited[digest] = shards.count }
    }
    for question in unsent {
      let (digest, shard) = (question.digest, question.shard)
      let topic: KeyspaceQuestion.Topic =
        question.library == nil ? .scripts(.text(digest)) : .shared(.library(function: digest))
      let request = StoreRequest.keyspace(KeyspaceQuestion(topic: topic, shards: shard..<shard + 1))
      let operation = clerk.submit(
        .redis(ShardID(shard), work: request.encoded(), isWrite: false), for: .scriptSearch,
        deadline: now.monotonic + Self.timeout, now: now)
      questions[operation] = question
    }
    (wanted, unsent) = ([], [])
    return released
  }

  /// Takes the answer of another group.
  /// - Returns: the script if it was found, and the requests that have waited for nothing else.
  mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) -> (
    found: Found?, released: [Job]
  ) {
    guard var question = questions.removeValue(forKey: operation),
      case let digest = question.digest, let count = awaited[digest]
    else { return (nil, []) }
    if case .reply(.redis(let bytes)) = outcome, let result = try? StoreResult(encoded: bytes) {
      if case .shared(let reply) = result { return (.library(reply.update), end(digest)) }
      if case .scripts(.bulk(let text)) = result {
        question.library = needsVersions ? SharedUpdate(unversionedLibrary: text) : nil
        if question.library == nil { return (.text(text), end(digest)) }
        unsent.append(question)
        return (nil, [])
      }
    }
    // That group is below feature level 7.
    if case .failed(let error) = outcome, error.code == .invalid, let library = question.library {
      return (.library(library), end(digest))
    }
    awaited[digest] = count - 1
    return (nil, count > 1 ? [] : end(digest))
  }

  private mutating func end(_ digest: [UInt8]) -> [Job] {
    awaited[digest] = nil
    for place in lacking.indices { lacking[place].digests.remove(digest) }
    defer { lacking.removeAll { $0.digests.isEmpty } }
    return lacking.filter(\.digests.isEmpty).map(\.job)
  }

  /// Gives all searches up, and returns the waiting requests.
  mutating func abandon() -> [Job] {
    defer { (wanted, awaited, lacking, unsent) = ([], [:], [], []) }
    return lacking.map(\.job)
  }
}
