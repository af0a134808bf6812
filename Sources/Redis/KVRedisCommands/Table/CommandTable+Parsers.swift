import KVRESP

/// How the arguments of commands are read that do not work on the keys that they name.
extension CommandTable {
  /// `nil`: the command works on keys, or only has subcommands.
  static func parser(of name: String) -> CommandDescription.Parser? {
    guard name.hasSuffix("|help") else {
      return connectionParser(name) ?? messageParser(name) ?? keyspaceParser(name)
        ?? sentinelParser(name) ?? serverParser(name)
    }
    let container = String(name.prefix { $0 != "|" })
    return { _ in .server(.help(container)) }
  }

  private static func connectionParser(_ name: String) -> CommandDescription.Parser? {
    switch name {
    case "multi": return { _ in .transaction(.begin) }
    case "exec": return { _ in .transaction(.commit) }
    case "discard": return { _ in .transaction(.discard) }
    case "watch": return { .transaction(.watch(Array($0.dropFirst()))) }
    case "unwatch": return { _ in .transaction(.unwatch) }
    case "ping": return { request throws(CommandError) in .connection(try .ping(request)) }
    case "echo": return { .connection(.echo($0[1])) }
    case "select":
      return { request throws(CommandError) in .connection(.select(try shortInteger(request[1]))) }
    case "quit": return { _ in .connection(.quit) }
    case "reset": return { _ in .connection(.reset) }
    case "hello":
      return { request throws(CommandError) in
        .connection(.hello(try ConnectionCommand.Hello(request)))
      }
    case "auth": return { request throws(CommandError) in .connection(try .authenticate(request)) }
    case "client|caching":
      return { request throws(CommandError) in .client(.tracking(try .caching(request))) }
    case "client|getredir": return { _ in .client(.tracking(.redirection)) }
    case "client|tracking":
      return { request throws(CommandError) in .client(.tracking(try .track(request))) }
    case "client|trackinginfo": return { _ in .client(.tracking(.information)) }
    case "client|unblock": return { request throws(CommandError) in .client(try .unblock(request)) }
    case "client|getname": return { _ in .client(.name) }
    case "client|id": return { _ in .client(.id) }
    case "client|info": return { _ in .client(.info) }
    case "client|kill":
      return { request throws(CommandError) in .client(.kill(try ClientFilter(request))) }
    case "client|list":
      return { request throws(CommandError) in .client(.list(try ClientCommand.Selection(request)))
      }
    case "client|no-evict":
      return { request throws(CommandError) in
        .client(.evicts(!(try ClientCommand.isOn(request[2]))))
      }
    case "client|no-touch":
      return { request throws(CommandError) in
        .client(.touches(!(try ClientCommand.isOn(request[2]))))
      }
    case "client|pause": return { request throws(CommandError) in .client(try .pause(request)) }
    case "client|reply": return { request throws(CommandError) in .client(try .replies(request)) }
    case "client|setinfo":
      return { request throws(CommandError) in .client(try .setLibrary(request)) }
    case "client|setname": return { request throws(CommandError) in .client(try .setName(request)) }
    case "client|unpause": return { _ in .client(.unpause) }
    default: return nil
    }
  }

