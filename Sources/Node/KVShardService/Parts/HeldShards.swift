import KVBackup
import KVBasics
import KVKeyspace
import KVMigration
import KVRaftMessages
import KVSavedShards
import KVShardMap
import KVStoreRequests

/// Shards that backups are reading piece by piece, each in the state after one entry of the log.
/// Only this process has them: when one was dropped, the backup starts that shard again.
struct HeldShards: Sendable {
  /// The most shards at a time. Few, because everything that changes in the meantime is in memory
  /// twice. Each cut may have as many besides, since it keeps its shards anyway.
  static let countMax = 4
  /// A shard is dropped after so long without a request for a piece or to ``keep(_:now:)`` it. The
  /// time is long, because released command lines send nothing while they write.
  static let idleNanoseconds = 60_000 * nanosecondsPerMillisecond
  /// While memory is low, a shard is held only as long as that costs little: for so many entries,
  /// and so long without a request.
  private static let whenShort = (entries: UInt64(256), idle: 5_000 * nanosecondsPerMillisecond)
  /// The most keys that one piece looks at.
  private static let looksMax = 4_096

  private struct Held: Sendable {
    /// The first request.
    let question: BackupQuestion
    let shard: ShardID
    let state: HeldShard
    var census: ShardCensus
    /// An empty piece with everything that the pieces have in common.
    let head: BackupPiece
    /// The number of applied entries when it was taken.
    let entryCount: UInt64
    var usedAt: UInt64

    /// Continues the census, and returns its result for the last piece.
    mutating func prove(isLast: Bool) -> ShardProof? {
      census.advance(in: state)
      return isLast ? ShardProof(shard, cut: question.cut, census.finish(in: state)) : nil
    }
  }

  /// The size of a piece: ``NodeSettings/backupPieceBytes``.
  private let pieceBytesMax: Int
  private let bugs: PlantedBugs
  private var held: [Held] = []
  /// Dropped states. They are freed where nothing waits for it.
  private var discarded: [any Sendable] = []
  /// Whether memory is low.
  private var isShort = false
  /// Whether clients write to the group, judged by the number of applied entries. A backup then
  /// leaves them their time, unless the node has some left.
  private var activity = ClientActivity()
  var hasIdleTime = false
  private var entryCount: UInt64 = 0

  init(pieceBytesMax: Int, bugs: PlantedBugs) {
    (self.pieceBytesMax, self.bugs) = (pieceBytesMax, bugs)
  }

  mutating func noteEntry() { entryCount &+= 1 }

  /// When the next shard expires, in monotonic nanoseconds.
  var deadline: UInt64 {
    held.isEmpty ? .max : held.reduce(.max) { min($0, deadline(of: $1)) }
  }

  private func deadline(of one: Held) -> UInt64 {
    guard isShort else { return one.usedAt + Self.idleNanoseconds }
    return one.usedAt
      + (entryCount &- one.entryCount > Self.whenShort.entries ? 0 : Self.whenShort.idle)
  }

  /// The next piece of a shard that is held; `nil`: call ``begin`` first.
  mutating func answer(_ question: BackupQuestion, of shard: ShardID, now: UInt64) -> BackupAnswer?
  {
    // Version 0.3.0 of the command line repeats its tickets when it starts again.
    let found = held.firstIndex {
      $0.question.ticket == question.ticket
        && ($0.shard == shard && $0.question.cut == question.cut
          || bugs.contains(.backupTicketsRepeat))
    }
    guard let place = found else { return question.after == nil ? nil : .lost }
    held[place].usedAt = now
    var piece: BackupPiece = held[place].head
    if let dialect = question.dialect {
      guard
        let part = try? RDBPiece(
          of: held[place].state, after: question.after, dialect, bytesMax: pieceBytesMax)
      else { return .lost }
      (piece.records, piece.entries, piece.next) = (part.bytes, part.written.keys, part.next)
      if question.wantsProof { piece.written = part.written }
    } else {
      piece = self.piece(of: held[place].state, question, piece)
    }
    if question.wantsProof { piece.proof = held[place].prove(isLast: piece.next == nil) }
    activity.note(entryCount, now: now)
    piece.isBusy = activity.isBusy && !hasIdleTime
    if piece.next == nil { giveUp(place) }
    return .piece(piece)
  }

  /// Holds the state of a shard after the entry at `index`, and returns its first piece.
  mutating func begin(
    _ question: BackupQuestion, of shard: ShardID, _ state: HeldShard, _ group: GroupID,
    _ identity: GroupIdentity, index: LogIndex, isOlder: Bool = false, now: UInt64
  ) -> BackupAnswer {
    // A repeated request may have waited for its read together with the first.
    if let answer = answer(question, of: shard, now: now) { return answer }
    guard held.count(where: { $0.question.cut == question.cut }) < Self.countMax,
      held.count < Self.countMax * (CutRequest.heldMax + 1)
    else { return .busy }
    var head = BackupPiece(
      group: group, identity: identity, logIndex: index.rawValue, clock: state.clock,
      changes: state.changes)
    head.level = state.level
    head.isOlder = isOlder
    let census = ShardCensus(isForRDB: question.dialect != nil)
    held.append(
      Held(
        question: question, shard: shard, state: state, census: census, head: head,
        entryCount: entryCount, usedAt: now))
    return answer(question, of: shard, now: now) ?? .lost
  }

