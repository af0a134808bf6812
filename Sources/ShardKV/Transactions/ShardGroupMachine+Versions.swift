import KVBasics
import KVRedisCommands
import KVShardCommands

extension ShardGroupMachine {
  /// A number for each command that stays the same only while its keys do, at one leader. The list
  /// ends before the first command that this group does not serve.
  /// - Parameter leadership: a random number that is new for each leadership.
  package func witness(of commands: KeyedCommands, now: UInt64, leadership: UInt64) -> Witness {
    var witness = Witness(leadership: leadership, configuration: configuration.number, marks: [])
    witness.marks.reserveCapacity(commands.count)
    commands.arguments.withMemory { bytes, places in
      for facts in commands.facts {
        var mark = Self.mix(leadership, configuration.number.rawValue)
        for place in facts.keyPlaces {
          let range = places[facts.positions.lowerBound + place].range
          guard let version = version(of: .init(rebasing: bytes[range]), now: now) else { return }
          mark = Self.mix(mark, version)
        }
        witness.marks.append(mark)
      }
    }
    return witness
  }

  private func version(of key: UnsafeRawBufferPointer, now: UInt64) -> UInt64? {
    let shard = layout.shard(of: key)
    guard canServe(shard) else { return nil }
    guard let marks = shards[shard.index].keys.read(key, now: now, { $0.marks }) else {
      // A missing key may be created, and expire or be removed again.
      let stored = shards[shard.index].keys.read(key, now: 0) { $0.marks.modified } ?? 0
      return max(stored, shards[shard.index].keys.newestRemoved) << 1 | 1
    }
    // Fields expire before their removal changes the revision.
    let expires =
      marks.kind == .hash && shards[shard.index].keys.fields.deadline(of: Array(key)) < now
    return expires ? Self.mix(Self.mix(0, now), marks.modified) : marks.modified << 1
  }

  private static func mix(_ hash: UInt64, _ number: UInt64) -> UInt64 {
    var generator = SeededGenerator(seed: hash ^ number)
    return generator.next()
  }
}
