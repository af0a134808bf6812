import KVBasics
import KVRESP
import KVRedisCommands
import KVShardMap

/// The payload of an entry that a leader proposes in parts. Long arguments stay where they have
/// arrived, because copying them at once would keep all other clients waiting.
package struct LongEntry: Sendable {
  /// Commands with fewer bytes of arguments are encoded as usual.
  package static let bytesMin = 1 << 20
  private static let sharedBytesMin = 16 << 10

  package let bytes: ByteChain
  /// Whether it only sets one string, which then needs no memory besides the joined parts.
  package private(set) var isKeptAsValue = false

  package init(_ payload: [UInt8]) { bytes = ByteChain([payload[...]]) }

  /// The same bytes as ``ShardCommand/encode(_:rules:)`` writes from feature level 4 on.
  /// - Parameter conditions: those of EXEC; `nil`: the commands are no transaction.
  package init(_ commands: KeyedCommands, conditions: [KeyCondition]?, rules: FeatureLevel) {
    var writer = ByteWriter()
    writer.leveledVersion(rules)
    writer.u8((conditions == nil ? ShardCommand.Tag.commands : .multiExec).rawValue)
    writer.dialect(true, isTouching: commands.isTouching || !rules.allowsUntouchedKeys)
    if let conditions { writer.conditions(conditions) }
    writer.varint(commands.count)
    var segments: [ArraySlice<UInt8>] = []
    var longest = 0
    let memory = commands.arguments.bytes
    commands.arguments.withMemory { bytes, places in
      for facts in commands.facts {
        writer.varint(facts.positions.count)
        for place in places[facts.positions] {
          guard place.count >= Self.sharedBytesMin else {
            writer.blob(UnsafeRawBufferPointer(rebasing: bytes[place.range]))
            continue
          }
          writer.varint(place.count)
          segments += [writer.bytes[...], memory[place.range]]
          (writer, longest) = (ByteWriter(), max(longest, place.count))
        }
      }
    }
    bytes = ByteChain(segments + [writer.bytes[...]])
    isKeptAsValue =
      rules.announcesParts && longest >= bytes.count - bytes.count / 32
      && commands.allSatisfy { command in
        command.arguments.argumentBytes < longest
          || ["set", "setex", "psetex", "setnx"].contains(command.description.name)
      }
  }
}
