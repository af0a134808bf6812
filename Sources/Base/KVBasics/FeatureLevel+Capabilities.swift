/// The capabilities of each feature level. A constant is the level that introduces the capability,
/// and the property after it says whether a level has it.
extension FeatureLevel {
  /// Replicas that move to other addresses. The same level has BITOP, BITPOS and BITFIELD.
  package static let relocation = one
  package var allowsRelocation: Bool { self >= .relocation }

  /// Shards that are lent and copied before they move, and planned moves at the controllers.
  package static let shardCopies = two
  package var allowsShardCopies: Bool { self >= .shardCopies }

  /// Placement of shards by their load, and a limit for the rate of moves.
  package static let loadBalancing = two
  package var allowsLoadBalancing: Bool { self >= .loadBalancing }

  /// The keys of restored backups in the log.
  package static let restores = three

  /// Shards count the keys of each restore, and show a collection only when all of it is there.
  package static let trackedRestores = seven
  package var tracksRestores: Bool { self >= .trackedRestores }

  /// A note in the membership that the group continued from copies of its folders.
  package static let resumedGroups = three
  package var marksResumedGroups: Bool { self >= .resumedGroups }

  /// Entries, chunks, snapshots and backups that name the level that they need.
  package static let leveledFormats = four
  package var usesLeveledFormats: Bool { self >= .leveledFormats }

  /// Commands and transactions on keys of several shards of one group.
  package static let multiShardCommands = four
  package var allowsMultiShardCommands: Bool { self >= .multiShardCommands }

  /// Transactions of native clients.
  package static let nativeTransactions = four
  package var allowsNativeTransactions: Bool { self >= .nativeTransactions }

  /// Lists, hashes, sets, sorted sets and streams, and clients that wait for their elements.
  package static let collections = four
  package var allowsCollections: Bool { self >= .collections }

  /// Databases other than 0.
  package static let databases = four
  package var allowsDatabases: Bool { self >= .databases }

  /// Scripts and functions.
  package static let scripts = four

  /// Keyspace notifications.
  package static let keyspaceEvents = four

  /// Functions, scripts and keyspace notifications have versions, and move with the shards.
  package static let sharedState: FeatureLevel = seven
  package var versionsSharedState: Bool { self >= .sharedState }
  /// Many members of a set or sorted set are added or removed run by run, which gives other runs.
  package var changesRunsInBulk: Bool { self >= .seven }
  /// Elements of large collections are changed where their runs are stored, and a member of a
  /// sorted set keeps its place among the members when its score changes.
  package var editsRunsInPlace: Bool { self >= .seven }

  /// Short reads and writes of a clerk, and their replies, share frames. This depends on the
  /// programs at both ends of a connection, not on the level of a group.
  package var batchesRequests: Bool { self >= .seven }

  /// Forwarded commands of several clients share a request, and pipelines are no transactions.
  package var batchesPipelines: Bool { self >= .seven }
  /// Equal blocking pops of a transaction are one change of their list, with one revision.
  package var joinsEqualPops: Bool { self >= .seven }
  /// ZUNION and ZINTER combine scores in Redis' order, which decides how sums are rounded.
  package var ordersScoresLikeRedis: Bool { self >= .seven }

  /// A leader tells callers which of their requests wait in its queues or run.
  package var confirmsPendingRequests: Bool { self >= .seven }
  /// Large states are compared range by range, which clock entries name.
  package var comparesStatesInRanges: Bool { self >= .eight }
  /// Replicas tell each other that they run, and relay connections to each other.
  package var watchesLinks: Bool { self >= .seven }
  /// Leaders report their members to the controllers, which spread leaders and manage machines.
  package var managesMachines: Bool { self >= .seven }
  /// The locks of scripts that only read say so.
  package var marksReadingLocks: Bool { self >= .seven }
  /// Scripts can tell the node of a client with a cache which keys they have read.
  package var reportsScriptReads: Bool { self >= .seven }
  /// Groups tell each other for INFO how many hashes have fields with deadlines.
  package var countsFieldDeadlines: Bool { self >= .seven }
  /// Scripts that EVAL has stored are forgotten before those of SCRIPT LOAD.
  package var keepsLoadedScripts: Bool { self >= .seven }
  /// A deletion in a namespace that is too large for its history is not recorded there.
  package var skipsLargeHistory: Bool { self >= .seven }
  /// Operations on a namespace that go through many keys do not share an entry.
  package var limitsRangeScans: Bool { self >= .seven }

