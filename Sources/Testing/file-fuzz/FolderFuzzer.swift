import KVBasics
import KVControllerService
import KVFuzzing
import KVJournal
import KVNode
import KVRaftMessages
import KVReplicaRecovery
import KVServices
import KVShardMap
import KVShardService
import Raft

/// Damages data folders and reads them. The memory for reading must be limited by the size of the
/// folder, everything that is read must have been written at some time, and it must be the same
/// after the repairs. A refusal must have a reason.
struct FolderFuzzer: InputPlayer {
  static var program: StaticString { "file-fuzz" }
  static var summary: String { "gives damaged files to the code that reads data folders" }

  let seed: UInt64
  private let lives: [Life]
  private var counts = [Int](repeating: 0, count: FolderFuzzer.names.count)
  private var worstShare = 0.0

  init(seed: UInt64) {
    self.seed = seed
    var random = SeededGenerator(seed: seed ^ 0x666F_6C64_6572)
    lives = (0..<Self.lifeCount).map { number in
      do throws(Finding) {
        return try Life(&random)
      } catch {
        fatalError("invariant broken: life \(number) of seed \(seed): \(error)")
      }
    }
  }

  private static let lifeCount = 64

  /// Makes a damaged folder, and says whether its checksums were corrected.
  private func input(_ random: inout SeededGenerator) -> (life: Life, folder: FolderBytes, Bool) {
    let life = random.element(of: lives)
    var folder = life.folder
    if random.chance(0.02) { return (life, folder, false) }
    Damage.apply(to: &folder, &random)
    let isSealed = random.chance(0.5)
    if isSealed {
      for name in folder.names {
        var bytes = folder[name] ?? []
        Seals.renew(&bytes)
        folder[name] = bytes
      }
    }
    return (life, folder, isSealed)
  }

  mutating func play(_ number: Int) throws(Finding) {
    var random = Self.generator(seed: seed, number: number)
    let (life, folder, isSealed) = input(&random)
    if random.chance(0.3) { try inspect(folder) }
    let before = MemoryGauge.shared?.allocatedBytes ?? 0
    let found: Recovery
    do throws(RecoveryError) {
      found = try Journal.recover(folder.reader, settings: Life.settings)
    } catch {
      count(error)
      guard !error.description.isEmpty else {
        throw Finding(description: "a refusal without a reason")
      }
      return
    }
    let zeros = Self.zeros(found.repairs)
    try measure(before, folder, zeros)
    if !isSealed {
      for entry in found.state.entries where !life.entries.contains(entry) {
        throw Finding(description: "entry \(entry.id) was never written")
      }
    }
    try readSnapshot(found, folder)
    count(found)
    if random.chance(0.1) { try start(found, folder) }
    if zeros > FolderBytes.fileBytesMax {
      counts[12] += 1
    } else {
      try goOn(found, folder)
    }
  }

  /// Checks that an inspection of the folder finds the same as the recovery, and that every
  /// snapshot and record can be shown.
  private mutating func inspect(_ folder: FolderBytes) throws(Finding) {
    let before = MemoryGauge.shared?.allocatedBytes ?? 0
    guard let report = try? JournalReport(folder.reader, settings: Life.settings) else {
      counts[17] += 1
      return
    }
    try measure(before, folder, 0)
    switch report.outlook {
    case .refused:
      guard !report.findings.isEmpty || !report.unreadable.isEmpty else {
        throw Finding(description: "a folder is refused although no fault was found")
      }
    case .starts(let start):
      let isCut = start.notes.contains { $0.contains("neither votes nor counts") }
      let isOrdered = report.others.contains { $0.kind == .discard }
      guard !isCut || isOrdered || !report.findings.isEmpty else {
        throw Finding(description: "a log is cut although no fault was found")
      }
    }
    counts[report.findings.isEmpty ? 15 : 16] += 1
    for segment in report.segments {
      let file = FolderReader.File(name: segment.name, size: segment.size)
      guard segment.problem == nil, var records = try? RecordStream(folder.reader, file) else {
        continue
      }
      var entries = 0
      while let record = try? records.next() {
        if record.type == "entry", record.offset < segment.usedBytes { entries += 1 }
      }
      guard entries == segment.entries else {
        throw Finding(description: "\(segment.name) has \(segment.entries) entries, not \(entries)")
      }
    }
    for snapshot in report.snapshots where snapshot.problem == nil {
      let isRestored = (try? SnapshotContents(snapshot, folder.reader)) != nil
      counts[isRestored ? 18 : 19] += 1
    }
  }