  /// Postpones the expiry of the shard with this ticket, or of all shards of the cut with it.
  mutating func keep(_ ticket: UInt64, now: UInt64) {
    for index in held.indices
    where held[index].question.ticket == ticket || held[index].question.cut == ticket {
      held[index].usedAt = now
    }
  }

  /// Drops the shards of a cut that its backup has given up.
  mutating func release(cut: UInt64) {
    if bugs.contains(.backupTicketsRepeat) { return }
    while let place = held.firstIndex(where: { $0.question.cut == cut }) { giveUp(place) }
  }

  /// Drops shards that no backup has asked for lately.
  mutating func expire(now: UInt64) {
    while let place = held.firstIndex(where: { deadline(of: $0) <= now }) {
      giveUp(place)
    }
  }

  /// Drops everything when memory becomes low.
  mutating func memoryChanged(isShort: Bool) {
    self.isShort = isShort
    while isShort, !held.isEmpty { giveUp(held.count - 1) }
  }

  var hasDiscarded: Bool { !discarded.isEmpty }

  mutating func takeDiscarded() -> [any Sendable] {
    defer { discarded = [] }
    return discarded
  }

  private mutating func giveUp(_ place: Int) { discarded.append(held.remove(at: place).state) }

  private func piece(
    of state: HeldShard, _ question: BackupQuestion, _ head: BackupPiece
  ) -> BackupPiece {
    var piece = head
    var writer = ByteWriter(reserving: pieceBytesMax)
    var last: UnsafeRawBufferPointer?
    var looksLeft = Self.looksMax
    let start = question.after.map { BackupCursor($0) }
    if let start, let element = start.element {
      let next = state.withElement(of: start.key) {
        addMore(of: $0, from: element, state, &piece, &writer)
      }
      if case .some(.some(let next)) = next {
        piece.next = BackupCursor(key: start.key, element: next).bytes
        piece.records = writer.bytes
        return piece
      }
    }
    state.forEach(after: start?.key) { element in
      let isChanged = question.since.map { element.marks.modified > $0 } ?? true
      let size = element.key.count + (isChanged ? element.value.count : 0)
      guard looksLeft > 0, writer.count == 0 || writer.count + size <= pieceBytesMax else {
        // The piece may have only the end of a collection.
        if last == nil, bugs.contains(.backupEndsAtCollection) { return false }
        piece.next =
          BackupCursor(key: last.map { Array($0) } ?? start?.key ?? [], element: nil).bytes
        return false
      }
      looksLeft -= 1
      last = element.key
      if state.isOver(element) { return true }
      if isChanged, element.marks.kind == .string {
        // Copies of the key and the value would cost a small key more than the census does.
        (piece.entries, piece.bytes) = (piece.entries + 1, piece.bytes + size)
        piece.note(valueBytes: element.value.count)
        writer.entry(element)
      } else if isChanged {
        piece.entries += 1
        let (value, next) = state.value(of: element, from: 0)
        piece.bytes += element.key.count + value.count
        piece.note(valueBytes: value.count)
        writer.entry(Array(element.key), value, element.marks)
        if let next, let next = addMore(of: element, from: next, state, &piece, &writer) {
          piece.next = BackupCursor(key: Array(element.key), element: next).bytes
          return false
        }
      } else {
        BackupRecord.write(
          kept: element.key, modified: element.marks.modified, deadline: element.marks.deadline,
          into: &writer)
      }
      return true
    }
    piece.records = writer.bytes
    return piece
  }

  /// Adds elements of a large collection from a number on.
  /// - Returns: the number of the first one that does not fit; `nil`: there is none.
  private func addMore(
    of element: ByteMap.Element, from first: Int, _ state: HeldShard, _ piece: inout BackupPiece,
    _ writer: inout ByteWriter
  ) -> Int? {
    var first = first
    while writer.count < pieceBytesMax {
      let (part, next) = state.value(of: element, from: first)
      piece.bytes += part.count
      piece.note(valueBytes: part.count)
      BackupRecord.write(more: part, of: Array(element.key), into: &writer)
      guard let next else { return nil }
      first = next
    }
    return first
  }
}

extension BackupPiece {
  /// Notes a value, or a part of a collection, that only programs of level 5 may restore.
  fileprivate mutating func note(valueBytes count: Int) {
    if count > Limits.valueBytesMax(at: .smallValues) { level = max(level, .largeValues) }
  }
}

/// Where the next piece of a shard begins: after a key, or within a large collection. Only the
/// process that holds the shard reads it.
private struct BackupCursor {
  let key: [UInt8]
  /// The number of an element of the key; `nil`: after all of it.
  let element: Int?

  init(key: [UInt8], element: Int?) {
    self.key = key
    self.element = element
  }

  init(_ bytes: [UInt8]) {
    var reader = ByteReader(bytes)
    let element = (try? reader.count("element")) ?? 0
    self.element = element > 0 ? element : nil
    key = (try? reader.raw(count: reader.remaining, "key")) ?? []
  }

  var bytes: [UInt8] {
    var writer = ByteWriter()
    writer.varint(element ?? 0)
    writer.raw(key)
    return writer.bytes
  }
}