  /// Scripts of users with rules, which the leader must check.
  package static let userRules = seven

  /// Revisions that never repeat.
  package static let uniqueRevisions = four
  package var hasUniqueRevisions: Bool { self >= .uniqueRevisions }

  /// Corrected results: lists whose only element is moved within them, copies of streams without
  /// entries, `LIMIT` of XADD and XTRIM, ranges of sorted sets, values that Valkey 9 has dumped.
  package static let correctedCommands = five
  package var correctsCommands: Bool { self >= .correctedCommands }
  /// Whether the level has collections, but not these corrections.
  package var mayMixCollections: Bool { allowsCollections && !correctsCommands }

  /// Groups whose data was given up, in the logs of groups and controllers.
  package static let givingUpData = five
  package var allowsGivingUpData: Bool { self >= .givingUpData }

  /// The controllers record which groups have served shards.
  package static let servedGroups = five
  package var tracksServedGroups: Bool { self >= .servedGroups }

  /// Eviction of keys when memory is short.
  package static let eviction = five
  package var allowsEviction: Bool { self >= .eviction }

  /// Higher limits for values, commands and answers, which travel in parts.
  package static let largeValues = five
  package var allowsLargeValues: Bool { self >= .largeValues }
  /// The last level with the lower limits.
  package static let smallValues = four

  /// Transactions, scripts and commands on keys of several groups.
  package static let crossGroupTransactions = five
  package var allowsCrossGroupTransactions: Bool { self >= .crossGroupTransactions }

  /// A command or transaction whose reply is too long changes nothing, and no later command of a
  /// pipeline overtakes a read whose reply must come in parts.
  package static let undoOfLongReplies = six
  package var undoesLongReplies: Bool { self >= .undoOfLongReplies }

  /// All groups run the commands of a transaction at the time that its coordinator has chosen.
  package static let transactionTime = six
  package var hasTransactionTime: Bool { self >= .transactionTime }

  /// Writes of native clients share entries of the log.
  package static let sharedNativeWrites = six
  package var sharesNativeWrites: Bool { self >= .sharedNativeWrites }

  /// A lock keeps only its own keys from expiring, not their whole shards.
  package static let expiryBesideLocks = six
  package var expiresBesideLocks: Bool { self >= .expiryBesideLocks }

  /// The writes of scripts are applied before the keys expire whose time ran out meanwhile.
  package static let scriptsBeforeExpiry = six
  package var appliesScriptsBeforeExpiry: Bool { self >= .scriptsBeforeExpiry }

  /// The eviction policies `volatile-lru`, `volatile-random`, `allkeys-lfu` and `volatile-lfu`.
  package static let allEvictionPolicies = six

  /// Controllers and groups know when the eviction policies were last changed.
  package static let datedEviction = six
  package var datesEviction: Bool { self >= .datedEviction }

  /// Deadlines of hash fields, and the other commands, options and formats after Redis 7.0.
  package static let newerRedis = six
  package var hasNewerRedis: Bool { self >= .newerRedis }

  /// Shards can keep their keys beyond their deadlines, during a live copy from Redis.
  package static let suspendedExpiry = six

  /// BYPOLYGON, payloads of RDB version 15, and during a live copy Valkey's conditions and limits
  /// for the deadlines of fields.
  package static let newerSources: FeatureLevel = seven
  package var allowsNewerSources: Bool { self >= .newerSources }

