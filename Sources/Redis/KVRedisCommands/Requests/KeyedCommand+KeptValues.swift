import KVRESP

extension KeyedCommand {
  /// For a write that answers with values and leaves them stored: reads whose answers are at least
  /// as long. Unlike a pop it frees nothing, so a crowd can ask for the same values again and
  /// again. Empty for all other commands.
  package var readsOfKeptValues: [KeyedCommand] {
    guard isWrite, !repliesBriefly else { return [] }
    func read(_ name: String, _ more: String...) -> [KeyedCommand] {
      keys.compactMap { KeyedCommand([Array(name.utf8), $0] + more.map { Array($0.utf8) }) }
    }
    func has(_ word: StaticString) -> Int? {
      arguments.indices.dropFirst(2).first { arguments.isWord(word, at: $0) }
    }
    switch description.name {
    case "getex", "getset", "set": return read("GET")
    case "hgetex":
      guard let place = has("FIELDS") else { return [] }
      let words = [Array("HMGET".utf8), arguments[1]] + arguments.dropFirst(place + 2)
      return KeyedCommand(words).map { [$0] } ?? []
    case "lmove", "blmove":
      return Array(read("LINDEX", arguments.isWord("LEFT", at: 3) ? "0" : "-1").prefix(1))
    case "rpoplpush", "brpoplpush": return Array(read("LINDEX", "-1").prefix(1))
    case "xclaim", "xautoclaim": return has("JUSTID") == nil ? read("XRANGE", "-", "+") : []
    case "xreadgroup":
      // A group gets each new entry only once.
      let readsHistory = arguments.suffix(keys.count).contains { $0 != [UInt8(ascii: ">")] }
      return readsHistory ? read("XRANGE", "-", "+") : []
    default: return []
    }
  }
}
