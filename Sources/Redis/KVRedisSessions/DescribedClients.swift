import KVRESP
import KVRedisCommands

/// Which connections a request needs in ``ServerDetails/otherClients``. Libraries send INFO and
/// CLIENT TRACKING on each new connection, so describing all would take quadratic time.
package struct DescribedClients: Sendable {
  /// Without repetitions; `nil`: all.
  package private(set) var ids: [Int64]? = []

  /// - Parameter request: one that has got ``Step/Action/describe`` from the session; `nil`: the
  ///   result of its transaction has.
  package init(for request: RESPRequest?, of session: RedisSession) {
    if case .transaction(let items) = session.pending {
      for case .local(let command) in items { add(command) }
    } else if let open = session.open {
      for queued in open.queue { add(queued.description, queued.arguments) }
    } else if let request, let description = CommandTable.standard.lookUp(request) {
      add(description, request)
    }
    ids = ids.map { Set($0).sorted() }
  }

  private mutating func add(_ description: CommandDescription, _ arguments: RESPRequest) {
    // A request with invalid arguments only gets its error.
    if let request = try? RedisRequest(description, description.keys(in: arguments)) {
      add(request)
    }
  }

  private mutating func add(_ request: RedisRequest) {
    guard case .connection(.client(let command)) = request else { return }
    switch command {
    case .list(.ids(let named)): ids? += named
    case .list: ids = nil
    case .kill(let filter): if let id = filter.id { ids?.append(id) } else { ids = nil }
    case .unblock(let id, _): ids?.append(id)
    case .tracking(.track(let options?)): ids?.append(options.redirection)
    default: break
    }
  }
}
