import Clerk
import RESP
import RedisCommands
import ShardMap
import StoreRequests

/// The scripts of Redis clients in backups.
extension App {
  /// All different scripts of the cluster. Groups that do not answer are skipped, because clients
  /// resend missing scripts.
  /// - Parameter missing: unavailable shards, whose groups are not asked.
  func scripts(_ configuration: Configuration, without missing: Set<ShardID>) -> [[UInt8]] {
    let questions = configuration.shardOfEachGroup.filter { !missing.contains($0) }
      .map { ClerkOperation.keyspace(.scripts(.all), of: $0) }
    var found: [[UInt8]] = []
    var seen: Set<[UInt8]> = []
    for outcome in clients.runAll(questions, timeout: timeout) {
      if case .failed(let error) = outcome {
        Console.message("The scripts of a group are not in the backup: \(error.message)")
      }
      guard case .reply(.redis(let bytes)) = outcome,
        case .scripts(.array(let texts))? = try? StoreResult(encoded: bytes)
      else { continue }
      for case .bulk(let text) in texts where seen.insert(text).inserted { found.append(text) }
    }
    return found
  }

  /// Loads scripts or libraries of functions into all groups, and says how that went.
  /// - Returns: whether all groups have all of them.
  @discardableResult
  func restore(_ scripts: [ScriptCommand], _ configuration: Configuration) -> Bool {
    if scripts.isEmpty { return true }
    let shards = configuration.shardOfEachGroup
    let orders = scripts.flatMap { command in
      shards.map { ClerkOperation.keyspace(.scripts(command), of: $0) }
    }
    var problem: String?
    for outcome in clients.runAll(orders, timeout: timeout) {
      switch outcome {
      case .reply(.redis(let bytes)):
        if case .scripts(.error(let text, _))? = try? StoreResult(encoded: bytes) {
          problem = reason(text)
        }
      case .reply(let body): problem = "\(body)"
      case .failed(let error): problem = error.message
      }
    }
    Console.message(
      problem.map { "Not all \(scripts.count) scripts were restored: \($0)" }
        ?? "Restored \(scripts.count) "
        + (scripts.count == 1 ? "script or library." : "scripts and libraries."))
    return problem == nil
  }
}

extension Configuration {
  var shardOfEachGroup: [ShardID] {
    groupIDs.compactMap { group in
      shards.firstIndex { $0.owner == group }.map { ShardID($0) }
    }
  }
}
