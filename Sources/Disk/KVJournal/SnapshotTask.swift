import KVBasics
import KVRaftMessages

/// Writes one snapshot for a ``BackgroundWorker``.
struct SnapshotTask: Sendable {
  /// The result of ``advance(_:)``.
  enum Advance {
    /// There are new effects, or the task waits for the next section.
    case goesOn(isSectionTaken: Bool)
    case done(BackgroundResult)
    case unreadable(BackgroundResult)
  }

  private(set) var writer: SnapshotWriter
  /// Provides the sections of this replica's state; `nil` after the last one.
  private var capture: (any SnapshotCapture)?
  /// Restores a state from received sections.
  private var restorer: (any SnapshotRestorer)?
  private var machine: (any Sendable)?
  private let isReceived: Bool
  /// Received sections that are not processed yet.
  private var received: [(bytes: [UInt8], isLast: Bool)] = []
  private var sectionCount = 0

  /// A section that was written. The next one reuses its memory.
  private var section: [UInt8] = []
  /// The effects to perform before anything else.
  private(set) var effects: [FileEffect] = []
  /// Whether the temporary file exists.
  private(set) var isCreated = false
  private var isBegun = false
  /// Whether `effects` are the last ones.
  private(set) var isFinished = false
  private var startedAt: UInt64 = 0
  /// In monotonic nanoseconds.
  private(set) var restsUntil: UInt64 = 0

  init(_ writer: SnapshotWriter, capture: any SnapshotCapture) {
    self.writer = writer
    self.capture = capture
    isReceived = false
  }

  init(_ writer: SnapshotWriter, restorer: any SnapshotRestorer) {
    self.writer = writer
    self.restorer = restorer
    isReceived = true
  }

  mutating func receive(_ bytes: [UInt8], isLast: Bool) {
    if isReceived { received.append((bytes, isLast)) }
  }

  /// Reports that the first of `effects` is done.
  mutating func performed(_ now: UInt64, restFactor: Double) {
    switch effects.removeFirst() {
    case .create: isCreated = true
    // The last write of a section is its content.
    case .write(_, _, let bytes): section = bytes
    default: break
    }
    guard effects.isEmpty, !isReceived, now > startedAt else { return }
    restsUntil = now + UInt64(Double(now - startedAt) * restFactor)
  }

  /// Determines the next effects. Call this when `effects` is empty.
  mutating func advance(_ now: UInt64) -> Advance {
    startedAt = now
    if !isBegun {
      isBegun = true
      effects = [writer.create()] + writer.begin()
      return .goesOn(isSectionTaken: false)
    }
    if isFinished {
      let written = writer.written
      return .done(machine.map { .received(written, machine: $0) } ?? .written(written))
    }
    return isReceived ? takeSection() : nextSection()
  }

  private mutating func nextSection() -> Advance {
    if capture?.nextSection(into: &section) == true {
      effects = writer.add(section)
      // Release this reference, so that the array has a single owner again when the effects are
      // done.
      section = []
    } else {
      capture = nil
      finish()
    }
    return .goesOn(isSectionTaken: false)
  }

  private mutating func takeSection() -> Advance {
    guard !received.isEmpty else { return .goesOn(isSectionTaken: false) }
    let section = received.removeFirst()
    do {
      try restorer?.consume(section.bytes)
      if section.isLast { try restore() }
    } catch {
      return .unreadable(
        .unreadable(writer.metadata.last, section: sectionCount, reason: "\(error)"))
    }
    sectionCount += 1
    effects = writer.add(section.bytes)
    if section.isLast { finish() }
    return .goesOn(isSectionTaken: true)
  }

  private mutating func restore() throws(ByteError) {
    machine = try restorer?.finish()
    restorer = nil
  }

  private mutating func finish() {
    effects += writer.finish()
    isFinished = true
  }
}