  /// Starts a node from the recovered data. The node may refuse the state in its snapshot.
  private mutating func start(_ found: Recovery, _ folder: FolderBytes) throws(Finding) {
    var now = Moment(monotonic: 1 << 40, wall: 1 << 40)
    do throws(NodeRecoveryError) {
      let kind: any NodeService.Type =
        found.identity.group == .none ? ControllerService.self : ShardGroupService.self
      var node = try Node(
        recovery: found, folder: folder.reader, as: kind, settings: NodeSettings(), seed: seed,
        now: now)
      turn(&node, &now)
      counts[13] += 1
    } catch {
      counts[14] += 1
      guard !error.description.isEmpty else {
        throw Finding(description: "a refusal without a reason")
      }
    }
  }

  /// Runs the node long enough for an election.
  private func turn(_ node: inout Node, _ now: inout Moment) {
    for _ in 0..<3 {
      now.monotonic += 1_000 * nanosecondsPerMillisecond
      _ = node.turn(now, [])
    }
  }

  /// Performs the repairs and reads the folder again. Then writes an entry and reads it once more.
  private func goOn(_ found: Recovery, _ folder: FolderBytes) throws(Finding) {
    // No real journal reaches such a number.
    guard found.state.trust.doubts < 1 << 62 else { return }
    var repaired = folder
    try repaired.perform(found.repairs + found.syncs)
    var again = try recovered(repaired, "after its repairs")
    guard isSame(again.state, found.state) else {
      throw Finding(
        description:
          "the state differs after the repairs: \(text(again.state)), not \(text(found.state))")
    }
    // Raft does the same: if the log ends before the snapshot, the next entry follows the log.
    let last = again.state.entries.last?.id ?? again.state.snapshot?.last ?? .zero
    let highest = max(last.term, again.state.hardState.term)
    // No real journal reaches such numbers.
    guard max(highest.rawValue, again.journal.last.index.rawValue) < 1 << 62 else { return }
    let term = highest.next
    let new = Entry(
      id: EntryID(index: again.journal.last.index.next, term: term), kind: .command, stamp: 1,
      payload: [1, 2, 3])
    again.journal.append(hardState: HardState(term: term), entries: [new])
    let (writes, syncs) = again.journal.flush()
    try repaired.perform(writes + syncs)
    let more = try recovered(repaired, "after its next entry")
    guard more.state.entries.last == new, more.state.hardState.term == term else {
      throw Finding(description: "the next entry is lost: \(text(more.state)), wrote \(new.id)")
    }
  }

  private func recovered(_ folder: FolderBytes, _ when: String) throws(Finding) -> Recovery {
    do throws(RecoveryError) {
      return try Journal.recover(folder.reader, settings: Life.settings)
    } catch {
      throw Finding(description: "\(when) the folder is refused: \(error)")
    }
  }

  private func isSame(_ one: RestoredState, _ other: RestoredState) -> Bool {
    one.entries == other.entries && one.hardState == other.hardState
      && one.snapshot == other.snapshot && one.trust == other.trust
  }

  private func text(_ state: RestoredState) -> String {
    "\(state.entries.map(\.id)), \(state.hardState), snapshot "
      + (state.snapshot.map { "\($0.last)" } ?? "none") + ", \(state.trust)"
  }

  private func readSnapshot(_ found: Recovery, _ folder: FolderBytes) throws(Finding) {
    guard let snapshot = found.snapshot else { return }
    for section in 0..<snapshot.sectionCount {
      guard let place = found.journal.readSection(section, of: snapshot.metadata.last) else {
        throw Finding(description: "section \(section) of the snapshot has no position")
      }
      guard let bytes = try? folder.reader.read(place),
        (try? Journal.decodeSection(bytes)) != nil
      else { throw Finding(description: "section \(section) was checked, but cannot be read") }
    }
  }

