import Basics
import RDB
import RESP
import RedisCommands
import ShardKV

/// What two servers must have in common for a key. It leaves out what differs between a master and
/// its own replicas: encodings, orders of hashes and sets, times and counters of deliveries, and
/// consumers without pending entries.
package enum KeyDigest: Equatable, Sendable {
  case missing
  /// `deadline`: milliseconds since 1970; -1: none.
  case value(type: String, content: UInt64, deadline: Int64)
  /// The value is too large for one answer.
  case tooLarge
  /// Only Redis can have the value.
  case foreign

  /// - Parameters:
  ///   - dump: the reply to DUMP.
  ///   - deadline: that to PEXPIRETIME.
  ///   - now: fields that have expired at this time are left out; milliseconds since 1970.
  package init(dump: RESPReply, deadline: RESPReply, now: UInt64) {
    guard case .bulk(let payload) = dump else {
      self = dump.isError ? .tooLarge : .missing
      return
    }
    guard RDBPayload.isWhole(payload, acceptsValkey: true),
      let value = try? RDBPayload.value(payload).alive(at: now)
    else {
      self = .foreign
      return
    }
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

  private static func summary(_ value: RDBValue) -> (type: String, content: UInt64) {
    switch value {
    case .string(let text): ("string", estimate(of: text).map { hash([], [$0]) } ?? hash([text]))
    case .list(let elements): ("list", hash(elements))
    case .set(let members): ("set", members.reduce(0) { $0 &+ hash([$1]) })
    case .hash(let fields):
      ("hash", fields.reduce(0) { $0 &+ hash([$1.name, $1.value], [$1.deadline]) })
    case .sortedSet(let members):
      ("zset", members.reduce(0) { $0 &+ hash([$1.name], [($1.score + 0).bitPattern]) })
    case .stream(let stream): ("stream", summary(stream))
    }
  }

  private static func summary(_ stream: RDBStream) -> UInt64 {
    var sum: UInt64 = hash([], [stream.last.time, stream.last.number, stream.added])
    for entry in stream.entries { sum &+= hash(entry.fields, [entry.id.time, entry.id.number]) }
    for group in stream.groups {
      sum &+= hash([group.name], [0, group.last.time, group.last.number])
      for one in group.pending {
        sum &+= hash([group.name, one.consumer], [1, one.id.time, one.id.number])
      }
    }
    return sum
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