  private static func messageParser(_ name: String) -> CommandDescription.Parser? {
    switch name {
    case "acl|cat": return { request throws(CommandError) in .access(try .categories(request)) }
    case "acl|deluser", "acl|load", "acl|save", "acl|setuser":
      return { _ throws(CommandError) in throw AccessCommand.unchangeable }
    case "acl|dryrun": return { .access(.tryOut(user: $0[2], request: RESPRequest($0.rest(3)))) }
    case "acl|getuser": return { .access(.user($0[2])) }
    case "acl|list": return { _ in .access(.rules) }
    case "acl|log":
      return { request throws(CommandError) in .server(try AccessCommand.log(request)) }
    case "acl|users": return { _ in .access(.users) }
    case "acl|whoami": return { _ in .access(.whoAmI) }
    case "subscribe": return { .messages(.subscribe(.channel, $0.rest(1))) }
    case "unsubscribe": return { .messages(.unsubscribe(.channel, $0.rest(1))) }
    case "psubscribe": return { .messages(.subscribe(.pattern, $0.rest(1))) }
    case "punsubscribe": return { .messages(.unsubscribe(.pattern, $0.rest(1))) }
    case "ssubscribe": return { .messages(.subscribe(.shardChannel, $0.rest(1))) }
    case "sunsubscribe": return { .messages(.unsubscribe(.shardChannel, $0.rest(1))) }
    case "publish":
      return { request throws(CommandError) in .messages(try .publish(request, .channel)) }
    case "spublish":
      return { request throws(CommandError) in .messages(try .publish(request, .shardChannel)) }
    case "pubsub|channels":
      return { request throws(CommandError) in .messages(try .names(request, .channel)) }
    case "pubsub|numpat": return { _ in .messages(.patternCount) }
    case "pubsub|numsub": return { .messages(.counts(.channel, $0.rest(2))) }
    case "pubsub|shardchannels":
      return { request throws(CommandError) in .messages(try .names(request, .shardChannel)) }
    case "pubsub|shardnumsub": return { .messages(.counts(.shardChannel, $0.rest(2))) }
    default: return nil
    }
  }

  private static func keyspaceParser(_ name: String) -> CommandDescription.Parser? {
    switch name {
    case "readonly": return { _ in .connection(.readOnly) }
    case "readwrite": return { _ in .connection(.readWrite) }
    case "asking": return { _ in .connection(.asking) }
    case "cluster|countkeysinslot":
      return { request throws(CommandError) in .keyspace(try .countInSlot(request)) }
    case "cluster|getkeysinslot":
      return { request throws(CommandError) in .keyspace(try .inSlot(request)) }
    case "cluster|info": return { _ in .server(.cluster(.info)) }
    case "cluster|keyslot": return { .server(.cluster(.slot(ofKey: $0[2]))) }
    case "cluster|myid": return { _ in .server(.cluster(.id)) }
    case "cluster|myshardid": return { _ in .server(.groupID) }
    case "cluster|nodes": return { _ in .server(.cluster(.nodes)) }
    case "cluster|shards": return { _ in .server(.cluster(.shards)) }
    case "cluster|slot-stats":
      return { request throws(CommandError) in
        .keyspace(.statistics(try SlotStatisticsQuery(request)))
      }
    case "cluster|slots": return { _ in .server(.cluster(.slots)) }
    case "keys": return { .keyspace(.matching($0[1])) }
    case "scan":
      return { request throws(CommandError) in .keyspace(.scan(try ScanOptions(request))) }
    case "dbsize": return { _ in .keyspace(.count) }
    case "randomkey": return { _ in .keyspace(.anyKey) }
    case "swapdb": return { request throws(CommandError) in .keyspace(try .swap(request)) }
    case "flushall":
      return { request throws(CommandError) in .keyspace(try .flush(request, isAll: true)) }
    case "flushdb":
      return { request throws(CommandError) in .keyspace(try .flush(request, isAll: false)) }
    case "script|debug":
      return { _ throws(CommandError) in
        throw CommandError("ERR this server has no debugger for scripts")
      }
    case "script|exists": return { .scripts(.exists($0.rest(2))) }
    case "script|flush": return { request throws(CommandError) in .scripts(try .flush(request)) }
    case "script|kill": return { _ in .scripts(.kill) }
    case "script|load": return { .scripts(.load($0[2])) }
    default: return nil
    }
  }

