import KVRedisCommands

/// The commands and categories that rules may name although this server lacks them, so that the ACL
/// file of a Redis or Valkey can be used as it is. Other names stay errors, because a misspelled
/// rule that forbids something would leave it allowed.
enum UnservedNames {
  /// Those of Redis 8.8 and Valkey 9.1 beyond Redis 7.4, and those of modules without a dot.
  private static let commands = Set(
    """
    arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget \
    armset arnext arop arring arscan arseek arset client|capa client|import-source clusterscan \
    cluster|cancelslotmigrations cluster|flushslot cluster|getslotmigrations cluster|migrateslots \
    cluster|migration cluster|syncslots commandlog commandlog|get commandlog|help commandlog|len \
    commandlog|reset hotkeys hotkeys|get hotkeys|help hotkeys|reset hotkeys|start hotkeys|stop \
    increx script|show trimslots vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember \
    vrange vrem vsetattr vsim xcfgset xidmprecord xnack
    """.split(separator: " "))

  /// That of Redis 8.8, and those of the modules that come with Redis 8 and Valkey 9.
  private static let categories = Set(
    "array bloom cms cuckoo json search tdigest timeseries topk".split(separator: " "))

  /// - Parameter name: in lower case, without `@`.
  static func hasCategory(_ name: Substring) -> Bool { categories.contains(name) }

  /// - Parameter name: in lower case, with `|` before a subcommand.
  static func hasCommand(_ name: Substring) -> Bool {
    commands.contains(name) || CommandTable.unserved.contains { $0.names.contains(name) }
      || isOfModule(name)
  }

  /// Modules call their commands `MODULE.NAME`. But `config.set` is a mistake for `config|set`.
  private static func isOfModule(_ name: Substring) -> Bool {
    let parts = name.split(separator: ".", omittingEmptySubsequences: false)
    return parts.count > 1 && !parts.contains("") && !parts[0].contains("|")
      && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "._-|".contains($0)) }
      && CommandTable.standard.command(named: Array(parts[0].utf8)) == nil
  }
}
