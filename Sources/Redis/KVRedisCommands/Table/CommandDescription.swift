import KVAccess
import KVBasics
import KVCommandList
import KVRESP

/// What is known about a command before its arguments are read. The facts are those of Redis 7.4,
/// and of later versions for a few newer subcommands. Immutable, and shared by reference, so that
/// no request copies it.
package final class CommandDescription: Sendable {
  /// The name in lower case; for a subcommand `container|name`.
  package let name: String
  /// The position in ``CommandTable/all``, which the table sets when it is made.
  package nonisolated(unsafe) fileprivate(set) var number = 0
  /// The number of arguments, including the name; negative: the minimum. For a subcommand the
  /// container's name counts, too.
  package let arity: Int
  package let flags: Flags
  package let group: Group
  /// The version of Redis that introduced the command.
  package let since: String
  package let categories: Categories
  package let keys: [KeySpec]
  let keyRange: (first: Int, last: Int, step: Int)
  /// The rules for keys that only the content of the arguments shows.
  let movableRules: [KeyRule]
  /// The key before those of ``movableRules``.
  let fixedKey: Int?
  package let tips: [Tip]
  package let deprecation: Deprecation?
  /// Whether the command is not meant for applications.
  package let isInternal: Bool
  /// A description for people.
  package let summary: String
  package let complexity: String
  /// The subcommands by name. A command that has some does nothing without them.
  package let subcommands: [CommandDescription]
  /// Whether a command that writes also returns values, and not only a number or OK.
  package let returnsValues: Bool
  /// What the command may allocate besides its arguments; `nil`: hardly anything.
  package let creation: Creation?
  /// The feature level that a group needs for this command. Older programs cannot read it in the
  /// log, which also contains reads if they arrived among writes.
  package let level: FeatureLevel
  /// The right that a client needs; see ``right(toUse:_:)``.
  package let right: Right
  /// Reads the arguments, whose number is valid. Throws Redis' error if they are invalid. `nil`:
  /// those of a command on keys are read where the keys are.
  let parser: Parser?
  /// What follows from the other facts, and each request needs.
  private let traits: Traits

  init(_ entry: CommandEntry, subcommands: [CommandDescription]) {
    name = entry.name
    arity = entry.arity
    flags = entry.flags
    group = entry.group
    since = entry.since
    categories = entry.categories.union(
      Categories(
        flags: flags,
        // Commands that concern the connection have no keys, such as WAIT, and SORT is in the
        // categories of what it sorts.
        group: subcommands.isEmpty && entry.categories.isDisjoint(with: [.connection, .list])
          ? group : .server))
    keys = entry.keys
    keyRange = Self.keyRange(keys)
    movableRules = keys.map(\.rule).filter { $0.range == nil }
    fixedKey = movableRules.isEmpty ? nil : keys.compactMap(\.rule.range).first?.first
    tips = entry.tips
    deprecation = entry.deprecation
    isInternal = entry.isInternal
    summary = entry.summary
    complexity = entry.complexity
    self.subcommands = subcommands
    returnsValues = entry.returnsValues
    creation = entry.creation
    level = entry.level
    parser = CommandTable.parser(of: name)
    right = Self.right(toUse: name, flags)
    var traits: Traits = []
    if name.contains("|") { traits.insert(.isSubcommand) }
    if name == "copy" || name == "move" { traits.insert(.namesDatabase) }
    if !keys.isEmpty && group != .transactions && group != .pubsub { traits.insert(.isOnKeys) }
    if group == .scripting && !keys.isEmpty { traits.insert(.runsScript) }
    if flags.contains(.readOnly) ? group != .server : group == .string && returnsValues {
      traits.insert(.countsKeys)
    }
    self.traits = traits
  }

  typealias Parser = @Sendable (RESPRequest) throws(CommandError) -> RedisRequest

  private struct Traits: OptionSet {
    let rawValue: UInt8
    static let isSubcommand = Traits(rawValue: 1 << 0)
    static let namesDatabase = Traits(rawValue: 1 << 1)
    static let isOnKeys = Traits(rawValue: 1 << 2)
    static let runsScript = Traits(rawValue: 1 << 3)
    static let countsKeys = Traits(rawValue: 1 << 4)
  }

  /// Whether the name has the form `container|name`.
  var isSubcommand: Bool { traits.contains(.isSubcommand) }
  /// Whether an argument can name another database than that of the keys: COPY and MOVE.
  var namesDatabase: Bool { traits.contains(.namesDatabase) }
  /// Whether the command reads or changes the keys that it names. WATCH concerns the connection,
  /// and the names of shard channels are not keys.
  package var isOnKeys: Bool { traits.contains(.isOnKeys) }
  /// Whether this is EVAL or one of its variants, which may have no keys.
  package var runsScript: Bool { traits.contains(.runsScript) }
  /// Whether INFO counts how many of the command's keys exist: it only reads them, or is GETDEL,
  /// GETEX or GETSET.
  package var countsKeys: Bool { traits.contains(.countsKeys) }

  func take(_ number: Int) { self.number = number }

  /// Whether a replica may answer from its applied state, for clients that accept that.
  package var mayBeStale: Bool { flags.contains(.readOnly) && !runsScript }

  /// Whether a request may have this number of arguments.
  package func accepts(argumentCount count: Int) -> Bool {
    arity >= 0 ? count == arity : count >= -arity
  }

  /// What determines the size of the value that a command creates.
  package enum Creation: String, Sendable {
    /// The offsets in the arguments of SETRANGE, SETBIT and BITFIELD.
    case range, bit, fields
    /// The string that APPEND extends.
    case suffix
    /// What the payload of RESTORE expands to.
    case payload
    /// What the command takes from its other keys.
    case copy
  }

  package struct Deprecation: Hashable, Sendable {
    package let since: String
    /// The command to use instead.
    package let by: String
  }

  /// The group of commands in Redis' documentation.
  package enum Group: String, Sendable {
    case string, bitmap, generic, connection, server, transactions, scripting, cluster, pubsub
    case hash, set, list, stream, geo, hyperloglog
    case sortedSet = "sorted-set"
  }

  /// How a proxy can send a command to several nodes and combine their answers.
  package enum Tip: String, Sendable {
    case nondeterministic = "nondeterministic_output"
    case nondeterministicOrder = "nondeterministic_output_order"
    case manyShards = "request_policy:multi_shard"
    case allShards = "request_policy:all_shards"
    case allNodes = "request_policy:all_nodes"
    case special = "request_policy:special"
    case allSucceed = "response_policy:all_succeeded"
    case oneSucceeds = "response_policy:one_succeeded"
    case sum = "response_policy:agg_sum"
    case minimum = "response_policy:agg_min"
    case maximum = "response_policy:agg_max"
    case and = "response_policy:agg_logical_and"
    case or = "response_policy:agg_logical_or"
    case specialAnswer = "response_policy:special"
  }

  /// The flags of a command; ``allNames`` has those without a constant, too.
  package struct Flags: OptionSet, Hashable, Sendable {
    package let rawValue: UInt32
    package init(rawValue: UInt32) { self.rawValue = rawValue }

    /// The flags with these names; unknown names are ignored.
    package init(names: [String]) {
      rawValue = Self.allNames.enumerated().reduce(0) { bits, flag in
        names.contains(flag.element) ? bits | 1 << UInt32(flag.offset) : bits
      }
    }

    package static let write = Flags(rawValue: 1 << 0)
    package static let readOnly = Flags(rawValue: 1 << 1)
    /// The command needs memory, so it is refused when memory is low.
    package static let denyOOM = Flags(rawValue: 1 << 2)
    package static let admin = Flags(rawValue: 1 << 3)
    package static let pubsub = Flags(rawValue: 1 << 4)
    package static let noScript = Flags(rawValue: 1 << 5)
    package static let blocking = Flags(rawValue: 1 << 6)
    package static let loading = Flags(rawValue: 1 << 7)
    package static let stale = Flags(rawValue: 1 << 8)
    package static let fast = Flags(rawValue: 1 << 12)
    /// The command is allowed before a login.
    package static let noAuth = Flags(rawValue: 1 << 13)
    /// The command is not allowed in a transaction.
    package static let noMulti = Flags(rawValue: 1 << 16)
    /// The command works while a script keeps the server busy.
    package static let allowBusy = Flags(rawValue: 1 << 18)
    /// The command may take time in proportion to its keys, however short its answer is. COMMAND
    /// lists neither this flag nor the next ones.
    package static let scansKeys = Flags(rawValue: 1 << 28)
    /// The command may read keys that it finds by a pattern.
    package static let readsPatterns = Flags(rawValue: 1 << 29)
    /// The command has a ``Creation``.
    package static let createsData = Flags(rawValue: 1 << 30)
    /// For eviction, the command is no use of its keys.
    package static let noTouch = Flags(rawValue: 1 << 31)

    /// The flags of Redis 7.0, in the order in which COMMAND lists them.
    static let allNames = [
      "write", "readonly", "denyoom", "admin", "pubsub", "noscript", "blocking", "loading", "stale",
      "skip_monitor", "skip_slowlog", "asking", "fast", "no_auth", "no_mandatory_keys",
      "no_async_loading", "no_multi", "movablekeys", "allow_busy",
    ]
    package var names: [String] {
      Self.allNames.indices.filter { rawValue >> UInt32($0) & 1 == 1 }.map { Self.allNames[$0] }
    }
  }

  /// The categories for access lists, in the order in which COMMAND lists them.
  package struct Categories: OptionSet, Hashable, Sendable {
    package let rawValue: UInt32
    package init(rawValue: UInt32) { self.rawValue = rawValue }

    package static let keyspace = Categories(rawValue: 1 << 0)
    package static let read = Categories(rawValue: 1 << 1)
    package static let write = Categories(rawValue: 1 << 2)
    package static let set = Categories(rawValue: 1 << 3)
    package static let sortedSet = Categories(rawValue: 1 << 4)
    package static let list = Categories(rawValue: 1 << 5)
    package static let hash = Categories(rawValue: 1 << 6)
    package static let string = Categories(rawValue: 1 << 7)
    package static let bitmap = Categories(rawValue: 1 << 8)
    package static let hyperLogLog = Categories(rawValue: 1 << 9)
    package static let geo = Categories(rawValue: 1 << 10)
    package static let stream = Categories(rawValue: 1 << 11)
    package static let pubsub = Categories(rawValue: 1 << 12)
    package static let admin = Categories(rawValue: 1 << 13)
    package static let fast = Categories(rawValue: 1 << 14)
    package static let slow = Categories(rawValue: 1 << 15)
    package static let blocking = Categories(rawValue: 1 << 16)
    package static let dangerous = Categories(rawValue: 1 << 17)
    package static let connection = Categories(rawValue: 1 << 18)
    package static let transaction = Categories(rawValue: 1 << 19)
    package static let scripting = Categories(rawValue: 1 << 20)

    package static let names = [
      "keyspace", "read", "write", "set", "sortedset", "list", "hash", "string", "bitmap",
      "hyperloglog", "geo", "stream", "pubsub", "admin", "fast", "slow", "blocking", "dangerous",
      "connection", "transaction", "scripting",
    ]
    package var names: [String] { Self.names.indices.filter(has).map { Self.names[$0] } }

    /// The categories with these names; unknown names are ignored.
    package init(names: [String]) {
      rawValue = Self.names.indices.reduce(0) {
        names.contains(Self.names[$1]) ? $0 | 1 << UInt32($1) : $0
      }
    }

    private func has(_ bit: Int) -> Bool { rawValue >> UInt32(bit) & 1 == 1 }

    /// The categories that follow from a command's flags and group.
    init(flags: Flags, group: Group) {
      var result: Categories = flags.contains(.fast) ? .fast : .slow
      if flags.contains(.write) { result.insert(.write) }
      if flags.contains(.readOnly), group != .scripting { result.insert(.read) }
      if flags.contains(.admin) { result.formUnion([.admin, .dangerous]) }
      if flags.contains(.pubsub) { result.insert(.pubsub) }
      if flags.contains(.blocking) { result.insert(.blocking) }
      switch group {
      case .hash: result.insert(.hash)
      case .set: result.insert(.set)
      case .sortedSet: result.insert(.sortedSet)
      case .list: result.insert(.list)
      case .stream: result.insert(.stream)
      case .geo: result.insert(.geo)
      case .hyperloglog: result.insert(.hyperLogLog)
      case .string: result.insert(.string)
      case .bitmap: result.insert(.bitmap)
      case .generic: result.insert(.keyspace)
      case .connection: result.insert(.connection)
      case .transactions: result.insert(.transaction)
      case .scripting: result.insert(.scripting)
      case .server, .cluster, .pubsub: break
      }
      self = result
    }
  }
}
