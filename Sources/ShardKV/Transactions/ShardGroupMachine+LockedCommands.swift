import KVBasics
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVShardMap

/// Commands on locked keys. Their results depend only on their keys, their lock, and the number of
/// writes before them, so they are the same in a trial and after the commit.
extension ShardGroupMachine {
  /// - Parameter take: gets each reply, and returns whether to go on.
  mutating func perform(
    _ commands: KeyedCommands, under lock: LockTable.Lock, writes count: inout WriteCounts,
    _ take: (KeyedCommand, RESPReply) -> Bool
  ) {
    let entryRules = rules
    rules = lock.rules
    defer { rules = entryRules }
    var place = 0
    while place < commands.count {
      let command = commands[place]
      let repeats = rules.joinsEqualPops ? commands.countOfEqualPops(from: place) : 1
      place += repeats
      guard hasData(for: command.keys) else { continue }
      if repeats > 1, let replies = pop(repeats, like: command, at: lock.time) {
        count.all += UInt64(repeats)
        guard replies.allSatisfy({ take(command, $0) }) else { return }
        continue
      }
      for _ in 0..<repeats {
        let seed = lock.owner.id.number &+ count.add(command, rules)
        guard take(command, perform(command, at: lock.time, seed: seed)) else { return }
      }
    }
  }

  private func hasData(for keys: CommandKeys) -> Bool {
    if !keys.isEmpty, let shard = layout.shard(of: keys) { return hasData(shard.index) }
    return keys.allSatisfy { hasData(layout.shard(of: $0).index) }
  }

  /// Serves the workers of a queue with one change of the list.
  /// - Returns: the reply to each; `nil`: nothing was changed, and each must pop alone.
  private mutating func pop(_ count: Int, like command: KeyedCommand, at time: UInt64)
    -> [RESPReply]?
  {
    let (key, firstEvent) = (command.arguments[1], events.count)
    let name = Array(command.description.name.utf8.dropFirst())
    guard let joined = KeyedCommand([name, key, Array(String(count).utf8)]),
      case .array(let elements) = perform(joined, at: time, seed: 0)
    else { return nil }
    if events.count > firstEvent {
      let others = repeatElement(events[firstEvent], count: elements.count - 1)
      events.insert(contentsOf: others, at: firstEvent)
    }
    let queue = RESPReply.bulk(DatabaseNames.split(key).name)
    let isConfused = bugs.contains(.joinedPopsShareElement)
    return elements.map { .array([queue, isConfused ? elements[0] : $0]) }
      + repeatElement(.nullArray, count: count - elements.count)
  }
}

extension KeyedCommands {
  /// How many commands in a row are the same valid BLPOP or BRPOP on one key; 1: it is none.
  fileprivate func countOfEqualPops(from first: Int) -> Int {
    guard facts[first].flags.contains(.blocking), facts[first].positions.count == 3 else {
      return 1
    }
    let pop = self[first]
    guard ["blpop", "brpop"].contains(pop.description.name), BlockingTimeout(of: pop) != nil else {
      return 1
    }
    return ((first + 1..<count).first { self[$0] != pop } ?? count) - first
  }
}

/// The writes of a transaction so far, from which its commands get their random numbers.
struct WriteCounts {
  fileprivate var all: UInt64 = 0
  /// Those that choose at random.
  private var pops: UInt64 = 0

  /// Counts a command, and returns the number of the earlier writes that matter to it.
  fileprivate mutating func add(_ command: KeyedCommand, _ rules: FeatureLevel) -> UInt64 {
    // Otherwise each write that a planner inserts would change all later pops.
    let isPop = rules.hasIndependentPops && command.description.name == "spop"
    defer {
      if command.isWrite { all += 1 }
      if isPop { pops += 1 }
    }
    return isPop ? pops : all
  }
}
