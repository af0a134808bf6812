import KVBasics
import KVDataCommands
import KVRDB
import KVRESP
import KVRedisCommands

/// What two servers must have in common for a key. It leaves out what differs between a master and
/// its own replicas: encodings, orders of hashes and sets, times and counters of deliveries, and
/// consumers without pending entries.
package enum KeyDigest: Equatable, Sendable {
  case missing
  /// `deadline`: milliseconds since 1970; -1: none.
  case value(type: String, content: UInt64, deadline: Int64)
  /// Why the server has not given all of the value.
  case unreadable(String)
  /// Only Redis can have the value.
  case foreign

  /// `nil`: there is no payload that can be read, so a ``PagedDigest`` is needed.
  /// - Parameters:
  ///   - dump: the reply to DUMP.
  ///   - deadline: that to PEXPIRETIME.
  ///   - now: fields that have expired at this time are left out; milliseconds since 1970.
  package init?(dump: RESPReply, deadline: RESPReply, now: UInt64) {
    guard case .bulk(let payload) = dump else {
      if dump.isError { return nil }
      self = .missing
      return
    }
    guard RDBPayload.isWhole(payload, acceptsValkey: true),
      let value = try? RDBPayload.value(payload).alive(at: now)
    else { return nil }
    guard case .integer(let time) = deadline, time != -2, !value.isEmpty else {
      self = .missing
      return
    }
    let (type, content): (String, UInt64) = Self.summary(value)
    self = .value(type: type, content: content, deadline: time)
  }

  /// How the cluster's key differs from this one of the source; `nil`: it does not.
  package func difference(to copy: KeyDigest) -> String? {
    switch (self, copy) {
    case (.foreign, _): "the source has a value that shardkv cannot store"
    case (.unreadable(let reason), _): "it cannot be read at the source: \(reason)"
    case (_, .unreadable(let reason)): "it cannot be read in the cluster: \(reason)"
    case _ where self == copy: nil
    case (.missing, _): "only the cluster has it"
    case (_, .missing): "only the source has it"
    case (.value(let type, _, _), .value(let other, _, _)) where type != other:
      "it is a \(type) at the source, and a \(other) in the cluster"
    case (.value(_, let content, let time), .value(_, let same, let other)) where content == same:
      "its deadline is \(Self.text(time)) at the source, and \(Self.text(other)) in the cluster"
    default: "its content differs"
    }
  }

  private static func text(_ deadline: Int64) -> String { deadline < 0 ? "none" : "\(deadline)" }

  /// The content of a collection is the sum of that of its parts.
  static func summary(_ value: RDBValue) -> (type: String, content: UInt64) {
    switch value {
    case .string(let text): ("string", estimate(of: text).map { hash([], [$0]) } ?? hash([text]))
    case .list(let elements): ("list", summary(list: elements, from: 0))
    case .set(let members): ("set", members.reduce(0) { $0 &+ hash([$1]) })
    case .hash(let fields): ("hash", fields.reduce(0) { $0 &+ summary($1) })
    case .sortedSet(let members):
      ("zset", members.reduce(0) { $0 &+ hash([$1.name], [($1.score + 0).bitPattern]) })
    case .stream(let stream): ("stream", summary(stream))
    }
  }

  /// The cluster's payloads have no later deadlines than Redis can read.
  private static func summary(_ field: RDBValue.Field) -> UInt64 {
    hash([field.name, field.value], [min(field.deadline, RDBOutput.deadlineMax)])
  }

  static func summary(list elements: [[UInt8]], from start: Int) -> UInt64 {
    zip(elements, start...).reduce(0) { $0 &+ hash([$1.0], [UInt64($1.1)]) }
  }

  private static func summary(_ stream: RDBStream) -> UInt64 {
    var sum = summary(last: stream.last, added: stream.added)
    for entry in stream.entries { sum &+= summary(entry) }
    for group in stream.groups {
      sum &+= summary(group: group.name, last: group.last)
      for one in group.pending {
        sum &+= summary(group: group.name, pending: one.id, consumer: one.consumer)
      }
    }
    return sum
  }

  static func summary(last: RDBStream.ID, added: UInt64) -> UInt64 {
    hash([], [last.time, last.number, added])
  }

  static func summary(_ entry: RDBStream.Entry) -> UInt64 {
    hash(entry.fields, [entry.id.time, entry.id.number])
  }

  static func summary(group: [UInt8], last: RDBStream.ID) -> UInt64 {
    hash([group], [0, last.time, last.number])
  }

  static func summary(group: [UInt8], pending id: RDBStream.ID, consumer: [UInt8]) -> UInt64 {
    hash([group, consumer], [1, id.time, id.number])
  }

  /// The count of a HyperLogLog, whose bytes depend on the server; `nil`: it is another string.
  private static func estimate(of text: [UInt8]) -> UInt64? {
    guard text.starts(with: "HYLL".utf8), let store = KeyedCommand([Array("SET".utf8), [], text]),
      let count = KeyedCommand([Array("PFCOUNT".utf8), []])
    else { return nil }
    var scratch: ScratchStore = ScratchStore()
    _ = scratch.run(store, now: 0)
    guard case .integer(let number) = scratch.run(count, now: 0) else { return nil }
    return UInt64(bitPattern: number)
  }

  private static func hash(_ texts: [[UInt8]], _ numbers: [UInt64] = []) -> UInt64 {
    var hash: StableHash = StableHash()
    for text in texts {
      hash.add(UInt64(text.count))
      hash.add(text)
    }
    for number in numbers { hash.add(number) }
    // Sums of such hashes must not cancel out.
    var mixer: SeededGenerator = SeededGenerator(seed: hash.value)
    return mixer.next()
  }
}
