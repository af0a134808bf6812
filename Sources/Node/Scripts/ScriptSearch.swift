import Basics
import Clerk
import NodeParts
import ShardKV
import ShardMap
import StoreRequests

/// Asks other groups for scripts and functions that this one lacks: clients have loaded them there,
/// and a shard may have moved here since.
struct ScriptSearch: Sendable {
  typealias Job = ScriptScheduler.Job

  /// For each answer, in nanoseconds.
  private static let timeout = 1_000 * nanosecondsPerMillisecond

  /// The SHA-1 of each script, or the name of each function, for which nobody was asked yet.
  private var wanted: Set<[UInt8]> = []
  /// For those that were asked for, how many groups have not answered yet.
  private var awaited: [[UInt8]: Int] = [:]
  private var questions: [OperationID: [UInt8]] = [:]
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
    if wanted.isEmpty { return [] }
    let configuration = machine.configuration
    let shards = configuration.groupIDs.filter { $0 != machine.group }.compactMap { group in
      configuration.shards.firstIndex { $0.owner == group }
    }
    var released: [Job] = []
    for digest in wanted.sorted(by: { $0.lexicographicallyPrecedes($1) }) {
      for shard in shards {
        let question = KeyspaceQuestion(topic: .scripts(.text(digest)), shards: shard..<shard + 1)
        let operation = clerk.submit(
          .redis(ShardID(shard), work: StoreRequest.keyspace(question).encoded(), isWrite: false),
          for: .scriptSearch, deadline: now.monotonic + Self.timeout, now: now)
        questions[operation] = digest
      }
      if shards.isEmpty { released += end(digest) } else { awaited[digest] = shards.count }
    }
    wanted = []
    return released
  }

  /// Takes the answer of another group.
  /// - Returns: the script if it was found, and the requests that have waited for nothing else.
  mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) -> (
    text: [UInt8]?, released: [Job]
  ) {
    guard let digest = questions.removeValue(forKey: operation), let count = awaited[digest] else {
      return (nil, [])
    }
    if case .reply(.redis(let bytes)) = outcome,
      case .scripts(.bulk(let text))? = try? StoreResult(encoded: bytes)
    {
      return (text, end(digest))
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
    defer { (wanted, awaited, lacking) = ([], [:], []) }
    return lacking.map(\.job)
  }
}
