import KVBasics
import KVDataCommands
import KVKeyspace
import KVSessions
import KVShardCommands
import KVShardMap

// A snapshot is a sequence of sections. Each section has a version, a number, and records with a
// tag before each. It contains nothing that differs between replicas at the same entry of the log.

enum SnapshotTag: UInt8 {
  /// The clock and the configuration; the first record.
  case head = 1
  /// The facts about a shard besides its content.
  case shard = 2
  /// A piece of the content of the previous shard.
  case piece = 3
  /// The last record.
  case end = 4
  /// The lending of the previous shard, before its content.
  case lending = 5
  /// A part of the scripts that clients may run by their SHA-1, after the head.
  case scripts = 6
  /// The keyspace notifications that clients have set, after the head.
  case notifications = 7
  /// The eviction policies of databases, after the head. Only groups at level 5 have any.
  case eviction = 8
  /// A part of the locks and decisions of transactions, before the shards. Only at level 5.
  case locks = 9
  /// Bytes of a long command that is not complete, before the shards. Only at level 5.
  case part = 10
  /// When the eviction policies were changed, after the head. Only at level 6.
  case evictionTime = 11
  /// A part of the versions of the shared state, after the scripts. Only at level 7.
  case versions = 12
  /// The latest time of a script, after the head. Only at level 8.
  case scriptTime = 13
}

enum ShardSnapshotFormat {
  private static let version: UInt8 = 3
  /// After this version comes the feature level that a program needs to read the section.
  private static let leveledVersion: UInt8 = 4

  static func write(_ level: FeatureLevel, into writer: inout ByteWriter) {
    guard level.usesLeveledFormats else { return writer.u8(version) }
    writer.u8(leveledVersion)
    writer.u8(level.rawValue)
  }

  static func read(from reader: inout ByteReader) throws(ByteError) {
    let first = try reader.u8("version of section")
    if first == version { return }
    guard first == leveledVersion else {
      throw .malformed(field: "version of section", offset: reader.offset - 1)
    }
    let level = FeatureLevel(rawValue: try reader.u8("feature level"))
    guard level <= .newest else {
      throw .newer(field: "feature level of \(level)", offset: reader.offset - 1)
    }
  }
}

extension ShardGroupMachine {
  /// Captures the present state in O(1), so that it can be written while the machine continues.
  /// - Parameter level: the feature level of the group, which all readers support.
  package func capture(_ level: FeatureLevel = .zero) -> Capture {
    var machine = self
    machine.discarded = []
    machine.finishedMoves = []
    machine.events = []
    if bugs.contains(.snapshotWithoutParts) { machine.parts = CommandParts() }
    if bugs.contains(.snapshotWithoutLocks) { machine.locks = LockTable() }
    return Capture(machine: machine, max(level, shards.map(\.keys.level).max() ?? .zero))
  }

  /// A hash of the state, which is equal for equal states, whatever led to them.
  package func stateHash() -> UInt64 {
    var hash: UInt64 = 0xCBF2_9CE4_8422_2325
    // The feature level also depends on keys that are gone.
    var capture = capture(.newest)
    while let section = capture.nextSection() {
      for byte in section { hash = (hash ^ UInt64(byte)) &* 0x0000_0100_0000_01B3 }
    }
    return hash
  }

