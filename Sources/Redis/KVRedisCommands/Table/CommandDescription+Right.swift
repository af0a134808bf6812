import KVAccess

extension CommandDescription {
  /// The right that a client needs for a command: `write`, unless the command is known only to
  /// read. What Redis flags as administrative, and what deletes everything, needs `administer`.
  /// Nodes and proxies use this rule, also for commands that only another server has.
  package static func right(toUse name: String, _ flags: Flags) -> Right {
    if flags.contains(.admin) || name == "flushall" || name == "flushdb" { return .administer }
    if flags.contains(.write) { return .write }
    let container = name.prefix { $0 != "|" }
    let onlyReads =
      flags.contains(.readOnly) || readers.contains(name[...]) || readers.contains(container)
    return onlyReads ? .read : .write
  }

  /// Commands without a flag that says so, but that only read, or concern the connection. The name
  /// of a container stands for its subcommands.
  private static let readers = Set(
    """
    acl asking auth client cluster command config discard echo exec function|dump function|help \
    function|list function|stats hello info lastsave latency memory|doctor memory|help \
    memory|malloc-stats memory|stats module multi object ping psubscribe pubsub punsubscribe quit \
    readonly readwrite reset role script|exists script|help select sentinel slowlog ssubscribe \
    subscribe sunsubscribe time unsubscribe unwatch wait waitaof watch xgroup xinfo
    """.split(separator: " "))

  /// Whether the audit log records who sent the command: it needs the right to administer, and does
  /// more than read.
  package var isAdministration: Bool { right == .administer && !Self.adminQuestions.contains(name) }

  /// Commands that Redis flags as administrative but that only read.
  package static let adminQuestions: Set = [
    "acl|getuser", "acl|list", "acl|log", "acl|users", "client|list", "config|get",
    "latency|histogram", "latency|history", "latency|latest", "module|list", "slowlog|get",
    "slowlog|len",
  ]
}
