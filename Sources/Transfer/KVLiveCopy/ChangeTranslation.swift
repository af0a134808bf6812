import KVBasics
import KVJSON
import KVRDB
import KVRESP
import KVRedisCommands

/// What a command in a master's stream of changes means for the cluster.
package enum ChangeTranslation: Equatable, Sendable {
  case nothing
  case select(Int)
  /// MULTI or EXEC.
  case transaction(isOpen: Bool)
  /// A command on keys, with their stored names.
  case write([[UInt8]])
  case sweep(Sweep)

  /// A change that cannot be part of a transaction. Repeating it does no harm.
  package enum Sweep: Equatable, Sendable {
    /// Deletes the keys of a database, or of all.
    case flush(database: Int?)
    case functions([ScriptCommand])
  }

  /// Throws the reason why the command cannot be copied.
  /// - Parameters:
  ///   - words: at least one.
  ///   - isOnlyMaster: whether the master has all keys of the source.
  init(_ words: [[UInt8]], database: Int, isOnlyMaster: Bool) throws(Failure) {
    let name: String = option(words[0])
    switch name {
    // PFCOUNT only stores its estimate. Subscribers stay at the source until the cut-over.
    case "ping", "replconf", "publish", "spublish", "pfcount", "script": self = .nothing
    case "multi", "exec": self = .transaction(isOpen: name == "multi")
    case "select":
      guard words.count == 2, let number = strictInteger(words[1]), number >= 0 else {
        throw Self.refusal(words, "this is no database")
      }
      self = .select(Int(number))
    case "flushall", "flushdb":
      guard isOnlyMaster else {
        throw Self.refusal([words[0]], "it concerns only one node of the cluster")
      }
      if name == "flushdb", database >= DatabaseNames.count {
        self = .nothing
      } else {
        self = .sweep(.flush(database: name == "flushdb" ? database : nil))
      }
    case "function": self = .sweep(.functions(try Self.functions(words)))
    case "restore-asking", "trimslots", "cluster":
      throw Failure(.no, "a slot of the source has begun to move")
    case "swapdb": throw Self.refusal([words[0]], "databases cannot be exchanged during a copy")
    case "geosearchstore" where Self.choosesAny(words), "georadius" where Self.choosesAny(words),
      "georadiusbymember" where Self.choosesAny(words):
      throw Self.refusal(words, "with ANY, each server may choose other members")
    default: self = .write(try Self.stored(Self.simplified(words, name), in: database))
    }
  }

  /// Why a command stops the copy, with the name of its key.
  package static func refusal(_ words: [[UInt8]], _ reason: String) -> Failure {
    let name: String =
      words.first.map { String(decoding: $0.prefix(40), as: UTF8.self).uppercased() } ?? "a command"
    let key: [UInt8]? = KeyedCommand(words)?.keys.first ?? words.dropFirst().first
    guard let (database, shortName) = key.map(DatabaseNames.split) else {
      return Failure(.no, "cannot copy \(name): \(reason)")
    }
    let place: String = database == 0 ? "" : " in database \(database)"
    return Failure(.no, "cannot copy \(name) of the key \(shown(shortName))\(place): \(reason)")
  }

  private static func choosesAny(_ words: [[UInt8]]) -> Bool {
    words.dropFirst(5).contains { option($0) == "any" }
  }

  /// The command without options of Redis 8 and Valkey 9 that make no difference in the stream: a
  /// condition has held, or the command would not be there.
  private static func simplified(_ words: [[UInt8]], _ name: String) -> [[UInt8]] {
    func without(_ options: [String], count: Int, in places: Range<Int>) -> [[UInt8]] {
      guard
        let place = places.clamped(to: words.indices).first(where: {
          options.contains(option(words[$0]))
        })
      else { return words }
      return Array(words[..<place] + words.dropFirst(place + count))
    }
    switch name {
    case "set": return without(["ifeq", "ifne", "ifdeq", "ifdne"], count: 2, in: 3..<Int.max)
    case "xadd", "xtrim": return exactlyTrimming(words)
    case "hsetex":
      let end: Int = words.indices.dropFirst(2).first { option(words[$0]) == "fields" } ?? 0
      return without(["nx", "xx"], count: 1, in: min(2, end)..<end)
    default: return words
    }
  }

  /// XADD or XTRIM without KEEPREF, which is the default, and without LIMIT. A master replaces `~`
  /// with the exact result, so its replicas ignore the limit.
  private static func exactlyTrimming(_ words: [[UInt8]]) -> [[UInt8]] {
    var (kept, rest) = (Array(words.prefix(2)), words.dropFirst(2))
    while let name = rest.first.map(option) {
      let hasSign = ["=", "~"].contains(rest.dropFirst().first.map(option))
      let count: Int
      switch name {
      case "keepref", "nomkstream": count = 1
      case "limit": count = 2
      case "maxlen", "minid": count = hasSign ? 3 : 2
      default: return kept + rest
      }
      if name != "keepref", name != "limit" { kept += rest.prefix(count) }
      rest = rest.dropFirst(count)
    }
    return kept
  }

  private static func stored(_ words: [[UInt8]], in database: Int) throws(Failure) -> [[UInt8]] {
    guard database < DatabaseNames.count else {
      throw refusal(
        words, "it is in database \(database), and there are only \(DatabaseNames.count)")
    }
    let request: RESPRequest = RESPRequest(words)
    guard let command = try? CommandTable.standard.command(for: request),
      command.flags.contains(.write), command.isOnKeys,
      let stored = try? Array(command.stored(request, in: database).arguments),
      KeyedCommand(stored)?.keys.isEmpty == false
    else {
      let key: [[UInt8]] = words.dropFirst().prefix(1).map { DatabaseNames.prefix(database) + $0 }
      throw refusal([words[0]] + key, "shardkv does not have this command")
    }
    if database == 0, let key = KeyedCommand(words)?.keys.first(where: DatabaseNames.isReserved) {
      throw Failure(
        .no,
        "cannot copy the key \(shown(key)): shardkv uses this name for a key of another "
          + "database"
      )
    }
    return stored
  }

  private static func functions(_ words: [[UInt8]]) throws(Failure) -> [ScriptCommand] {
    switch (words.dropFirst().first.map(option), words.count > 2) {
    case ("load", true): return [.loadLibrary(words[words.count - 1], isReplacing: true)]
    case ("delete", true): return [.deleteLibrary(words[2])]
    case ("flush", _): return [.deleteLibrary(nil)]
    case ("restore", true):
      guard let libraries = RDBPayload.libraries(words[2]) else {
        throw refusal([words[0]], "its payload cannot be read")
      }
      let flushes: Bool = words.last.map(option) == "flush"
      // Functions may move between the libraries, so these cannot be replaced one by one.
      if words.last.map(option) == "replace" {
        return [.restoreLibraries(RDBPayload.bytes(libraries: libraries), .replace)]
      }
      return (flushes ? [.deleteLibrary(nil)] : [])
        + libraries.map { .loadLibrary($0, isReplacing: true) }
    default: throw refusal([words[0]], "shardkv does not have this subcommand")
    }
  }
}
