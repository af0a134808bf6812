import KVBasics
import KVKeyspace
import KVRESP
import KVRedisCommands

extension CommandCall {
  /// Random numbers that are the same on all replicas, for a command that writes.
  func generator(_ key: Int) -> SeededGenerator {
    if seed != 0 { return SeededGenerator(seed: seed) }
    return SeededGenerator(
      seed: (keyspace(key).changes &* 0x9E37_79B9) ^ (UInt64(place) << 32) ^ clock ^ salt)
  }

  /// HRANDFIELD, SRANDMEMBER and ZRANDMEMBER.
  /// - Parameter valueOption: the option for values or scores; `nil`: there is none.
  mutating func randomElements(
    _ kind: ValueKind, _ valueOption: String?
  ) throws(CommandError) -> RESPReply {
    guard count > 2 else {
      guard let collection = try collection(1, kind)?.unexpired, collection.count > 0 else {
        return .null
      }
      var random = generator(1)
      let element = collection.chosenElement(random.next(in: 0..<collection.count))
      return element.map { .bulk(Array($0.name)) } ?? .null
    }
    if valueOption == nil, count > 3 { throw .syntax }
    let wanted = try integer(2)
    guard wanted != .min else {
      throw CommandError(
        "ERR value is out of range, value must between -9223372036854775807 and "
          + "9223372036854775807")
    }
    var withValues = false
    if count > 3 {
      guard let valueOption, count == 4, option(3) == valueOption else { throw .syntax }
      withValues = true
      guard abs(wanted) <= Int64.max / 2 else { throw CommandError("ERR value is out of range") }
    }
    guard let collection = try collection(1, kind)?.unexpired, collection.count > 0, wanted != 0
    else {
      return .array([])
    }
    if wanted > 0, isTooMany(Int(min(wanted, Int64(collection.count)))) { return refuseReply() }
    var reply = BoundedReply(self)
    for place in places(wanted, of: collection.count, reply) {
      guard let element = collection.chosenElement(place), reply.add(element.name),
        !withValues || reply.add(element.value())
      else { break }
    }
    if reply.isExcessive { return refuseReply() }
    return withValues ? .pairs(reply.pairs) : .array(reply.parts)
  }

  /// The numbers of `wanted` different elements; if it is negative, of so many that may repeat.
  private func places(_ wanted: Int64, of count: Int, _ reply: BoundedReply) -> [Int] {
    var random = generator(1)
    if wanted < 0 {
      // One more than the reply can have, which is then refused.
      let most = Int64(replyBytesMax / MachineLimits.replyUpkeepBytes + 1)
      return (0..<min(-wanted, most)).map { _ in random.next(in: 0..<count) }
    }
    guard wanted < count else { return Array(0..<count) }
    var places = random.different(Int(wanted), below: count)
    for place in places.indices.dropFirst() {
      places.swapAt(place, random.next(in: 0...place))
    }
    return places
  }
}

extension SeededGenerator {
  /// So many different numbers, in ascending order.
  mutating func different(_ wanted: Int, below count: Int) -> [Int] {
    var chosen: Set<Int> = []
    // Floyd's way takes as many steps as there are numbers.
    for last in count - wanted..<count {
      let number = next(in: 0...last)
      chosen.insert(chosen.contains(number) ? last : number)
    }
    return chosen.sorted()
  }
}

extension CollectionValue {
  /// The value is only copied when it is asked for.
  fileprivate func chosenElement(_ number: Int) -> (name: RunBytes, value: () -> RESPReply)? {
    guard kind == .sortedSet else {
      return element(number).map { name, value in (name, { .bulk(Array(value)) }) }
    }
    return member(number).map { member, score in (member, { .double(score) }) }
  }
}
