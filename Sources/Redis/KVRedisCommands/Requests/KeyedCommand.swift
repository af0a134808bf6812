import KVAccess
import KVBasics
import KVRESP
import KVShardMap

/// A command on keys, as a store carries it out and a log stores it. The arguments are read when it
/// is carried out, by all replicas in the same way.
///
/// EVAL and its variants are such commands, too, but a log only has what the script wrote.
package struct KeyedCommand: Sendable {
  package let facts: CommandFacts
  /// The arguments as the client sent them, beginning with the command's name.
  package let arguments: RESPRequest

  /// `nil` if the command lacks its keys, or concerns the connection, like WATCH.
  package init?(_ description: CommandDescription, _ keys: CommandKeys) {
    guard
      let facts = CommandFacts(
        description, keys.places, keys.slots, at: keys.arguments.positions)
    else { return nil }
    self.init(facts, keys.arguments)
  }

  @inline(__always)
  init(_ facts: CommandFacts, _ arguments: RESPRequest) {
    self.facts = facts
    self.arguments = arguments
  }

  /// The command of a request; `nil` if there is no such command on keys, or if it has another
  /// number of arguments.
  package init?(_ arguments: RESPRequest) {
    guard let description = try? CommandTable.standard.command(for: arguments) else { return nil }
    self.init(description, description.keys(in: arguments))
  }

  package init?(_ arguments: [[UInt8]]) { self.init(RESPRequest(arguments)) }

  /// For example, `INCRBY key 3`.
  package init?(_ name: String, _ key: [UInt8], _ more: String...) {
    self.init([Array(name.utf8), key] + more.map { Array($0.utf8) })
  }

  /// The command of a request, if it needs no other check than the right of its client, as most do.
  @inline(__always)
  package init?(_ request: RESPRequest, right: Right) {
    let found = request.withMemory { bytes, places -> CommandFacts? in
      let positions = request.positions
      let name = places[positions.lowerBound].range
      guard let brief = CommandTable.standard.brief(named: name, of: bytes), brief.isDirect,
        right >= brief.right, let facts = CommandFacts(brief, bytes, places, at: positions),
        !facts.flags.contains(.write)
          || !facts.keyPlaces.hasCopyRecord(bytes, places, from: positions.lowerBound)
      else { return nil }
      return facts
    }
    guard let found else { return nil }
    self.init(found, request)
  }

  package var description: CommandDescription { facts.description }
  /// The keys, at least one unless the command names their number.
  package var keys: CommandKeys { CommandKeys(arguments, facts.keyPlaces, facts.slots) }
  package var isWrite: Bool { facts.isWrite }
  package var runsScript: Bool { facts.runsScript }
  package var isBlocking: Bool { facts.isBlocking }
  package var growsData: Bool { facts.growsData }
  /// The keys from which a blocking command takes elements. The last key of a BLMOVE gets them.
  package var awaitedKeys: [[UInt8]] { growsData ? Array(keys.prefix(1)) : Array(keys) }
  /// The feature level that a group needs for this command.
  package var level: FeatureLevel {
    // MOVE is carried out as a COPY.
    if description.namesDatabase, arguments.last == CommandDescription.moveOption {
      return .databases
    }
    return levelOfOptions ?? description.level
  }

  /// The level for a command of Redis 7.0 with an option of a later version; `nil`: it has none.
  private var levelOfOptions: FeatureLevel? {
    func has(_ word: StaticString) -> Bool {
      arguments.indices.dropFirst(3).contains { arguments.isWord(word, at: $0) }
    }
    return switch description.name {
    case "zrank", "zrevrank": arguments.count > 3 ? .newerRedis : nil
    case "set" where has("IFNE") || has("IFDEQ") || has("IFDNE"): .conditionalDeletes
    case "set": has("IFEQ") ? .newerRedis : nil
    default: isKeylessCall ? .keylessCalls : nil
    }
  }

  /// The size of its arguments.
  package var size: RequestSize {
    var size = RequestSize()
    addSize(to: &size)
    return size
  }

  func addSize(to size: inout RequestSize) {
    let payload = description.payloadPlace
    for place in arguments.indices {
      let count = arguments.range(place).count
      if place == payload { size.add(other: count) } else { size.add(value: count) }
    }
  }

  /// Whether the command writes, and its reply has at most a few hundred bytes, whatever the keys
  /// contain.
  package var repliesBriefly: Bool {
    guard isWrite, !description.returnsValues else { return false }
    // With the option GET, SET returns the old value.
    return arguments.count == 3 || description.name != "set"
      || !(3..<arguments.count).contains { arguments.isWord("GET", at: $0) }
  }
}

extension KeyedCommand: Equatable {
  package static func == (one: KeyedCommand, other: KeyedCommand) -> Bool {
    one.arguments == other.arguments
  }
}

extension CommandDescription {
  /// The position of the argument that contains a whole collection, and may be longer than a value.
  package var payloadPlace: Int? { name == "restore" ? 3 : nil }
}
