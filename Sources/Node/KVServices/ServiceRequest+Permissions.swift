import KVACL
import KVAccess
import KVShardMap
import KVStoreRequests
import KVWire

/// What the rules of a user mean for native requests. Each counts as the Redis command that does
/// the same. The switches have no default, so that a new request must be decided here.
extension ServiceRequest {
  /// The request as it is carried out for this user, who has the ``right`` to it.
  package func limited(by rules: Permissions) throws(Denial) -> ServiceRequest {
    switch self {
    case .native(let body): if let denial = rules.denial(of: body) { throw denial }
    case .peer(.store(let request), _, _):
      if let denial = rules.denial(of: request) { throw denial }
    case .peer(.namespace(var request), let shard, let bytes):
      for operation in request.operations {
        if let denial = rules.denial(of: operation, in: request.name) { throw denial }
      }
      request.operations = request.operations.map(rules.limited)
      return .peer(.namespace(request), shard, bytes: bytes)
    case .peer(.cut, _, _): throw rules.backupDenial
    case .peer(.transaction, _, _), .peer(.message, _, _), .peer(.answerPart, _, _),
      .peer(.withdrawal, _, _), .peer(.changes, _, _), .peer(.waits, _, _):
      throw rules.internalDenial
    }
    return self
  }
}

extension Permissions {
  fileprivate var backupDenial: Denial {
    Denial(
      .command, "backup".utf8, user: user,
      detail: "backups, restores and exports of all keys concern all users, so they need a "
        + "user without rules; try 'export --prefix'")
  }

  fileprivate var internalDenial: Denial {
    Denial(.command, "internal".utf8, user: user, detail: "this needs a user without rules")
  }

  fileprivate func denial(of body: Request.Body) -> Denial? {
    switch body {
    case .get(let key), .getAnywhere(let key), .staleGet(let key):
      denial(of: "get", key: key, .read)
    case .write(_, let key, .put): denial(of: "set", key: key, .write)
    case .write(_, let key, .append): denial(of: "append", key: key, .write)
    case .write(_, let key, .delete): denial(of: "del", key: key, .write)
    case .write(_, let key, .compareAndSet(let expected, _)):
      denial(of: "set", key: key, expected == nil ? .write : .both)
    case .openSession, .query, .plan, .status, .machines: nil
    case .control, .register, .shardData, .deleteShard, .report, .copyShard, .membership, .reach,
      .redis:
      internalDenial
    }
  }

  fileprivate func denial(of request: StoreRequest) -> Denial? {
    switch request {
    case .commands(let commands): denial(ofImport: commands)
    case .multiExec(let transaction): denial(of: transaction.commands, if: transaction.conditions)
    case .nativeTransaction(let native):
      denial(of: native.transaction.commands, if: native.transaction.conditions)
    case .versions(let keys), .values(let keys):
      keys.lazy.compactMap { denial(of: "get", key: $0, .read) }.first
    case .keyspace(let question): denial(of: question)
    // Without keys, it is the record by which an import notices a flush.
    case .restore(let keys): keys.count == 0 ? denial(of: "set") : backupDenial
    case .backup: backupDenial
    case .observe: internalDenial
    }
  }

  private func denial(of question: KeyspaceQuestion) -> Denial? {
    switch question.topic {
    // A scan is refused and not filtered, so that an export cannot lack keys and succeed.
    case .scan: denial(ofScan: question.scannedPrefix ?? [])
    case .unchanged(let request):
      denial(ofScan: request.prefix, inDatabaseZero: request.isOfDatabaseZero)
    case .scanDatabaseZero: denial(ofScan: [], inDatabaseZero: true)
    case .restoreAudit: denial(of: "set")
    case .count: denial(of: "dbsize")
    case .scripts(.libraries), .scripts(.dumpLibraries): denial(of: "function|list")
    case .scripts(.loadLibrary): denial(of: "function|load")
    case .restoreTicket, .raiseRevisions, .scripts(.all): backupDenial
    case .matching, .scanFrom, .anyKey, .flush, .scripts, .notify, .shared, .database, .supply,
      .census, .flushEverywhere, .suspendExpiry:
      internalDenial
    }
  }
}

extension NodeStatus {
  /// The status for a user with these rules, which names no key unless the user may read all.
  package func visible(to permissions: Permissions?) -> NodeStatus {
    guard permissions?.showsAllKeys == false else { return self }
    var status = self
    status.hotKeys = []
    for (place, notice) in notices.enumerated() where ["keys", "locks"].contains(notice.kind) {
      status.notices[place].text =
        "A warning about \(notice.kind) is only shown to users who may read all keys."
    }
    return status
  }
}
