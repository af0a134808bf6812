import KVBasics

/// The parts of commands that are too long for one entry of the log. Entries store the parts, and
/// another one carries out the whole command, so that short commands can go in between.
package struct CommandParts: Sendable {
  /// Who has made the command. Each lane has parts of one command at a time.
  package enum Lane: UInt8, CaseIterable, Sendable {
    /// What scripts have written. Other writes wait for it, so it must not wait for them.
    case scripts = 0
    case clients = 1
  }

  /// What an entry does with the parts of a lane.
  package enum Step: Equatable, Sendable {
    /// Stores the first bytes of a command that has `count`, in place of whatever the lane has.
    case begin(Lane, count: Int, ArraySlice<UInt8>)
    /// Stores bytes of a command. At offset 0 they replace whatever the lane has.
    case add(Lane, offset: Int, ArraySlice<UInt8>)
    /// Carries out the command, which has so many bytes.
    case finish(Lane, count: Int)
    /// Removes the parts of a command that no leader will finish.
    case drop(Lane)
  }

  /// More than the longest command that a frame can bring.
  static let bytesMax = 128 << 20

  private var commands = Lane.allCases.map { _ in JoinedParts() }

  package init() {}

  /// The lanes that have parts.
  package var lanes: [Lane] { bytes == 0 ? [] : Lane.allCases.filter { count(of: $0) > 0 } }

  /// The size of all parts in bytes.
  package var bytes: Int { commands.reduce(0) { $0 + $1.count } }

  private func count(of lane: Lane) -> Int { commands[Int(lane.rawValue)].count }

  package mutating func begin(_ part: ArraySlice<UInt8>, of count: Int, in lane: Lane) {
    let place = Int(lane.rawValue)
    commands[place] = JoinedParts(expecting: count)
    commands[place].append(part)
  }

  /// - Returns: `false` if the part does not continue those of its lane, which are then dropped.
  @discardableResult
  package mutating func add(_ part: ArraySlice<UInt8>, at offset: Int, to lane: Lane) -> Bool {
    if offset != count(of: lane) { drop(lane) }
    guard offset == count(of: lane) else { return false }
    commands[Int(lane.rawValue)].append(part)
    return true
  }

  /// Lets this copy take more parts in another thread than the original.
  package mutating func makeTemporary() {
    for place in commands.indices { commands[place].isTemporary = true }
  }

  package mutating func drop(_ lane: Lane) { commands[Int(lane.rawValue)] = JoinedParts() }

  /// Removes the parts of a lane, and returns them joined; `nil`: they do not have so many bytes.
  package mutating func take(_ lane: Lane, count: Int) -> [UInt8]? {
    defer { drop(lane) }
    guard count == self.count(of: lane), count > 0 else { return nil }
    return commands[Int(lane.rawValue)].finish()
  }

  /// Writes up to `bytesMax` of the ``bytes`` from a position on, in the form of ``Step/add``.
  /// Equal commands give equal bytes, however they were divided.
  /// - Returns: the position behind them.
  package func encode(from position: Int, bytesMax: Int, into writer: inout ByteWriter) -> Int {
    var offset = position
    for lane in Lane.allCases {
      guard offset < count(of: lane) else {
        offset -= count(of: lane)
        continue
      }
      let length = min(bytesMax, count(of: lane) - offset)
      writer.headOfPart(lane, offset: offset, count: length)
      commands[Int(lane.rawValue)].write(offset..<offset + length, into: &writer)
      return position + length
    }
    return position
  }

  /// Adds what ``encode(from:bytesMax:into:)`` has written.
  package mutating func decode(from reader: inout ByteReader) throws(ByteError) {
    guard case .add(let lane, let offset, let part) = try reader.step(.part),
      add(part, at: offset, to: lane)
    else { throw .malformed(field: "offset of a part", offset: reader.offset) }
  }
}

extension ByteWriter {
  fileprivate mutating func headOfPart(_ lane: CommandParts.Lane, offset: Int, count: Int) {
    u8(lane.rawValue)
    varint(offset)
    varint(count)
  }

  mutating func step(_ step: CommandParts.Step) {
    typealias Tag = ShardCommand.Tag
    switch step {
    case .add(let lane, let number, let part), .begin(let lane, let number, let part):
      reserve(part.count + 32)
      if case .begin = step { u8(Tag.firstPart.rawValue) } else { u8(Tag.part.rawValue) }
      headOfPart(lane, offset: number, count: part.count)
      part.withUnsafeBytes { raw($0) }
    case .finish(let lane, let count):
      u8(Tag.finishParts.rawValue)
      u8(lane.rawValue)
      varint(count)
    case .drop(let lane):
      u8(Tag.dropParts.rawValue)
      u8(lane.rawValue)
    }
  }
}

extension ByteReader {
  mutating func step(_ tag: ShardCommand.Tag) throws(ByteError) -> CommandParts.Step {
    guard let lane = CommandParts.Lane(rawValue: try u8("lane")) else {
      throw .malformed(field: "lane", offset: offset - 1)
    }
    if tag == .dropParts { return .drop(lane) }
    let count = try count("bytes of a command", limit: CommandParts.bytesMax)
    if tag == .finishParts { return .finish(lane, count: count) }
    if tag == .firstPart {
      return .begin(lane, count: count, bytes[try place("part", limit: count)])
    }
    return .add(lane, offset: count, bytes[try place("part", limit: CommandParts.bytesMax - count)])
  }
}
