import KVRedisCommands

/// The errors for clients whose commands the port cannot have carried out.
enum PortError {
  static var noLeader: CommandError { CommandError("CLUSTERDOWN The cluster is down") }
  /// Clients recognize the whole text, and some then ask another replica.
  static var loading: CommandError {
    CommandError("LOADING Redis is loading the dataset in memory")
  }
  static var readOnly: CommandError {
    CommandError("READONLY You can't write against a read only replica.")
  }
  static var notReady: CommandError {
    CommandError(
      "TRYAGAIN the keys are moving to another group, or a transaction has locked them; nothing "
        + "was changed")
  }
  static var noGroup: CommandError {
    CommandError(
      "CLUSTERDOWN Hash slot not served: this node knows of no group that has joined the cluster; "
        + "see 'shardkv-cli status'")
  }
  static var overloaded: CommandError {
    CommandError("TRYAGAIN this server has too many waiting requests; nothing was changed")
  }
  static var closed: CommandError {
    CommandError("ERR the client has closed its side of the connection, so nothing was taken")
  }
  static var tooLong: CommandError {
    CommandError(
      "ERR the keys and arguments are too long together: split the request. Nothing was changed")
  }
  /// OOM is Redis' error code for missing memory. Redis refuses the same commands in that case and
  /// accepts the others, and clients know that this error is temporary.
  static var noRoom: CommandError {
    CommandError(
      "OOM command not allowed: the servers with these keys have too little disk or memory. "
        + "Nothing was changed; delete keys or add space")
  }
  static var abandoned: CommandError {
    CommandError(
      "TRYAGAIN the client has closed its connection while it waited; nothing was changed")
  }
  static var stops: CommandError {
    CommandError("TRYAGAIN this node is stopping; nothing was changed")
  }
}
