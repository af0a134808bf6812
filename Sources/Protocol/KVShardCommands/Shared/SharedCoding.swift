import KVBasics
import KVShardMap

// The shared state in entries, snapshots and messages.

extension SharedUpdate {
  /// The form in entries and between nodes.
  package func encoded() -> [UInt8] {
    var writer = ByteWriter()
    writer.varint(latest)
    writer.flushTimes(flushes)
    writer.varint(libraries.count)
    for library in libraries {
      writer.blob(library.content.stored)
      writer.sharedVersion(library.version)
    }
    writer.libraryVersions(tombstones)
    writer.varint(scripts.count)
    for script in scripts {
      writer.blob(script.text)
      writer.varint(script.time)
      writer.u8(script.isEvaluated ? 1 : 0)
    }
    writer.sharedVersion(notifications?.version ?? .none)
    writer.text(notifications?.letters ?? "")
    writer.evictionPolicies(eviction.policies)
    writer.varint(eviction.changedAt)
    writer.u8(hasMore ? 1 : 0)
    return writer.bytes
  }

  /// Throws if the bytes are not a whole update.
  package init(encoded bytes: [UInt8]) throws(ByteError) {
    var reader = ByteReader(bytes)
    self.init(latest: try reader.varint("latest version"))
    flushes = try reader.flushTimes()
    for _ in 0..<(try reader.count("libraries", limit: reader.remaining)) {
      guard let library = FunctionLibrary(stored: try reader.blob("library")) else {
        throw .malformed(field: "library", offset: reader.offset)
      }
      libraries.append(Library(content: library, version: try reader.sharedVersion()))
    }
    tombstones = try reader.libraryVersions()
    for _ in 0..<(try reader.count("scripts", limit: ScriptTexts.countMax)) {
      scripts.append(
        Script(
          text: try reader.blob("script"), time: try reader.varint("time"),
          isEvaluated: try reader.count("origin", limit: 1) == 1))
    }
    let (version, letters) = (try reader.sharedVersion(), try reader.text("notifications"))
    if version != .none { notifications = Notifications(letters: letters, version: version) }
    eviction = DatedPolicies(try reader.evictionPolicies(), changedAt: try reader.varint("time"))
    hasMore = try reader.count("continuation", limit: 1) == 1
    try reader.finish("shared state")
  }
}

extension SharedSummary {
  /// No ``ShardPosition`` has this kind of cursor, so programs below feature level 7 refuse it.
  private static let cursorKind: UInt8 = 64

  /// The cursor with which a request for the data of a shard asks for a ``SharedUpdate``.
  package var cursor: [UInt8] {
    var writer = ByteWriter()
    writer.u8(Self.cursorKind)
    writer.flushTimes(flushes)
    writer.libraryVersions(libraries)
    writer.digests(Array(scripts))
    writer.varint(scriptRoom)
    return writer.bytes
  }

  /// `nil`: the cursor is of another kind, or invalid.
  package init?(cursor: [UInt8]) {
    var reader = ByteReader(cursor)
    do throws(ByteError) {
      guard try reader.u8("kind of cursor") == Self.cursorKind else { return nil }
      flushes = try reader.flushTimes()
      libraries = try reader.libraryVersions()
      scripts = Set(try reader.digests())
      scriptRoom = try reader.count("room for scripts", limit: ScriptTexts.bytesMax)
      try reader.finish("cursor")
    } catch {
      return nil
    }
  }
}

extension SharedReply {
  /// Writes the form between nodes.
  package func write(into writer: inout ByteWriter) {
    writer.blob(update.encoded())
    writer.varint(served.count)
    for shard in served { writer.varint(shard) }
  }

  /// Throws if the bytes are invalid.
  package init(from reader: inout ByteReader) throws(ByteError) {
    update = try SharedUpdate(encoded: try reader.blob("shared state"))
    var shards: [Int] = []
    for _ in 0..<(try reader.count("shards", limit: ShardLayout.shardCountMax)) {
      shards.append(try reader.count("shard", limit: ShardLayout.shardCountMax))
    }
    served = shards
  }
}

extension ByteWriter {
  mutating func sharedChange(_ change: SharedChange) {
    switch change {
    case .flushScripts: u8(1)
    case .deleteLibrary(nil): u8(2)
    case .deleteLibrary(let name?):
      u8(3)
      blob(name)
    case .notify(let letters):
      u8(4)
      text(letters)
    case .merge(let update, let expectsRepeats):
      u8(5)
      blob(update.encoded())
      u8(expectsRepeats ? 1 : 0)
    case .reset: u8(6)
    }
  }

  package mutating func sharedVersion(_ version: SharedVersion) {
    varint(version.time)
    groupID(version.group)
  }

  package mutating func flushTimes(_ times: FlushTimes) {
    varint(times.libraries)
    varint(times.scripts)
  }

  package mutating func libraryVersions(_ versions: [LibraryKey: SharedVersion]) {
    let pairs = versions.map { (digits: $0.key.digest.digits, version: $0.value) }
    varint(pairs.count)
    for pair in pairs.sorted(by: { $0.digits.lexicographicallyPrecedes($1.digits) }) {
      blob(pair.digits)
      sharedVersion(pair.version)
    }
  }

  package mutating func digests(_ digests: [SHA1]) {
    varint(digests.count)
    for digits in digests.map(\.digits).sorted(by: { $0.lexicographicallyPrecedes($1) }) {
      blob(digits)
    }
  }
}

extension ByteReader {
  mutating func sharedChange() throws(ByteError) -> SharedChange {
    switch try u8("kind of change") {
    case 1: return .flushScripts
    case 2: return .deleteLibrary(nil)
    case 3: return .deleteLibrary(try blob("library"))
    case 4: return .notify(try text("notifications"))
    case 5:
      let update = try SharedUpdate(encoded: try blob("shared state"))
      return .merge(update, expectsRepeats: try count("switch", limit: 1) == 1)
    case 6: return .reset
    default: throw .malformed(field: "kind of change", offset: offset)
    }
  }

  package mutating func sharedVersion() throws(ByteError) -> SharedVersion {
    SharedVersion(time: try varint("time"), group: try groupID("group"))
  }

  package mutating func flushTimes() throws(ByteError) -> FlushTimes {
    FlushTimes(libraries: try varint("time"), scripts: try varint("time"))
  }

  package mutating func libraryVersions() throws(ByteError) -> [LibraryKey: SharedVersion] {
    var versions: [LibraryKey: SharedVersion] = [:]
    for _ in 0..<(try count("libraries", limit: remaining)) {
      let key = LibraryKey(digest: try digest())
      versions[key] = try sharedVersion()
    }
    return versions
  }

  package mutating func digests() throws(ByteError) -> [SHA1] {
    var digests: [SHA1] = []
    for _ in 0..<(try count("digests", limit: remaining)) { digests.append(try digest()) }
    return digests
  }

  private mutating func digest() throws(ByteError) -> SHA1 {
    guard let digest = SHA1(digits: try blob("digest")) else {
      throw .malformed(field: "digest", offset: offset)
    }
    return digest
  }
}
