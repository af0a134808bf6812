import KVRESP
import KVRedisCommands
import KVRedisSessions

/// What a tracking client must still be told.
struct Invalidations: Sendable {
  /// The names of keys that have changed since the client has read them.
  var names: [[UInt8]] = []
  /// Whether it must be told to forget all keys.
  var forgetsAll = false
  /// What it has heard before the answer that it waits for, and must hear again after that.
  private var repeats: (names: Set<[UInt8]>, forgetsAll: Bool)?

  var hasNews: Bool { !names.isEmpty || forgetsAll }
  @inline(__always)
  var isEmpty: Bool { names.isEmpty && !forgetsAll && repeats == nil }

  /// - Parameters:
  ///   - keys: by their stored names.
  ///   - prefixes: those that the client has asked for; empty: all keys count.
  mutating func add(_ keys: [[UInt8]], prefixes: [[UInt8]]) {
    var known = Set(names)
    for key in keys {
      let name = DatabaseNames.split(key).name
      guard prefixes.isEmpty || prefixes.contains(where: { name.starts(with: $0) }) else {
        continue
      }
      if known.insert(name).inserted { names.append(name) }
    }
  }

  /// Remembers the news, which the client is about to get before an answer.
  mutating func keepForRepeat() {
    var (kept, keepsAll) = repeats.take() ?? ([], false)
    kept.formUnion(names)
    keepsAll = keepsAll || forgetsAll
    repeats = (keepsAll ? [] : kept, keepsAll)
  }

  /// The answer has been sent, so what came before it is news again.
  mutating func addRepeats() {
    guard let kept = repeats.take() else { return }
    names = kept.names.subtracting(names).sorted { $0.lexicographicallyPrecedes($1) } + names
    forgetsAll = forgetsAll || kept.forgetsAll
  }

  /// Takes the news, as the keys of each message, where `nil` stands for all keys. As in Redis, a
  /// broadcast has all keys of a prefix, and other messages have one.
  /// - Parameter prefixes: those of a broadcast; `nil`: the client gets none.
  mutating func takeLists(broadcasting prefixes: [[UInt8]]?) -> [[[UInt8]]?] {
    defer { (names, forgetsAll) = ([], false) }
    if forgetsAll { return [nil] }
    guard let prefixes else { return names.map { [$0] } }
    return prefixes.map { prefix in names.filter { $0.starts(with: prefix) } }
      .filter { !$0.isEmpty }
  }

  /// Clients of the second version of the protocol only get messages of channels.
  static func message(_ names: [[UInt8]]?, for client: RedisClient) -> [UInt8] {
    let keys = names.map { RESPReply.array($0.map { .bulk($0) }) } ?? .nullArray
    var writer = ReplyWriter(version: client.session.version)
    if writer.version == .three {
      writer.write(.push([.bulk("invalidate"), keys]))
    } else if client.subscriptions != nil {
      writer.write(.array([.bulk("message"), .bulk("__redis__:invalidate"), keys]))
    }
    return writer.bytes
  }
}
