import KVAccess
import KVBasics
import KVRESP
import KVRedisCommands
import KVSavedShards
import KVShardCommands
import KVShardMap

/// A request of a front for one of its clients, to the leader of a group: its own replica, or, as
/// bytes, another node. `shardkv-cli` uses the same requests. They are not forwarded again: a node
/// that does not serve the keys says so. Large cases are indirect, so that the others are cheap to
/// pass.
package enum StoreRequest: Equatable, Sendable {
  case commands(KeyedCommands)
  indirect case multiExec(Transaction)
  /// A transaction of a native client.
  indirect case nativeTransaction(NumberedTransaction)
  /// WATCH.
  case versions([[UInt8]])
  /// The values of keys at one moment.
  case values([[UInt8]])
  indirect case keyspace(KeyspaceQuestion)
  /// A request of `shardkv-cli backup`, which any replica answers.
  indirect case backup(BackupQuestion)
  /// Writes keys from a backup.
  indirect case restore(RestoredKeys)
  /// A group's share of a read over several groups.
  indirect case observe(GroupRead)

  package var isWrite: Bool {
    switch self {
    case .commands(let commands): commands.isWrite
    case .multiExec(let transaction): transaction.isWrite
    case .versions, .values, .backup, .observe: false
    case .keyspace(let question): question.topic.isWrite
    case .nativeTransaction, .restore: true
    }
  }

  /// Whether the leader must run a script, or check one, before it knows what to write.
  package var needsScriptEngine: Bool {
    switch self {
    case .commands(let commands): commands.runsScript
    case .multiExec(let transaction): transaction.commands.runsScript
    case .keyspace(let question): question.topic.needsScriptEngine
    case .nativeTransaction, .versions, .values, .backup, .restore, .observe: false
    }
  }

  /// Whether the answer may have to wait for a change.
  package var asksForSupply: Bool {
    if case .keyspace(let question) = self, case .supply = question.topic { true } else { false }
  }

  /// Whether it is FLUSHALL or FLUSHDB as a transaction.
  package var flushesEverywhere: Bool {
    guard case .keyspace(let question) = self, case .flushEverywhere = question.topic else {
      return false
    }
    return true
  }

  /// The right that a client needs.
  package var right: Right {
    if case .keyspace(let question) = self {
      switch question.topic {
      case .flush, .flushEverywhere, .notify, .suspendExpiry, .database(_, .flush), .shared:
        return .administer
      default: break
      }
    }
    guard isWrite else { return .read }
    let commands =
      if case .nativeTransaction(let request) = self { request.transaction.commands } else {
        keyedCommands ?? []
      }
    return commands.contains { $0.keys.hasCopyRecord || $0.flushes } ? .administer : .write
  }

  /// Whether the request may make the data grow.
  package var growsData: Bool {
    switch self {
    case .commands(let commands): commands.growsData
    case .multiExec(let transaction): transaction.growsData
    case .nativeTransaction(let request): request.transaction.growsData
    case .versions, .values, .keyspace, .backup, .observe: false
    case .restore(let keys): keys.count > 0
    }
  }

  /// The highest feature level that one of the commands needs in a group's log.
  package var level: FeatureLevel {
    switch self {
    case .commands(let commands): commands.level
    case .multiExec(let transaction): transaction.level
    case .keyspace(let question): question.topic.level
    case .versions, .values, .backup: .zero
    case .restore(let keys): keys.level
    case .nativeTransaction(let request): max(.nativeTransactions, request.transaction.level)
    case .observe: .crossGroupTransactions
    }
  }

  /// Whether the request is too large for groups below feature level 5.
  package var needsHigherLimits: Bool {
    switch self {
    case .commands(let commands): commands.needsHigherLimits
    case .multiExec(let transaction): transaction.size.needsLargeValues
    case .nativeTransaction(let request): request.transaction.size.needsLargeValues
    case .restore(let keys): keys.level.allowsLargeValues
    case .versions, .values, .keyspace, .backup, .observe: false
    }
  }

  /// Whether it has at most so many bytes, and cannot store much more than that.
  package func isShortWrite(bytesMax: Int) -> Bool {
    guard let commands = keyedCommands, commands.argumentBytes <= bytesMax else { return false }
    return !commands.mayAllocateMuch && !needsScriptEngine
  }

  /// The commands of a pipeline, or of MULTI and EXEC; `nil`: it is another request.
  package var keyedCommands: KeyedCommands? {
    switch self {
    case .commands(let commands): commands
    case .multiExec(let transaction): transaction.commands
    case .nativeTransaction, .versions, .values, .keyspace, .backup, .restore, .observe: nil
    }
  }

  /// The same request of a client whose commands are no uses of their keys.
  package var untouched: StoreRequest {
    guard var commands = keyedCommands else { return self }
    commands.isTouching = false
    guard case .multiExec(let transaction) = self else { return .commands(commands) }
    return .multiExec(Transaction(conditions: transaction.conditions, commands: commands))
  }

  package var keys: [[UInt8]] {
    switch self {
    case .commands(let commands): commands.flatMap(\.keys)
    case .multiExec(let transaction): transaction.keys
    case .nativeTransaction(let request): request.transaction.keys
    case .versions(let keys), .values(let keys): keys
    case .observe(let question): question.keys
    case .keyspace, .backup, .restore: []
    }
  }

  /// Whether a group of this feature level should get the ``longEntry(_:)``.
  package func isLong(at level: FeatureLevel) -> Bool {
    level.allowsLargeValues && keyedCommands?.argumentBytes ?? 0 > LongEntry.bytesMin
  }

  /// The same bytes as ``entry(_:)``, without copying them.
  package func longEntry(_ level: FeatureLevel) -> LongEntry {
    switch self {
    case .commands(let commands): LongEntry(commands, conditions: nil, rules: level)
    case .multiExec(let transaction):
      LongEntry(transaction.commands, conditions: transaction.conditions, rules: level)
    default: LongEntry(entry(level))
    }
  }

  /// The entry of the log that carries out the request in a group of this feature level. A request
  /// that only reads has none.
  package func entry(_ level: FeatureLevel) -> [UInt8] {
    let spansShards = level.allowsMultiShardCommands
    let command: ShardCommand
    switch self {
    case .commands(let commands): command = .commands(commands, spansShards: spansShards)
    case .multiExec(let transaction):
      command = .multiExec(transaction, spansShards: spansShards)
    case .nativeTransaction(let request): command = .nativeTransaction(request)
    case .restore(let keys): command = .restore(keys)
    case .keyspace(let question):
      if level.versionsSharedState, let change = question.topic.sharedChange {
        return ShardCommand.encode(.share(change, serving: question.shards), rules: level)
      }
      switch question.topic {
      case .raiseRevisions(let least): command = .raiseRevisions(question.shards, above: least)
      case .suspendExpiry(let isOn): command = .suspendExpiry(question.shards, isOn)
      case .flush: command = .flush(question.shards)
      case .scripts(.flush): command = .forgetScripts
      case .scripts(.deleteLibrary(let name)): command = .deleteLibrary(name)
      case .notify(let letters): command = .notify(letters)
      case .database(let number, .flush): command = .flushDatabase(number, question.shards)
      case .database(let number, .swap(let other)): command = .swapDatabases(number, other)
      default: command = .flush(0..<0)
      }
    case .versions, .values, .backup, .observe: command = .commands([])
    }
    return ShardCommand.encode(command, rules: level)
  }
}

