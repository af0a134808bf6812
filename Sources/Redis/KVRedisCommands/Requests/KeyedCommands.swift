import KVBasics
import KVRESP
import KVShardMap

/// Commands on keys in order, whose arguments share their memory.
package struct KeyedCommands: Sendable {
  /// The arguments of all commands.
  package private(set) var arguments = RESPRequest([], [], 0..<0)
  package private(set) var facts: [CommandFacts] = []
  /// The flags that at least one of the commands has.
  private var flags: CommandDescription.Flags = []
  /// Whether one of the commands runs a script.
  package private(set) var runsScript = false
  /// Whether they count as uses of their keys, for eviction; `false` after CLIENT NO-TOUCH.
  package var isTouching = true
  /// Whether they take effect at one moment if several groups have their keys. Not part of an
  /// entry.
  package var isAtomic = false
  /// `nil`: they are those of one client. Not part of an entry.
  package var batching: Batching?
  /// For the writes of a transaction over several groups: the latest time that TIME has given to
  /// its scripts, in microseconds since 1970; 0: none. Only groups of feature level 8 get it.
  package var scriptTime: UInt64 = 0
  /// For a further attempt of a blocking command: the number under which its node has reported the
  /// waiting client; 0: none. Not part of an entry.
  package var waiter: UInt64 = 0

  /// What a node wants for the commands of several clients, which it has forwarded together. The
  /// numbers are sent to other nodes.
  package enum Batching: UInt8, Sendable {
    case replies = 1
    /// Of reads: also a number for each that changes whenever one of its keys does.
    case repliesAndVersions
    /// Only those numbers.
    case versions
  }

  package init() {}

  package init(_ commands: some Sequence<KeyedCommand>) {
    for command in commands { append(command) }
  }

  /// Reads commands from an entry of the log, whose group has this feature level.
  /// - Parameter ends: where the arguments of each command end; they follow each other.
  /// - Returns: `nil` if the arguments of one of them are no command on keys.
  package init?(_ arguments: RESPRequest, ends: UnsafeBufferPointer<Int>, _ level: FeatureLevel) {
    let table = CommandTable.standard
    facts.reserveCapacity(ends.count)
    let isWhole = arguments.withMemory { bytes, places in
      var start = 0
      for end in ends {
        guard
          let found = table.facts(bytes, places, start..<end, in: arguments)
        else { return false }
        facts.append(found)
        flags.formUnion(found.flags)
        if found.runsScript { runsScript = true }
        start = end
      }
      return true
    }
    self.arguments = arguments
    guard isWhole, level == .newest || allSatisfy({ $0.level <= level }) else { return nil }
  }

  @inline(__always)
  package mutating func append(_ command: KeyedCommand) {
    flags.formUnion(command.facts.flags)
    if command.facts.runsScript { runsScript = true }
    facts.append(command.facts.moved(to: arguments.include(command.arguments)))
  }

  /// Reserves memory for commands with so many bytes of arguments, after the first was added.
  package mutating func reserve(_ count: Int) { arguments.reserve(count) }

  /// Keeps the memory unless there were more than `count` commands.
  package mutating func removeAll(keepingUpTo count: Int = 0) {
    arguments = RESPRequest([], [], 0..<0)
    facts.removeAll(keepingUpTo: count)
    flags = []
    (runsScript, isAtomic) = (false, false)
  }

  /// Whether one of the commands must pass the leader's log.
  package var isWrite: Bool { flags.contains(.write) || runsScript }
  /// Whether one of the commands may wait.
  package var isBlocking: Bool { flags.contains(.blocking) }
  /// Whether one of the commands may make the data grow.
  package var growsData: Bool { flags.contains(.denyOOM) }
  /// Whether one of the commands may allocate much more than its arguments.
  package var createsData: Bool { flags.contains(.createsData) }
  /// Whether there is a script, and no command can write.
  package var areReadOnlyScripts: Bool {
    runsScript && allSatisfy { $0.description.flags.contains(.readOnly) }
  }
  /// Whether a command is marked with ``CommandDescription/Flags/scansKeys``.
  package var scansKeys: Bool { flags.contains(.scansKeys) }
  /// For a write: whether its commands or their answers may need much more memory than its
  /// arguments.
  package var mayAllocateMuch: Bool { createsData || !repliesBriefly }
  /// Whether one of the commands may read keys that it finds by a pattern.
  package var readsPatterns: Bool { flags.contains(.readsPatterns) }
  /// The size of all arguments in bytes.
  package var argumentBytes: Int {
    arguments.withMemory { _, places in
      var sum = 0
      for facts in facts { for position in facts.positions { sum += places[position].count } }
      return sum
    }
  }
  /// The number of keys of all commands, with repetitions.
  package var keyCount: Int { facts.reduce(0) { $0 + $1.keyPlaces.count } }

  /// Visits each key with the position of its command, without copying it.
  @inline(__always)
  package func forEachKey(_ body: (_ command: Int, UnsafeRawBufferPointer) -> Void) {
    arguments.withMemory { bytes, places in
      for (command, facts) in facts.enumerated() {
        for key in 0..<facts.keyPlaces.count {
          let range = places[facts.positions.lowerBound + facts.keyPlaces[key]].range
          body(command, UnsafeRawBufferPointer(rebasing: bytes[range]))
        }
      }
    }
  }

  /// Whether ``KeyedCommand/repliesBriefly`` applies to all commands.
  package var repliesBriefly: Bool {
    for (place, facts) in facts.enumerated() {
      guard facts.isWrite, !facts.description.returnsValues,
        facts.positions.count == 3 || self[place].repliesBriefly
      else { return false }
    }
    return true
  }
  /// Whether one of the commands is too large for groups below feature level 5.
  package var needsHigherLimits: Bool {
    arguments.bytes.count > Limits.valueBytesMax(at: .smallValues)
      && contains { $0.size.needsLargeValues }
  }
  /// The highest feature level that one of the commands needs.
  package var level: FeatureLevel { map(\.level).max() ?? .zero }
}

extension KeyedCommands: RandomAccessCollection, Equatable, ExpressibleByArrayLiteral {
  package var startIndex: Int { 0 }
  package var endIndex: Int { facts.count }
  package subscript(place: Int) -> KeyedCommand {
    KeyedCommand(facts[place], arguments.part(facts[place].positions))
  }

  package init(arrayLiteral commands: KeyedCommand...) { self.init(commands) }

  package static func == (one: KeyedCommands, other: KeyedCommands) -> Bool {
    one.elementsEqual(other)
  }
}

extension CommandTable {
  /// What is known of the command on keys that has these arguments; `nil`: there is none.
  /// - Parameters:
  ///   - positions: those of the arguments in `places`.
  ///   - all: the arguments of all commands in this memory.
  @inline(__always)
  fileprivate func facts(
    _ bytes: UnsafeRawBufferPointer, _ places: UnsafeBufferPointer<RESPRequest.Place>,
    _ positions: Range<Int>, in all: RESPRequest
  ) -> CommandFacts? {
    guard !positions.isEmpty,
      let brief = brief(named: places[positions.lowerBound].range, of: bytes),
      let facts = CommandFacts(brief, bytes, places, at: positions)
    else { return KeyedCommand(all.part(positions))?.facts }
    return facts
  }
}
