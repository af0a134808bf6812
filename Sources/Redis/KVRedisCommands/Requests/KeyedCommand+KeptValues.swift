import KVRESP

extension KeyedCommand {
  /// For a write that answers with values and leaves them stored: a read whose answer is at least
  /// as long. Unlike a pop it frees nothing, so a crowd can ask for the same values again and
  /// again. `nil` for all other commands, and for those on streams, which have no such read.
  package var readOfKeptValue: KeyedCommand? {
    guard isWrite, !repliesBriefly else { return nil }
    switch description.name {
    case "getex", "getset", "set": return KeyedCommand("GET", arguments[1])
    case "hgetex":
      let place = arguments.indices.dropFirst(2).first { arguments.isWord("FIELDS", at: $0) }
      return place.flatMap {
        KeyedCommand([Array("HMGET".utf8), arguments[1]] + arguments.dropFirst($0 + 2))
      }
    case "lmove", "blmove":
      return KeyedCommand("LINDEX", arguments[1], arguments.isWord("LEFT", at: 3) ? "0" : "-1")
    case "rpoplpush", "brpoplpush": return KeyedCommand("LINDEX", arguments[1], "-1")
    default: return nil
    }
  }
}
