import KVRESP
import KVShardMap

/// What a store must know of a command on keys besides its arguments. These are plain numbers,
/// because each command of an entry has them.
package struct CommandFacts: Sendable {
  // The rows of the table are never freed, so they need no counted references.
  package unowned(unsafe) let description: CommandDescription
  /// The position of the command's row in ``CommandTable/all``.
  package let number: Int32
  package let flags: CommandDescription.Flags
  private var start: UInt32
  private var end: UInt32
  /// The positions of the keys among the arguments.
  package let keyPlaces: KeyPlaces
  package let slots: KeySlots

  /// `nil` if the command lacks its keys, or concerns the connection, like WATCH.
  /// - Parameter positions: see ``RESPRequest/positions``.
  @inline(__always)
  init?(
    _ description: CommandDescription, _ keyPlaces: KeyPlaces, _ slots: KeySlots,
    at positions: Range<Int>
  ) {
    guard description.isOnKeys, !keyPlaces.isEmpty || description.hasMovableKeys else { return nil }
    self.description = description
    number = Int32(truncatingIfNeeded: description.number)
    flags = description.flags
    self.keyPlaces = keyPlaces
    self.slots = slots
    start = UInt32(truncatingIfNeeded: positions.lowerBound)
    end = UInt32(truncatingIfNeeded: positions.upperBound)
  }

  /// The command at these positions, if it is a simple one with keys.
  @inline(__always)
  init?(
    _ brief: CommandBrief, _ bytes: UnsafeRawBufferPointer,
    _ places: UnsafeBufferPointer<RESPRequest.Place>, at positions: Range<Int>
  ) {
    guard brief.isSimple, brief.accepts(argumentCount: positions.count) else { return nil }
    keyPlaces = brief.keyPlaces(argumentCount: positions.count)
    guard !keyPlaces.isEmpty else { return nil }
    slots = KeySlots(bytes, places, from: positions.lowerBound, keyPlaces)
    description = brief.description
    number = brief.number
    flags = brief.flags
    start = UInt32(truncatingIfNeeded: positions.lowerBound)
    end = UInt32(truncatingIfNeeded: positions.upperBound)
  }

  /// Where the command's arguments are in the memory that they share.
  @inline(__always)
  package var positions: Range<Int> { Int(start)..<Int(end) }

  /// The same command whose arguments are elsewhere.
  @inline(__always)
  func moved(to positions: Range<Int>) -> CommandFacts {
    var facts = self
    facts.start = UInt32(truncatingIfNeeded: positions.lowerBound)
    facts.end = UInt32(truncatingIfNeeded: positions.upperBound)
    return facts
  }

  /// Whether the command must pass the leader's log. Scripts count, since what they do shows when
  /// they run.
  package var isWrite: Bool { flags.contains(.write) || runsScript }
  package var runsScript: Bool { description.runsScript }
  /// Whether the command waits if it finds nothing.
  package var isBlocking: Bool { flags.contains(.blocking) }
  /// Whether the command may make the data grow, so that it is refused when there is too little
  /// space.
  package var growsData: Bool { flags.contains(.denyOOM) }
  /// Whether the command counts as a use of its keys. A script uses those that its commands use.
  package var usesValues: Bool { !flags.contains(.noTouch) && !runsScript }
}
