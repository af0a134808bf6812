import KVBasics

/// Turns the bytes of a master's stream of changes into steps for the cluster. A transaction of the
/// source stays in one step, unless it is very large or contains a sweep.
package struct ChangeBatcher: Sendable {
  package struct Write: Equatable, Sendable {
    package let command: [[UInt8]]
    /// The position after it.
    package let end: StreamPosition
  }

  /// Either writes or a sweep, or only a later position.
  package struct Step: Equatable, Sendable {
    package var writes: [Write] = []
    package var sweep: ChangeTranslation.Sweep?
    package var end: StreamPosition
  }

  /// The size of a step: as a rule, and within a transaction of the source.
  private static let usual: (commands: Int, bytes: Int) = (2_048, 1 << 20)
  private static let most: (commands: Int, bytes: Int) = (16_000, 8 << 20)

  private let isOnlyMaster: Bool
  private var parser: ChangeParser = ChangeParser()
  /// Everything that was read since the last step, and its size in bytes.
  private var open: Step
  private var bytes: Int = 0
  private var isInTransaction: Bool = false
  /// The writes and the position before the present transaction.
  private var beforeTransaction: (count: Int, bytes: Int, end: StreamPosition)
  /// What follows ``open`` and must wait for it.
  private var held: Result<Step, Failure>?

  /// - Parameter isOnlyMaster: whether the master has all keys of the source.
  package init(from position: StreamPosition, isOnlyMaster: Bool) {
    self.isOnlyMaster = isOnlyMaster
    open = Step(end: position)
    beforeTransaction = (0, 0, position)
  }

  /// Call this only after ``next()`` has returned `nil`, or memory is not bounded.
  package mutating func append(_ bytes: [UInt8]) { parser.append(bytes) }

  /// The next step; `nil`: more bytes are needed. Throws at a command that cannot be copied, after
  /// all steps before it.
  package mutating func next() throws(Failure) -> Step? {
    while case nil = held {
      let limit: (commands: Int, bytes: Int) = isInTransaction ? Self.most : Self.usual
      if open.writes.count >= limit.commands || bytes >= limit.bytes {
        return isInTransaction && beforeTransaction.bytes > 0 ? takeBeforeTransaction() : takeAll()
      }
      do {
        guard let (words, size) = try parser.next() else {
          if isInTransaction { return beforeTransaction.bytes > 0 ? takeBeforeTransaction() : nil }
          return bytes > 0 ? takeAll() : nil
        }
        add(
          try ChangeTranslation(words, database: open.end.database, isOnlyMaster: isOnlyMaster),
          size: size)
      } catch {
        held = .failure(error)
      }
    }
    if bytes > 0 { return takeAll() }
    guard let step = try held?.get() else { return nil }
    (held, open.end, beforeTransaction.end) = (nil, step.end, step.end)
    return step
  }

  private mutating func add(_ change: ChangeTranslation, size: Int) {
    var end: StreamPosition = open.end
    end.offset += UInt64(size)
    switch change {
    case .nothing: break
    case .select(let database): end.database = database
    case .transaction(let isOpen):
      if isOpen { beforeTransaction = (open.writes.count, bytes, open.end) }
      isInTransaction = isOpen
    case .write(let command): open.writes.append(Write(command: command, end: end))
    case .sweep(let sweep):
      held = .success(Step(sweep: sweep, end: end))
      return
    }
    (open.end, bytes) = (end, bytes + size)
  }

  private mutating func takeAll() -> Step {
    defer { (open.writes, bytes, beforeTransaction) = ([], 0, (0, 0, open.end)) }
    return open
  }

  private mutating func takeBeforeTransaction() -> Step {
    let step: Step = Step(
      writes: Array(open.writes[..<beforeTransaction.count]), end: beforeTransaction.end)
    open.writes.removeFirst(beforeTransaction.count)
    bytes -= beforeTransaction.bytes
    beforeTransaction = (0, 0, step.end)
    return step
  }
}
