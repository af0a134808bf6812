import KVAccess
import KVRESP
import KVRedisCommands

/// Something that a request needs besides the permission for its command.
enum Requirement {
  /// A key by its stored name, which also says its database.
  case key([UInt8], KeyAccess)
  /// To read all keys whose stored names begin with these bytes.
  case prefix([UInt8])
  case database(Int)
  /// All keys of a database; with `nil` of all databases.
  case allKeys(in: Int?, KeyAccess)
  /// BY or GET of SORT, with the stored pattern.
  case sortPattern(option: String, [UInt8])
  case subscription(Subscription)
  /// To change functions, which run with the rights of whoever calls them.
  case functions

  /// The databases that its stored names may be in.
  var databases: Range<Int> {
    switch self {
    case .key(let stored, _): Self.only(DatabaseNames.split(stored).database)
    case .prefix(let stored): Self.databases(ofPrefix: stored)
    case .sortPattern(_, let pattern):
      pattern.firstIndex(of: UInt8(ascii: "*")).map {
        Self.databases(ofPrefix: Array(pattern[..<$0]))
      } ?? 0..<0
    case .database, .allKeys, .subscription, .functions: 0..<0
    }
  }

  private static func only(_ database: Int) -> Range<Int> { database..<database + 1 }

  private static func databases(ofPrefix prefix: [UInt8]) -> Range<Int> {
    let database = DatabaseNames.split(prefix).database
    return database == 0 && prefix.first ?? 0 == 0 ? 0..<DatabaseNames.count : only(database)
  }

  /// All that a request needs.
  /// - Parameters:
  ///   - request: with a valid number of arguments, and the stored names of its keys.
  ///   - database: the selected one.
  static func all(for command: CommandDescription, _ request: RESPRequest, database: Int) -> [Self]
  {
    if command.group == .pubsub { return channels(command, request) }
    if !command.keys.isEmpty { return keys(command, request) }
    // The command itself refuses an invalid number.
    var named: [Int] { request.dropFirst().compactMap { try? DatabaseNames.number($0) } }
    switch command.name {
    case "select": return named.map { .database($0) }
    case "keys", "scan", "dbsize": return [.database(database)]
    case "randomkey": return [.allKeys(in: database, .read)]
    case "flushdb": return [.allKeys(in: database, .write)]
    case "flushall": return [.allKeys(in: nil, .write)]
    case "swapdb": return named.map { .allKeys(in: $0, .both) }
    case "monitor", "sync", "slowlog|get", "cluster|getkeysinslot":
      return [.allKeys(in: nil, .read)]
    case "function|load", "function|delete", "function|flush", "function|restore":
      return [.functions]
    default: return []
    }
  }

  private static func channels(_ command: CommandDescription, _ request: RESPRequest) -> [Self] {
    let names =
      switch command.name {
      case "publish", "spublish": request[1..<2]
      case "subscribe", "ssubscribe", "psubscribe": request.dropFirst()
      default: request[0..<0]
      }
    let kind: Subscription.Kind = command.name == "psubscribe" ? .pattern : .channel
    let channels = names.map { Subscription(kind: kind, name: $0) }
    var needed = channels.map(Self.subscription)
    // Otherwise a user who listens to notifications could fake those about the keys of others.
    if command.name == "publish", channels[0].name.first == UInt8(ascii: "_"),
      let (database, key) = KeyNotifications.subject(
        of: ChannelMessage(channel: channels[0], text: request[2]))
    {
      needed.append(.key(DatabaseNames.prefix(database) + key, .write))
    }
    return needed
  }

  /// The table finds some keys after a word such as STORE, which can also be the value of another
  /// option. So the options of those commands are read here as the commands themselves read them.
  private static func keys(_ command: CommandDescription, _ request: RESPRequest) -> [Self] {
    if command.flags.contains(.readsPatterns) { return sorting(request) }
    guard command.hasMovableKeys else {
      return command.keys.flatMap { spec in
        let access =
          returnsContent(command, request) ? .both : KeyAccess(spec.flags(in: request).use)
        return spec.rule.places(in: request).map { Self.key(request[$0], access) }
      }
    }
    if command.group == .geo { return radius(request, options: -command.arity) }
    var places = Array(command.keyPlaces(in: request))
    if command.group == .stream {
      // Unlike in Redis, reading for a group needs both, because it takes entries from the others.
      let isForGroup = command.flags.contains(.write)
      let options = try? StreamReadOptions(isForGroup: isForGroup, request.count) { request[$0] }
      if let options { places = Array(options.keys) }
      return places.map { .key(request[$0], isForGroup ? .both : .read) }
    }
    // A destination, if there is one, and then the keys that follow their number.
    return places.enumerated().map { index, place in
      .key(request[place], KeyAccess(command.keys[min(index, command.keys.count - 1)].use))
    }
  }

  /// Whether a write returns entries or a score, although Redis lets those send it who cannot read.
  private static func returnsContent(_ command: CommandDescription, _ request: RESPRequest) -> Bool
  {
    if command.group == .stream { return command.returnsValues }
    guard command.name == "zadd" else { return false }
    let options = request.dropFirst(2).lazy.map(option)
    return options.first { !["nx", "xx", "gt", "lt", "ch"].contains($0) } == "incr"
  }

  private static func sorting(_ request: RESPRequest) -> [Self] {
    var (target, patterns, place) = ([Self](), [Self](), 2)
    while place + 1 < request.count {
      let value = request[place + 1]
      switch option(request[place]) {
      case "limit": place += 1
      case "store": target = request.isWord("SORT", at: 0) ? [.key(value, .write)] : []
      case "get": patterns.append(.sortPattern(option: "GET", value))
      case "by":
        if value.contains(UInt8(ascii: "*")) { patterns.append(.sortPattern(option: "BY", value)) }
      default: place -= 1
      }
      place += 2
    }
    return [.key(request[1], .read)] + target + patterns
  }

  /// GEORADIUS and GEORADIUSBYMEMBER, whose options begin at this position.
  private static func radius(_ request: RESPRequest, options: Int) -> [Self] {
    var (needed, place) = ([Self.key(request[1], .read)], options)
    while place + 1 < request.count {
      let stores = ["store", "storedist"].contains(option(request[place]))
      if stores { needed.append(.key(request[place + 1], .write)) }
      place += stores ? 2 : 1
    }
    return needed
  }
}

extension KeyAccess {
  fileprivate init(_ use: KeySpec.Use) {
    self = use.contains(.access) ? .read : []
    if !use.isDisjoint(with: [.update, .insert, .delete]) { insert(.write) }
  }
}