  /// The size to which the repairs extend a file with zeros: its header may promise more bytes than
  /// the disk has.
  private static func zeros(_ repairs: [FileEffect]) -> Int {
    repairs.reduce(0) { end, effect in
      guard case .write(_, let offset, let bytes) = effect else { return end }
      return max(end, Int(clamping: offset) + bytes.count)
    }
  }

  /// Checks the allocated memory. The recovery needs memory for what it reads, and for zeros that
  /// it writes.
  private mutating func measure(
    _ before: Int, _ folder: FolderBytes, _ zeros: Int
  ) throws(Finding) {
    guard let gauge = MemoryGauge.shared else { return }
    let allocated = gauge.allocatedBytes - before
    let isLonger = zeros > folder.byteCount
    if !isLonger {
      worstShare = max(worstShare, Double(allocated) / Double(max(1_024, folder.byteCount)))
    }
    let most = Self.allocatedBytesMax + (isLonger ? Self.zerosBytesMax : 0)
    guard allocated <= most + Self.allocatedShareMax * folder.byteCount else {
      throw Finding(
        description: "\(allocated) bytes are allocated for a folder of \(folder.byteCount) bytes")
    }
  }

  private static let allocatedBytesMax = 8_192
  private static let allocatedShareMax = 8
  /// Memory for a block of zeros that is written repeatedly, the last block, and the effects.
  private static let zerosBytesMax = 768 << 10

  // The number of results of each kind.

  private static let names = [
    "read", "with repairs", "last batch in doubt", "damaged", "with a snapshot",
    "refused: not initialised", "refused: initialisation interrupted", "refused: damaged",
    "refused: foreign folder", "refused: newer format", "refused: older format",
    "refused: unreadable", "would become too long", "began", "refused: a snapshot's state",
    "inspected: no fault", "inspected: with faults", "inspected: not a replica",
    "inspected: snapshot with a state", "inspected: snapshot without a state",
  ]

  private mutating func count(_ found: Recovery) {
    counts[0] += 1
    if !found.repairs.isEmpty { counts[1] += 1 }
    switch found.state.trust.cause {
    case .tornTail: counts[2] += 1
    case .damage: counts[3] += 1
    case nil: break
    }
    if found.snapshot != nil { counts[4] += 1 }
  }

  private mutating func count(_ error: RecoveryError) {
    switch error {
    case .notInitialised: counts[5] += 1
    case .initialisationInterrupted: counts[6] += 1
    case .corrupt: counts[7] += 1
    case .foreign: counts[8] += 1
    case .newerFormat: counts[9] += 1
    case .olderFormat: counts[10] += 1
    case .unreadable: counts[11] += 1
    }
  }

  var ends: [(name: String, count: Int)] { Array(zip(Self.names, counts)) }

  var remarks: [String] {
    let hundredths = Int(worstShare * 100)
    return MemoryGauge.shared == nil
      ? []
      : ["at most \(hundredths / 100).\(hundredths % 100 / 10) bytes allocated for each byte read"]
  }

  func text(of number: Int) -> String {
    var random = Self.generator(seed: seed, number: number)
    let (life, folder, isSealed) = input(&random)
    var lines = [
      "a folder of \(folder.byteCount) bytes\(isSealed ? ", with corrected checksums" : "")"
    ]
    for name in Set(folder.names).union(life.folder.names).sorted() {
      guard let bytes = folder[name] else {
        lines.append("  \(name) is missing")
        continue
      }
      let old = life.folder[name] ?? []
      let places = (0..<min(bytes.count, old.count)).filter { bytes[$0] != old[$0] }
      lines.append(
        "  \(name): \(bytes.count) bytes, before \(old.count), changed at \(places.prefix(20))")
    }
    return lines.joined(separator: "\n")
  }
}
