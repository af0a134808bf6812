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

  /// Creates a machine from the sections of a snapshot; nothing of an earlier state remains.
  package struct Restorer: Sendable {
    private var machine: ShardGroupMachine
    private var sectionNumber = 0
    private var hasHead = false
    private var hasEnd = false
    private var scripts: [UInt8] = []
    private var versions: [UInt8] = []
    private var locks: [UInt8] = []
    /// The shard of the last head, to which the next pieces belong.
    private var shard: Int?

    package init(
      group: GroupID, identity: GroupIdentity, layout: ShardLayout,
      limits: MachineLimits = MachineLimits(), bugs: PlantedBugs = []
    ) {
      machine = ShardGroupMachine(
        group: group, identity: identity, layout: layout, limits: limits, bugs: bugs)
    }

    /// The layout of a snapshot, read from its first section, for callers that only have the
    /// snapshot.
    package static func layout(ofFirst section: [UInt8]) throws(ByteError) -> ShardLayout {
      var reader = ByteReader(section)
      try ShardSnapshotFormat.read(from: &reader)
      guard try reader.count("number of section") == 0,
        try reader.u8("tag of a record") == SnapshotTag.head.rawValue
      else { throw .malformed(field: "head of section", offset: reader.offset) }
      _ = try reader.varint("clock")
      _ = try reader.configNumber("configuration")
      return try reader.shardLayout("layout")
    }

    /// Reads the next section.
    package mutating func consume(_ section: [UInt8]) throws(ByteError) {
      var reader = ByteReader(section)
      try ShardSnapshotFormat.read(from: &reader)
      guard try reader.count("number of section") == sectionNumber, !hasEnd
      else {
        throw .malformed(field: "head of section", offset: reader.offset)
      }
      sectionNumber += 1
      while !reader.isAtEnd {
        let start = reader.offset
        let tag = SnapshotTag(rawValue: try reader.u8("tag of a record"))
        guard let tag, hasHead != (tag == .head), !hasEnd else {
          throw .malformed(field: "tag of a record", offset: start)
        }
        switch tag {
        case .head: try readHead(&reader)
        case .shard: try readShard(&reader)
        case .piece:
          guard let shard else { throw .malformed(field: "piece", offset: start) }
          try machine.shards[shard].addPiece(from: &reader)
        case .lending:
          guard let shard else { throw .malformed(field: "lending", offset: start) }
          machine.shards[shard].keys.restore(
            Lending(
              ticket: try reader.u64("ticket"), since: try reader.varint("first change"),
              began: try reader.varint("time of a lending")))
        case .scripts: scripts += try reader.blob("scripts")
        case .versions: versions += try reader.blob("versions")
        case .locks: locks += try reader.blob("locks")
        case .notifications: machine.notifications = try reader.text("notifications")
        case .eviction: machine.eviction.policies = try reader.evictionPolicies()
        case .evictionTime: machine.eviction.changedAt = try reader.varint("time of policies")
        case .part: try machine.parts.decode(from: &reader)
        case .end:
          if !scripts.isEmpty { machine.scripts = try ScriptTexts(encoded: scripts) }
          if !versions.isEmpty { try machine.restoreVersions(versions) }
          if !locks.isEmpty { machine.locks = try LockTable(encoded: locks, machine.layout) }
          machine.findDeadlines()
          hasEnd = true
        }
      }
    }

    /// The machine, if all sections were read.
    package func finish() throws(ByteError) -> ShardGroupMachine {
      guard hasEnd else { throw .truncated(field: "snapshot", offset: sectionNumber) }
      return machine
    }

    private mutating func readHead(_ reader: inout ByteReader) throws(ByteError) {
      machine.clock = try reader.varint("clock")
      let configuration = try reader.compactConfiguration()
      guard configuration.layout == machine.layout else {
        throw .malformed(field: "layout", offset: reader.offset)
      }
      machine.configuration = configuration
      hasHead = true
    }

    private mutating func readShard(_ reader: inout ByteReader) throws(ByteError) {
      let index = try reader.shardID("shard").index
      guard index < machine.shards.count, index > shard ?? -1 else {
        throw .malformed(field: "shard", offset: reader.offset)
      }
      let code = try reader.u8("status of a shard")
      var state = Shard(limits: machine.limits.sessions)
      state.left = try reader.configNumber("fence")
      guard let status = ShardStatus(code: code, left: state.left) else {
        throw .malformed(field: "status of a shard", offset: reader.offset)
      }
      state.status = status
      state.source = try reader.groupID("source")
      state.leftClock = try reader.varint("clock of a migration")
      guard let position = ShardPosition(cursor: try reader.blob("cursor")) else {
        throw .malformed(field: "cursor", offset: reader.offset)
      }
      state.position = position
      machine.shards[index] = state
      shard = index
      if status == .gcing || status == .pulling {
        machine.arriving.append(ShardID(index))
      }
    }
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

  fileprivate init?(code: UInt8, left: ConfigNumber) {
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
