import KVRedisCommands

/// Notes for keyspace notifications, with Redis' names and in its order.
extension CommandCall {
  mutating func note(_ kind: KeyEvent.Kind, _ name: String, _ key: Int) {
    guard events != nil else { return }
    let event = KeyEvent(kind, name, Array(self[key]))
    events?.append(event)
  }

  /// Whether this is MOVE.
  private var isMove: Bool {
    description.name == "copy" && self[count - 1].elementsEqual(CommandDescription.moveOption)
  }

  /// Call this before a key is written.
  mutating func noteWrite(_ key: Int, hasDeadline: Bool = false) {
    guard events != nil else { return }
    // These remove the earlier value first in Redis.
    let replaces = description.name == "rename" || description.name == "copy"
    if replaces || !exists(key) { note(.new, "new", key) }
    switch description.name {
    case "append": note(.string, "append", key)
    case "incr", "decr", "incrby", "decrby": note(.string, "incrby", key)
    case "incrbyfloat": note(.string, "incrbyfloat", key)
    case "setrange": note(.string, "setrange", key)
    case "pfadd", "pfmerge": note(.string, "pfadd", key)
    case "restore": note(.general, "restore", key)
    case "setbit", "bitfield": note(.string, "setbit", key)
    case "rename", "renamenx": note(.general, "rename_to", key)
    case "copy": note(.general, isMove ? "move_to" : "copy_to", key)
    default: note(.string, "set", key)
    }
    if hasDeadline { note(.general, "expire", key) }
  }

  mutating func noteRemoval(_ key: Int) {
    guard events != nil else { return }
    guard description.name.hasPrefix("rename") || isMove else {
      return note(.general, "del", key)
    }
    note(.general, isMove ? "move_from" : "rename_from", key)
    // Here the new key comes first.
    if let count = events?.count, count > 1 { events?.swapAt(count - 1, count - 2) }
  }
}
