import KVRedisCommands

/// Holds back the last commands of a file. Tools write an expiring key as SET, followed by EXPIREAT
/// a few commands later. If that time is over, the SET must not replace the current value.
struct HeldItems {
  /// Tools with several threads write at most this many other commands between the two.
  static let countMax = 32

  private var items: [ImportItem] = []
  /// Hashes of the keys whose commands can no longer be taken back.
  private var released: Set<UInt64> = []

  var isFull: Bool { items.count >= Self.countMax }

  mutating func add(_ item: ImportItem) { items.append(item) }

  mutating func popFirst() -> ImportItem? { items.isEmpty ? nil : items.removeFirst() }

  /// Notes that a command for this key goes to the store.
  mutating func release(_ key: [UInt8]) { released.insert(BuiltCollections.hash(key)) }

  /// Undoes the file's commands for a key that has expired. What was stored already is deleted,
  /// because it would stay without a deadline, and perhaps in part.
  mutating func expire(_ key: [UInt8], at place: Int) {
    takeBack(key)
    guard released.contains(BuiltCollections.hash(key)),
      let command = KeyedCommand([Array("DEL".utf8), key])
    else { return }
    add(ImportItem(place: place, command: command, storesKey: false))
  }

  /// Removes all commands for a key.
  mutating func takeBack(_ key: [UInt8]) {
    items.removeAll { $0.command.keys.first == key }
  }
}
