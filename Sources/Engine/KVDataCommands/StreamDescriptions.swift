import KVKeyspace
import KVRESP

/// What XINFO and XPENDING say.
extension CollectionValue {
  func summary(ofPending group: Group) -> RESPReply {
    let pending = numbers(ofGroup: group, .pending)
    guard !pending.isEmpty else { return .array([.integer(0), .null, .null, .nullArray]) }
    let ends = [pending.prefix(1), pending.suffix(1)].map { end in
      firstDeliveries(1) { forEachDelivery(end, of: group, $0) }.first?.id.reply ?? .null
    }
    let names = consumers(of: group).map(\.name)
    let consumers = zip(names, pendingCounts(of: names, in: group)).filter { $1 > 0 }.map {
      RESPReply.array([.bulk($0), .bulk("\($1)")])
    }
    return .array([.integer(Int64(pending.count))] + ends + [.array(consumers)])
  }

  /// The first `most` deliveries that `visit` finds.
  private func firstDeliveries(_ most: Int, _ visit: ((Delivery) -> Bool) -> Void) -> [Delivery] {
    var found: [Delivery] = []
    visit { delivery in
      found.append(delivery)
      return found.count < most
    }
    return found
  }

  private static func map(_ pairs: [(String, RESPReply)]) -> RESPReply {
    .map(pairs.map { .init(.bulk($0.0), $0.1) })
  }

  func description(of group: Group) -> RESPReply {
    Self.map([
      ("name", .bulk(group.name)),
      ("consumers", .integer(Int64(numbers(ofGroup: group, .consumers).count))),
      ("pending", .integer(Int64(numbers(ofGroup: group, .pending).count))),
      ("last-delivered-id", group.last.reply),
      ("entries-read", group.read.map { .integer(Int64($0)) } ?? .null),
      ("lag", lag(of: group).map { .integer($0) } ?? .null),
    ])
  }

  /// - Parameter most: how many entries and deliveries to list, where 0 is all; `nil`: only the
  ///   first and the last entry.
  func description(entries most: Int?) -> RESPReply {
    var facts: [(String, RESPReply)] = [
      ("length", .integer(Int64(count))),
      // Redis' tree has a node for up to 100 entries.
      ("radix-tree-keys", .integer(Int64((count + 99) / 100))),
      ("radix-tree-nodes", .integer(Int64((count + 99) / 100 + 1))),
      ("last-generated-id", stream.last.reply), ("max-deleted-entry-id", stream.deleted.reply),
      ("entries-added", .integer(Int64(stream.added))),
      ("recorded-first-entry-id", (entryID(0) ?? .zero).reply),
    ]
    func entries(_ range: Range<Int>) -> [RESPReply] {
      var replies: [RESPReply] = []
      forEachEntry(range) { id, fields in
        replies.append(CommandFunction.entry(id, fields))
        return true
      }
      return replies
    }
    guard let most else {
      facts += [
        ("groups", .integer(Int64(size(.groups)))),
        ("first-entry", entries(0..<1).first ?? .null),
        ("last-entry", entries(max(0, count - 1)..<count).first ?? .null),
      ]
      return Self.map(facts)
    }
    facts += [
      ("entries", .array(entries(0..<(most == 0 ? count : min(most, count))))),
      ("groups", .array(groups.map { fullDescription(of: $0, most: most == 0 ? .max : most) })),
    ]
    return Self.map(facts)
  }

  private func fullDescription(of group: Group, most: Int) -> RESPReply {
    let first = firstDeliveries(most) { forEachDelivery(of: group, $0) }
    func times(_ delivery: Delivery) -> [RESPReply] {
      [.integer(Int64(delivery.time)), .integer(Int64(delivery.count))]
    }
    let all = consumers(of: group)
    let consumers = zip(all, pendingCounts(of: all.map(\.name), in: group)).map { consumer, count in
      let own = firstDeliveries(most) { forEachDelivery(to: consumer.name, of: group, $0) }
      return Self.map([
        ("name", .bulk(consumer.name)), ("seen-time", .integer(Int64(consumer.seen))),
        ("active-time", .integer(consumer.active == 0 ? -1 : Int64(consumer.active))),
        ("pel-count", .integer(Int64(count))),
        ("pending", .array(own.map { .array([$0.id.reply] + times($0)) })),
      ])
    }
    return Self.map([
      ("name", .bulk(group.name)), ("last-delivered-id", group.last.reply),
      ("entries-read", group.read.map { .integer(Int64($0)) } ?? .null),
      ("lag", lag(of: group).map { .integer($0) } ?? .null),
      ("pel-count", .integer(Int64(numbers(ofGroup: group, .pending).count))),
      (
        "pending",
        .array(first.map { .array([$0.id.reply, .bulk($0.consumer)] + times($0)) })
      ), ("consumers", .array(consumers)),
    ])
  }
}