  private static func sentinelParser(_ name: String) -> CommandDescription.Parser? {
    switch name {
    case "sentinel|ckquorum": return { .server(.sentinel(.quorum(of: $0[2]))) }
    case "sentinel|get-master-addr-by-name": return { .server(.sentinel(.address(of: $0[2]))) }
    case "sentinel|master": return { .server(.sentinel(.master($0[2]))) }
    case "sentinel|masters": return { _ in .server(.sentinel(.masters)) }
    case "sentinel|myid": return { _ in .server(.sentinel(.ownID)) }
    case "sentinel|replicas", "sentinel|slaves":
      return { .server(.sentinel(.replicas(of: $0[2]))) }
    case "sentinel|sentinels": return { .server(.sentinel(.sentinels(of: $0[2]))) }
    default: return nil
    }
  }

  private static func serverParser(_ name: String) -> CommandDescription.Parser? {
    switch name {
    case "time": return { _ in .server(.time) }
    case "command": return { _ in .server(.command(.all)) }
    case "info": return { .server(.info($0.rest(1))) }
    case "role": return { _ in .server(.role) }
    case "wait": return { request throws(CommandError) in .server(.wait(try ReplicaWait(request))) }
    case "waitaof":
      return { request throws(CommandError) in .server(.wait(try ReplicaWait(forDisks: request))) }
    case "lastsave": return { _ in .server(.lastSave) }
    case "memory|doctor": return { _ in .server(.memoryReport) }
    case "module|list": return { _ in .server(.fixed(.array([]))) }
    case "monitor": return { _ in .connection(.monitor) }
    case "replconf": return { .connection(.setTransferOptions($0.rest(1))) }
    case "sync": return { _ in .connection(.transfer) }
    case "debug":
      return { request throws(CommandError) in .server(.debug(try DebugCommand(request))) }
    case "command|count": return { _ in .server(.command(.count)) }
    case "command|docs": return { .server(.command(.docs($0.rest(2)))) }
    case "command|getkeys":
      return { .server(.command(.keys(of: RESPRequest($0.rest(2)), withFlags: false))) }
    case "command|getkeysandflags":
      return { .server(.command(.keys(of: RESPRequest($0.rest(2)), withFlags: true))) }
    case "command|info": return { .server(.command(.info($0.rest(2)))) }
    case "command|list":
      return { request throws(CommandError) in
        .server(.command(.list(try CommandQuery.Filter(request.rest(2)))))
      }
    case "config|get": return { .server(.parameters($0.rest(2))) }
    case "config|resetstat": return { _ in .server(.resetStatistics) }
    case "config|rewrite":
      return { _ throws(CommandError) in
        throw CommandError("ERR The server is running without a config file")
      }
    case "config|set":
      return { request throws(CommandError) in try ServerCommand.setParameters(request) }
    case "memory|purge": return { _ in .server(.fixed(.ok)) }
    case "slowlog|get":
      return { request throws(CommandError) in .server(try .slowRequests(request)) }
    case "slowlog|len": return { _ in .server(.slowRequestCount) }
    case "slowlog|reset": return { _ in .server(.forgetSlowRequests) }
    case "latency|histogram": return { _ in .server(.fixed(.map([]))) }
    case "latency|history", "latency|latest": return { _ in .server(.fixed(.array([]))) }
    case "latency|reset": return { _ in .server(.fixed(.integer(0))) }
    case "function|delete": return { .scripts(.deleteLibrary($0[2])) }
    case "function|dump": return { _ in .scripts(.dumpLibraries) }
    case "function|flush":
      return { request throws(CommandError) in .scripts(try .deleteLibraries(request)) }
    case "function|kill": return { _ in .scripts(.kill) }
    case "function|list":
      return { request throws(CommandError) in .scripts(try .libraries(request)) }
    case "function|load":
      return { request throws(CommandError) in .scripts(try .loadLibrary(request)) }
    case "function|restore":
      return { request throws(CommandError) in .scripts(try .restoreLibraries(request)) }
    case "function|stats": return { _ in .keyspace(.functionCounts) }
    default: return nil
    }
  }
}
