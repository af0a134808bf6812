import KVBasics
import KVRESP
import KVRedisCommands
import KVShardMap

/// Redis commands as an entry of the log contains them, which are added step by step.
package struct EncodedCommands: Sendable {
  fileprivate var bytes: [UInt8] = []
  package private(set) var count = 0

  package init() {}

  package var byteCount: Int { bytes.count }
  package var isEmpty: Bool { count == 0 }

  package mutating func add(_ commands: KeyedCommands) {
    bytes.append(commands)
    count += commands.count
  }

  /// Adds one of the commands.
  package mutating func add(_ place: Int, of commands: KeyedCommands) {
    commands.arguments.withMemory { bytes.append($0, $1, commands.facts[place].positions) }
    count += 1
  }

  /// The entry with these commands, for a group of this feature level.
  package func entry(_ level: FeatureLevel) -> [UInt8] {
    let spansShards = level.allowsMultiShardCommands
    var writer = ByteWriter(reserving: bytes.count + 16)
    if spansShards {
      writer.leveledVersion(level)
    } else {
      writer.u8(ShardCommand.version)
    }
    writer.u8(ShardCommand.Tag.commands.rawValue)
    writer.dialect(spansShards)
    writer.keyedCommands(self)
    return writer.bytes
  }

  package mutating func removeAll() {
    bytes.removeAll(keepingCapacity: bytes.count <= Self.bytesKept)
    count = 0
  }

  private static let bytesKept = 64 << 10
}

extension [UInt8] {
  /// The most bytes of a length.
  private static var lengthBytesMax: Int { 10 }

  @inline(__always)
  fileprivate mutating func append(_ commands: KeyedCommands) {
    commands.arguments.withMemory { memory, places in
      // Otherwise many long commands would be copied each time that the array grows.
      if memory.count > 1 << 20 {
        reserveToFill(
          count + commands.argumentBytes + (places.count + commands.count) * Self.lengthBytesMax)
      }
      for facts in commands.facts { append(memory, places, facts.positions) }
    }
  }

  /// Writes the number of arguments, and each after its length.
  @inline(__always)
  fileprivate mutating func append(
    _ bytes: UnsafeRawBufferPointer, _ places: UnsafeBufferPointer<RESPRequest.Place>,
    _ positions: Range<Int>
  ) {
    var most = (positions.count + 1) * Self.lengthBytesMax
    for position in positions { most += places[position].count }
    append(addingCapacity: most) { out in
      out.append(varint: positions.count)
      for position in positions {
        out.append(varint: places[position].count)
        out.append(copying: UnsafeRawBufferPointer(rebasing: bytes[places[position].range]))
      }
    }
  }
}

extension ByteWriter {
  mutating func keyedCommands(_ commands: KeyedCommands) {
    varint(commands.count)
    append { $0.append(commands) }
  }

  fileprivate mutating func keyedCommands(_ commands: EncodedCommands) {
    varint(commands.count)
    raw(commands.bytes)
  }
}

extension ShardCommand {
  /// - Returns: whether the commands of the entry are uses of their keys.
  @discardableResult
  static func readDialect(_ reader: inout ByteReader, _ isLeveled: Bool) throws(ByteError) -> Bool {
    let found = try reader.u8("dialect")
    guard found == dialect || found == untouchedDialect && isLeveled else {
      throw .malformed(field: "dialect", offset: reader.offset)
    }
    // There is only database 0.
    if isLeveled { _ = try reader.count("database", limit: 0) }
    return found == dialect
  }

  @inline(__always)
  static func readCommands(_ reader: inout ByteReader, _ isLeveled: Bool, _ level: FeatureLevel)
    throws(ByteError) -> KeyedCommands
  {
    let isTouching = try readDialect(&reader, isLeveled)
    var commands = try reader.keyedCommands(level)
    commands.isTouching = isTouching
    return commands
  }

  static func readTransaction(_ reader: inout ByteReader, _ isLeveled: Bool, _ level: FeatureLevel)
    throws(ByteError) -> Transaction
  {
    let isTouching = try readDialect(&reader, isLeveled)
    let conditions = try reader.conditions()
    var commands = try reader.keyedCommands(level)
    commands.isTouching = isTouching
    return Transaction(conditions: conditions, commands: commands)
  }
}

extension ByteReader {
  /// Reads commands, which share ``bytes``. Refuses arguments that are not commands on keys.
  mutating func keyedCommands(_ level: FeatureLevel) throws(ByteError) -> KeyedCommands {
    // Each command has at least a name and a key, with their lengths.
    let count = try count("number of commands", limit: remaining / 4)
    let result = withUnsafeTemporaryAllocation(of: Int.self, capacity: count) { ends in
      Result { () throws(ByteError) in try keyedCommands(level, ends: ends) }
    }
    return try result.get()
  }

  /// - Parameter ends: memory for where the arguments of each command end.
  private mutating func keyedCommands(
    _ level: FeatureLevel, ends: UnsafeMutableBufferPointer<Int>
  ) throws(ByteError) -> KeyedCommands {
    var places: [RESPRequest.Place] = []
    places.reserveCapacity(min(4 * ends.count, remaining / 2))
    for command in ends.indices {
      let arguments = try self.count("number of arguments", limit: remaining)
      if !readShort(arguments, into: &places) {
        for _ in 0..<arguments { places.append(RESPRequest.Place(try place("argument"))) }
      }
      ends[command] = places.count
    }
    let arguments = RESPRequest(bytes, places, 0..<places.count)
    guard let commands = KeyedCommands(arguments, ends: UnsafeBufferPointer(ends), level) else {
      throw .malformed(field: "command", offset: offset)
    }
    return commands
  }

  /// Reads arguments whose lengths have one or two bytes.
  /// - Returns: `false` if there are others; then nothing was read.
  @inline(__always)
  private mutating func readShort(_ count: Int, into places: inout [RESPRequest.Place]) -> Bool {
    let (start, end, before) = (offset, offset + remaining, places.count)
    let next = bytes.withUnsafeBytes { bytes -> Int? in
      var place = start
      for _ in 0..<count {
        guard place < end else { return nil }
        var length = Int(bytes[place])
        place += 1
        if length >= 0x80 {
          guard place < end, bytes[place] < 0x80 else { return nil }
          length = length & 0x7F | Int(bytes[place]) << 7
          place += 1
        }
        guard length <= end - place else { return nil }
        places.append(RESPRequest.Place(place..<place + length))
        place += length
      }
      return place
    }
    guard let next else {
      places.removeLast(places.count - before)
      return false
    }
    move(to: next)
    return true
  }
}
