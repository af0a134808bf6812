import KVBasics
import KVClerk
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests

/// Scripts and libraries of functions. Below feature level 7 groups may have different ones, so
/// every group is asked.
extension TransferClient {
  /// All scripts and libraries in their stored form. Throws if a group does not answer.
  /// - Parameter unavailable: shards whose groups are not asked.
  func scripts(without unavailable: Set<ShardID> = []) throws(Failure) -> [[UInt8]] {
    var seen: Set<[UInt8]> = []
    var names: Set<String> = []
    var texts: [[UInt8]] = []
    for case .bulk(let text) in try lists(.all, without: unavailable) {
      // While a library is replaced, groups have different code for it.
      let isNew = SavedScripts.libraryName(text).map { names.insert($0).inserted }
      if isNew ?? seen.insert(text).inserted { texts.append(text) }
    }
    return texts
  }

  /// The code of all libraries. Throws if a group does not answer.
  package func libraries() throws(Failure) -> [[UInt8]] {
    var names: Set<RESPReply> = []
    var codes: [[UInt8]] = []
    for case .map(let fields) in try lists(.libraries(matching: nil, withCode: true), without: []) {
      guard let name = fields.first(where: { $0.key == .bulk("library_name") })?.value,
        case .bulk(let code)? = fields.first(where: { $0.key == .bulk("library_code") })?.value
      else { throw .unexpectedAnswer }
      if names.insert(name).inserted { codes.append(code) }
    }
    return codes
  }

  /// Loads scripts or libraries into all groups, and tells the user how that went.
  /// - Returns: whether all groups have all of them.
  package func load(_ scripts: [ScriptCommand]) throws(Failure) -> Bool {
    if scripts.isEmpty { return true }
    try refreshConfiguration()
    let requests = scripts.flatMap { command in
      configuration.shardOfEachGroup.map { ClerkOperation.keyspace(.scripts(command), of: $0) }
    }
    var problem: String?
    for result in try results(of: requests) {
      switch result {
      case .success(.scripts(.error(let text, _))): problem = reason(text)
      case .success(.scripts): break
      case .success: throw .unexpectedAnswer
      case .failure(let error): problem = error.message
      }
    }
    host.say(
      problem.map { "Not all \(scripts.count) scripts were restored: \($0)" }
        ?? "Restored \(scripts.count) "
        + (scripts.count == 1 ? "script or library." : "scripts and libraries."))
    return problem == nil
  }

  private func lists(_ command: ScriptCommand, without unavailable: Set<ShardID>) throws(Failure)
    -> [RESPReply]
  {
    try refreshConfiguration()
    let shards = configuration.shardOfEachGroup.filter { !unavailable.contains($0) }.sorted()
    var found: [RESPReply] = []
    for result in try results(of: shards.map { .keyspace(.scripts(command), of: $0) }) {
      switch result {
      case .success(.scripts(.array(let list))): found += list
      case .success: throw .unexpectedAnswer
      // The group is from before scripts.
      case .failure(let error) where error.isOfOlderGroup: break
      case .failure(let error): throw Failure("cannot read the functions", error)
      }
    }
    return found
  }
}
