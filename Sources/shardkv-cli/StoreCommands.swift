import KVBasics
import KVClerk
import KVJSON
import KVRESP
import KVRedisCommands
import KVShardMap
import KVStoreRequests
import KVTransfers

extension App {
  /// Executes commands on a key together and at most once.
  func ask(_ commands: [KeyedCommand?], key: [UInt8]) throws(Failure) -> [RESPReply] {
    let commands = commands.compactMap(\.self)
    let shard = try configuration().layout.shard(of: key)
    let deadline = clients.now.monotonic + timeout
    while true {
      let body = try reply(
        .store(.commands(KeyedCommands(commands)), at: shard), refusedCode: .no)
      guard case .redis(let bytes) = body, let result = try? StoreResult(encoded: bytes) else {
        throw unexpected(body)
      }
      let replies = result.replies
      if replies.count == commands.count { return replies }
      // The shard has moved, and nothing was executed.
      guard replies.isEmpty, clients.pause(milliseconds: 20, before: deadline) else {
        throw Failure(.unavailable, "shard \(shard) is not served now. Nothing was applied.")
      }
    }
  }

  /// The integer in a reply. Throws if it is an error.
  func number(_ command: KeyedCommand?, _ key: [UInt8]) throws(Failure) -> Int64 {
    try number(ask([command], key: key).first, key)
  }

  func number(_ reply: RESPReply?, _ key: [UInt8]) throws(Failure) -> Int64 {
    switch reply {
    case .integer(let number): return number
    case .error(let text, _): throw Failure(.no, "key \(shown(key)): \(reason(text))")
    default: throw Failure(.internalError, "unexpected answer of the store")
    }
  }
}
