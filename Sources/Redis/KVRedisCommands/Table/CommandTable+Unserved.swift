extension CommandTable {
  /// The commands of Redis 7.4 that this server does not support: the error for them says so, and
  /// the proxy forwards them. A command that gets a row is deleted here.
  ///
  /// Each line has four facts about the commands that follow them: the number of arguments, flags,
  /// positions of keys, and the request and response policy. Flags: `w` writes, `r` only reads, `a`
  /// admin, `b` blocks, `k` allowed while a script keeps the server busy. `commands.txt` explains
  /// the positions.
  package static let unserved = """
    -2 - - -: acl|genpass
    2 - - -: cluster|links
    -4 a - -: cluster|addslotsrange cluster|delslotsrange cluster|meet cluster|setslot
    -3 a - -: cluster|addslots cluster|delslots module|load module|loadex psync
    -2 a - -: cluster|failover cluster|reset
    -1 a - -: bgsave failover
    1 a - -: bgrewriteaof pfselftest save
    2 a - -: cluster|bumpepoch cluster|flushslots cluster|saveconfig
    3 a - -: cluster|count-failure-reports cluster|forget cluster|replicas cluster|replicate \
      cluster|set-config-epoch cluster|slaves module|unload replicaof slaveof
    -1 ak - -: shutdown
    -1 r - -: lolwut
    -4 w 1 -: restore-asking
    3 aw 2 -: pfdebug
    -6 w 3,KEYS@-2..-1 -: migrate
    2 a - all_nodes:special: latency|doctor
    3 a - all_nodes:special: latency|graph
    2 - - all_shards:special: memory|malloc-stats memory|stats
    """.split(separator: "\n").map { line in
      let words = line.split(separator: " ")
      return (facts: Array(words.prefix(4)), names: Array(words.dropFirst(4)))
    }

  /// Follows Redis' own error text, by which clients recognize that a command does not exist.
  package static let unservedNote =
    "(shardkv does not support this Redis command: see docs/reference/redis.md)"
}
