import KVBasics

/// Shows progress in a line that is updated in place on a terminal.
struct ProgressLine {
  private static let renewal = 200 * nanosecondsPerMillisecond
  private static let reportInterval = 10_000 * nanosecondsPerMillisecond

  private let isRenewed: Bool
  private let isReported: Bool
  private var next: UInt64?
  private var isThere = false

  /// - Parameters:
  ///   - isWanted: whether to show it on a terminal.
  ///   - isReported: whether to print a line from time to time if there is no terminal.
  init(isWanted: Bool = true, isReported: Bool = false) {
    isRenewed = isWanted && Console.messagesAreOnTerminal
    self.isReported = isReported && !Console.messagesAreOnTerminal
  }

  /// `now` is monotonic. Skips an update that would block, because open requests would time out.
  mutating func show(_ now: UInt64, _ text: () -> String) {
    if isRenewed, now >= next ?? 0 {
      next = now + Self.renewal
      if Console.messagesAreStalled { return }
      isThere = true
      Console.progress(text())
    } else if isReported, now >= next ?? .max {
      next = now + Self.reportInterval
      if !Console.messagesAreStalled { Console.message(text()) }
    } else if next == nil {
      next = now + Self.reportInterval
    }
  }

  func clear() { if isThere { Console.progress("") } }
}