/// A request for all keys of neighbouring shards, or for their deletion.
package struct KeyspaceQuestion: Equatable, Sendable {
  package enum Topic: Equatable, Sendable {
    case count
    case matching([UInt8])
    /// `after`: the key of the first shard after which the scan continues. `shardkv-cli` and the
    /// released version scan in this way.
    case scan(after: [UInt8]?, looks: Int, pattern: [UInt8]?)
    /// The same for all keys of database 0. Programs below feature level 7 cannot read this.
    case scanDatabaseZero(after: [UInt8]?, looks: Int)
    /// Continues at a cursor in the first shard (``ScanCursors``).
    case scanFrom(cursor: UInt64, looks: Int, pattern: [UInt8]?)
    case anyKey
    case flush
    /// For one shard: what a restore must know about it.
    case restoreTicket
    /// The same, and what the shard has counted for the restore with this id. Programs below
    /// feature level 7 cannot read this, or the next.
    case restoreAudit(UInt64)
    /// For one shard: what an export must contain.
    indirect case unchanged(UnchangedKeys.Request)
    /// Lets the revisions of keys continue above this one; see
    /// ``ShardCommand/raiseRevisions(_:above:)``.
    case raiseRevisions(above: UInt64)
    /// A subcommand of SCRIPT for the group that owns the shards.
    case scripts(ScriptCommand)
    /// Sets the keyspace notifications.
    case notify(String)
    /// Programs below feature level 7 cannot read this.
    case shared(SharedRequest)
    /// A question about one database. The others, but `flush`, concern the stored names of all
    /// keys.
    case database(Int, DatabaseQuestion)
    /// Whether a client with this blocking command could get something now. If not, the leader
    /// answers when it could, or after half a second.
    case supply(for: RESPRequest)
    /// The number of keys in each database, in all shards that the group serves. Programs below
    /// feature level 6 cannot read this, and those below level 7 not with `withFields`, which also
    /// counts the hashes that have fields with deadlines.
    case census(withFields: Bool)
    /// Deletes the keys of a database, or of all with `nil`, in all groups at one moment. Programs
    /// below feature level 6 cannot read this.
    case flushEverywhere(database: Int?)
    /// Lets keys outlive their deadlines, or ends that. Programs below feature level 6 cannot read
    /// this.
    case suspendExpiry(Bool)

    fileprivate var isWrite: Bool {
      switch self {
      case .flush, .flushEverywhere, .raiseRevisions, .notify, .database(_, .flush),
        .database(_, .swap), .suspendExpiry, .shared(.merge):
        true
      case .scripts(let command): command.isWrite
      default: false
      }
    }

    fileprivate var needsScriptEngine: Bool {
      switch self {
      case .scripts(.load), .scripts(.loadLibrary), .scripts(.restoreLibraries): true
      default: false
      }
    }

    fileprivate var level: FeatureLevel {
      switch self {
      // It copies streams without entries.
      case .database(_, .swap): .correctedCommands
      case .raiseRevisions: .uniqueRevisions
      case .scripts: .scripts
      case .notify: .keyspaceEvents
      case .shared: .sharedState
      case .database: .databases
      case .supply: .collections
      case .restoreTicket: .restores
      case .restoreAudit: .trackedRestores
      case .flushEverywhere: .atomicFlushes
      case .suspendExpiry: .suspendedExpiry
      default: .zero
      }
    }
  }

  package enum DatabaseQuestion: Hashable, Sendable {
    case count
    case anyKey
    case matching([UInt8])
    /// Continues at a cursor in the first shard (``ScanCursors``). `kind`: only keys with this type
    /// of value are returned.
    case scan(cursor: UInt64, looks: Int, pattern: [UInt8]?, kind: [UInt8]?)
    /// Deletes keys, and returns how many are left: the question must be repeated until there are
    /// none.
    case flush
    case swap(with: Int)
  }

  /// The manifest of a backup contains revisions up to twice as high.
  static let leastRevisionMax: UInt64 = 1 << 49

  package var topic: Topic
  /// The numbers of the shards. The receiver must serve all of them.
  package var shards: Range<Int>

  /// For a scan of one shard for the keys with a prefix: that prefix. The answer names no other
  /// key, not even as the place to continue.
  package var scannedPrefix: [UInt8]? {
    guard shards.count == 1, case .scan(_, _, let pattern?) = topic,
      let literal = GlobPattern.Literal(pattern), literal.isPrefix
    else { return nil }
    return literal.bytes
  }

  package init(topic: Topic, shards: Range<Int>) {
    self.topic = topic
    self.shards = shards
  }
}