  /// A forwarded EXEC that has waited for memory or scripts may be answered like a single command
  /// that must be sent again, without using up its time limit.
  package static let delayedTransactions = six
  package var repeatsDelayedTransactions: Bool { self >= .delayedTransactions }

  /// A node tells native clients that their requests wait to be read.
  package static let queueNotices = six
  package var takesQueueNotices: Bool { self >= .queueNotices }

  /// The first part of a long command tells its size.
  package static let announcedParts = six
  package var announcesParts: Bool { self >= .announcedParts }

  /// Entries tell which commands are no uses of their keys, for CLIENT NO-TOUCH.
  package static let untouchedKeys = six
  package var allowsUntouchedKeys: Bool { self >= .untouchedKeys }

  /// Runs of a pipeline that span groups are one transaction, and no command overtakes one whose
  /// shard is elsewhere.
  package static let atomicRuns = six
  package var allowsAtomicRuns: Bool { self >= .atomicRuns }

  /// FLUSHALL and FLUSHDB are transactions that lock whole shards.
  package static let atomicFlushes = six
  package var allowsAtomicFlushes: Bool { self >= .atomicFlushes }

  /// A commit checks that the coordinator's own keys are unchanged, instead of an earlier lock.
  package static let optimisticCommits = six
  package var allowsOptimisticCommits: Bool { self >= .optimisticCommits }

  /// In a transaction over several groups, other writes do not change what SPOP chooses.
  package static let independentPops = six
  package var hasIndependentPops: Bool { self >= .independentPops }

  /// Leaders tell the nodes of other groups which keys change, for CLIENT TRACKING.
  package static let remoteTracking = six
  package var allowsRemoteTracking: Bool { self >= .remoteTracking }

  /// A node that stops asks other nodes to close their connections first. This depends on the
  /// programs at both ends of a connection, not on the level of a group.
  package static let stopAnnouncements = six
  package var announcesStops: Bool { self >= .stopAnnouncements }

  /// An entry of FLUSHDB deletes more keys if they are cheap to delete.
  package var flushesRanges: Bool { self >= .eight }
  /// Many members of a sorted set are removed in slices, which gives other runs.
  package var removesMembersInSlices: Bool { self >= .eight }
  /// A stream has an index of its pending entries by consumer.
  package var indexesConsumers: Bool { self >= .eight }
  /// DELEX, DELIFEQ, DIGEST, XACKDEL, XDELEX, and the conditions IFNE, IFDEQ and IFDNE of SET.
  package static let conditionalDeletes = eight
  package var hasConditionalDeletes: Bool { self >= .conditionalDeletes }
  /// The numbers in the ID of a stream's entry may have leading zeros, spaces and a sign.
  package var readsStreamIDsLikeRedis: Bool { self >= .eight }
  /// Groups remember the latest time that TIME has given to a script.
  package var ordersScriptTimes: Bool { self >= .eight }
  /// The cursors of HSCAN, SSCAN and ZSCAN fit into the 32-bit integers of some clients.
  package var hasShortCursors: Bool { self >= .eight }
  /// KEYS, SCAN, DBSIZE, RANDOMKEY, FLUSHDB, FLUSHALL, PUBSUB and SCRIPT LOAD within MULTI.
  package static let keylessCalls = eight
  package var allowsKeylessCalls: Bool { self >= .keylessCalls }
  /// A leader tells its time with a read index, so that followers can answer their clients' reads.
  package var readsAtFollowers: Bool { self >= .eight }
  /// A leader keeps the order of the clients that wait for its keys at other nodes.
  package var ordersWaiters: Bool { self >= .eight }
  /// The program knows the mapping that keeps each of the databases 1 to 15 in one shard.
  package var placesDatabases: Bool { self >= .eight }

  /// The namespaces of etcd's API.
  package static let namespaces: FeatureLevel = six
  package var allowsNamespaces: Bool { self >= .namespaces }
}