  /// Writes a captured state piece by piece.
  package struct Capture: Sendable {
    /// The state without the shards that have been written, so that memory for their old versions
    /// is released.
    private var machine: ShardGroupMachine
    private let level: FeatureLevel
    private var sectionNumber = 0
    /// The scripts and locks that were not written yet.
    private var records: [(tag: SnapshotTag, bytes: ArraySlice<UInt8>)] = []
    /// How many bytes of incomplete commands were written.
    private var partBytes = 0
    private var shard = 0
    /// The position in the present shard; `nil`: the shard has not been started.
    private var position: ShardPosition?
    private var isDone = false

    /// Space for a whole section if the content fills one, so that the buffer need not grow.
    private let sectionCapacity: Int

    init(machine: ShardGroupMachine, _ level: FeatureLevel) {
      self.machine = machine
      self.level = level
      let bytes = machine.shards.reduce(0) { $0 + $1.keys.bytes }
      sectionCapacity = min(bytes + bytes / 4 + 512, machine.limits.sectionBytesMax)
    }

    /// The next section; `nil` after the last one.
    package mutating func nextSection() -> [UInt8]? {
      var section: [UInt8] = []
      return nextSection(into: &section) ? section : nil
    }

    /// Replaces the content of `section` by the next section, in the same memory; false after the
    /// last one.
    package mutating func nextSection(into section: inout [UInt8]) -> Bool {
      guard !isDone else { return false }
      var writer = ByteWriter(inMemoryOf: &section, reserving: sectionCapacity)
      encodeSection(into: &writer)
      section = writer.bytes
      return true
    }

    private mutating func encodeSection(into writer: inout ByteWriter) {
      ShardSnapshotFormat.write(level, into: &writer)
      writer.varint(sectionNumber)
      if sectionNumber == 0 {
        machine.encodeHead(into: &writer)
        if let letters = machine.notifications {
          writer.u8(SnapshotTag.notifications.rawValue)
          writer.text(letters)
        }
        if !machine.eviction.policies.isEmpty {
          writer.u8(SnapshotTag.eviction.rawValue)
          writer.evictionPolicies(machine.eviction.policies)
        }
        if machine.eviction.changedAt > 0 {
          writer.u8(SnapshotTag.evictionTime.rawValue)
          writer.varint(machine.eviction.changedAt)
        }
        if machine.scriptTime > 0 {
          writer.u8(SnapshotTag.scriptTime.rawValue)
          writer.varint(machine.scriptTime)
        }
        if !machine.scripts.isEmpty { records.append((.scripts, machine.scripts.encoded()[...])) }
        if !machine.shared.isBlank { records.append((.versions, machine.encodedVersions()[...])) }
        if !machine.locks.isBlank { records.append((.locks, machine.locks.encoded()[...])) }
      }
      sectionNumber += 1
      while let (tag, bytes) = records.first {
        let room = machine.limits.sectionBytesMax - writer.count - 16
        guard room > 0 else { return }
        writer.u8(tag.rawValue)
        writer.blob(Array(bytes.prefix(room)))
        if bytes.count > room { records[0].bytes.removeFirst(room) } else { records.removeFirst() }
      }
      while partBytes < machine.parts.bytes {
        let room = machine.limits.sectionBytesMax - writer.count - 32
        guard room > 0 else { return }
        writer.u8(SnapshotTag.part.rawValue)
        partBytes = machine.parts.encode(from: partBytes, bytesMax: room, into: &writer)
      }
      // So that the state can go on joining them.
      machine.parts = CommandParts()
      while shard < machine.shards.count {
        guard writer.count + 2 * machine.limits.pieceBytesMin <= machine.limits.sectionBytesMax
        else { return }
        encodeShard(into: &writer)
      }
      writer.u8(SnapshotTag.end.rawValue)
      isDone = true
    }

    /// Writes the head of the present shard, if that was not done, and one piece of it.
    private mutating func encodeShard(into writer: inout ByteWriter) {
      var state = machine.shards[shard]
      if machine.bugs.contains(.snapshotWithoutRuns) { state.keys.loseRuns { _ in true } }
      guard !state.isBlank else {
        shard += 1
        return
      }
      if position == nil { state.encodeHead(of: ShardID(shard), into: &writer) }
      writer.u8(SnapshotTag.piece.rawValue)
      let room = machine.limits.sectionBytesMax - writer.count - 16
      let next = state.encodePiece(
        from: position ?? .start, into: &writer, sizes: (room, machine.limits.pieceBytesMin),
        withSessions: !machine.bugs.contains(.snapshotWithoutSessions), withLending: true)
      if next == .end {
        machine.forget(shard)
        shard += 1
        position = nil
      } else {
        position = next
      }
    }
  }

  /// Releases the content of a shard that is no longer needed.
  mutating func forget(_ shard: Int) { shards[shard] = Shard(limits: limits.sessions) }

  func encodeHead(into writer: inout ByteWriter) {
    writer.u8(SnapshotTag.head.rawValue)
    writer.varint(clock)
    writer.compactConfiguration(configuration)
  }
}

extension ShardStatus {
  /// A copy and a shard in the state Pulling have the same code, but only the latter has a fence.
  fileprivate var code: UInt8 {
    switch self {
    case .settled: 0
    case .copying, .pulling: 1
    case .bePulling: 2
    case .gcing: 3
    }
  }

  init?(code: UInt8, left: ConfigNumber) {
    switch code {
    case 0: self = .settled
    case 1: self = left == .zero ? .copying : .pulling
    case 2: self = .bePulling
    case 3: self = .gcing
    default: return nil
    }
  }
}

extension Shard {
  /// Writes the facts about a shard besides its content.
  func encodeHead(of shard: ShardID, into writer: inout ByteWriter) {
    writer.u8(SnapshotTag.shard.rawValue)
    writer.shardID(shard)
    writer.u8(status.code)
    writer.configNumber(left)
    writer.groupID(source)
    writer.varint(leftClock)
    writer.blob(position.cursor)
    if let lending = keys.lending {
      writer.u8(SnapshotTag.lending.rawValue)
      writer.u64(lending.ticket)
      writer.varint(lending.since)
      writer.varint(lending.began)
    }
  }
}

extension ByteWriter {
  /// Writes a configuration in a short form, where consecutive shards with equal owners are written
  /// once: most clusters have many shards and few groups.
  mutating func compactConfiguration(_ configuration: Configuration) {
    configNumber(configuration.number)
    shardLayout(configuration.layout)
    var start = 0
    while start < configuration.shards.count {
      var end = start + 1
      while end < configuration.shards.count,
        configuration.shards[end] == configuration.shards[start]
      {
        end += 1
      }
      varint(end - start)
      shardAssignment(configuration.shards[start])
      start = end
    }
    members(of: configuration)
  }
}

extension ByteReader {
  mutating func compactConfiguration() throws(ByteError) -> Configuration {
    let number = try configNumber("configuration")
    let layout = try shardLayout("layout")
    var shards: [ShardAssignment] = []
    while shards.count < layout.shardCount {
      let run = try count("run of shards", limit: layout.shardCount - shards.count)
      guard run > 0 else { throw .malformed(field: "run of shards", offset: offset) }
      let assignment = try shardAssignment()
      shards.append(contentsOf: repeatElement(assignment, count: run))
    }
    return try members(number, layout, shards)
  }
}
