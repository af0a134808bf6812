import Basics
import Clerk
import RESP
import RedisCommands
import ShardMap
import StoreRequests

/// Libraries of functions in the files of `export` and `import`.
extension App {
  /// The code of all libraries in the cluster. All groups are asked, because a new one gets a
  /// library only when it needs it. Throws if a group does not answer.
  func libraries() throws(Failure) -> [[UInt8]] {
    let questions = try configurationWithGroups().shardOfEachGroup.map {
      ClerkOperation.keyspace(.scripts(.libraries(matching: nil, withCode: true)), of: $0)
    }
    var names: Set<RESPReply> = []
    var codes: [[UInt8]] = []
    for outcome in clients.runAll(questions, timeout: timeout) {
      switch try outcome.storeResult() {
      case .success(.scripts(.array(let libraries))):
        for case .map(let fields) in libraries {
          guard let name = fields.first(where: { $0.key == .bulk("library_name") })?.value,
            case .bulk(let code)? = fields.first(where: { $0.key == .bulk("library_code") })?.value
          else { throw Failure(.internalError, "unexpected answer of the store") }
          if names.insert(name).inserted { codes.append(code) }
        }
      case .success:
        throw Failure(.unavailable, "cannot read the functions, because a shard has just moved")
      // The group is from before functions, and does not know the question.
      case .failure(let error) where error.code == .invalid && !error.isDenied: break
      case .failure(let error):
        throw Failure(
          .unavailable, "cannot read the functions: \(error.message)\(error.lastAsked)",
          because: error.reason)
      }
    }
    return codes
  }

  /// Loads the code of libraries into all groups, in the place of those with the same names.
  /// - Returns: whether all groups have all of them. The reason why not is printed.
  func load(libraries: [[UInt8]], _ configuration: Configuration) -> Bool {
    restore(libraries.map { .loadLibrary($0, isReplacing: true) }, configuration)
  }
}
