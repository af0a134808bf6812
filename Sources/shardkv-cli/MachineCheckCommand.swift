import Glibc
import KVArguments
import KVBasics
import KVClusterView
import KVJSON

extension App {
  /// How often the replicas are asked again whether they have stored the probe.
  private static let storeAttempts = 10
  /// How long to wait without `--wait` for a report on files that were edited just before.
  private static let reportNanoseconds = 10_000 * nanosecondsPerMillisecond
  /// How long a refused login is repeated. A machine reads a new password file within that time.
  private static let loginNanoseconds = 4_000 * nanosecondsPerMillisecond
  private static let missingReport = "It has not reported yet that its newest settings are right."
  /// How long `--wait` goes on while no node answers. The machine that the command asks may still
  /// be starting, but wrong addresses or certificates would keep it waiting for ever.
  private static let silenceNanoseconds = 30_000 * nanosecondsPerMillisecond

  /// `machines check HOST`. With `--wait`, only a given `--timeout` limits the time for which
  /// it waits for a cluster that answers.
  func checkMachine() throws -> ExitCode {
    guard parsed.operands.count == 2 else { throw UsageError("'machines check' needs one host") }
    guard !parsed.isOn("dry-run") else { throw UsageError("--dry-run needs a change to try") }
    let name = trimmed(parsed.operands[1])
    let deadline = parsed.isGiven("timeout") ? clients.now.monotonic + timeout : .max
    var line = ProgressLine(isReported: true)
    if parsed.isOn("wait") { clients.catchSignals([SIGINT, SIGTERM]) }
    let begunAt = clients.now.monotonic
    var (answeredAt, mayChange) = (begunAt, true)
    func look() throws(Failure) -> [String] {
      do throws(Failure) {
        let found = try self.obstacles(toStopping: name, since: begunAt)
        (answeredAt, mayChange) = (clients.now.monotonic, found.mayChange)
        return found.sentences
      } catch {
        let isPatient =
          deadline < .max || clients.now.monotonic < answeredAt + Self.silenceNanoseconds
        guard error.code == .unavailable, clients.turnedAway?.code != .tlsRequired,
          parsed.isOn("wait"),
          isPatient
        else { throw error }
        return [error.message]
      }
    }
    func firstLook() throws(Failure) -> [String] {
      while true {
        do throws(Failure) {
          return try look()
        } catch {
          guard clients.turnedAway?.code?.isDenial == true,
            clients.pause(milliseconds: 500, before: begunAt + Self.loginNanoseconds)
          else { throw error }
        }
      }
    }
    var obstacles = try firstLook()
    while obstacles == [Self.missingReport],
      clients.pause(milliseconds: 250, before: begunAt + Self.reportNanoseconds)
    {
      obstacles = try look()
    }
    while let first = obstacles.first, parsed.isOn("wait"), mayChange {
      line.show(clients.now.monotonic) { "Waiting: \(first)" }
      guard clients.takeSignals().isEmpty else { throw Failure(.interrupted, "stopped waiting") }
      guard clients.pause(milliseconds: 500, before: deadline) else { break }
      obstacles = try look()
    }
    line.clear()
    show(
      .fields([
        "mayStop": .bool(obstacles.isEmpty), "problems": .array(obstacles.map { .string($0) }),
      ]), ["\(name) \(obstacles.isEmpty ? "may" : "must not") be stopped now."] + obstacles)
    return obstacles.isEmpty ? .done : .no
  }

  /// An idle group shows only after a write which of its replicas store.
  private func obstacles(toStopping name: String, since begunAt: UInt64) throws(Failure)
    -> (sentences: [String], mayChange: Bool)
  {
    let report = try examine()
    if let denial = report.denial { throw Failure(.usage, denial) }
    let elapsed = Int((clients.now.monotonic - begunAt) / nanosecondsPerMillisecond)
    var view = try clusterView(needsConfiguration: false)
    guard let check = StopCheck(name, in: view) else {
      guard view.view(of: .none)?.leader != nil else {
        return (["The controllers have no leader."], true)
      }
      throw Failure(.usage, "there is no machine '\(name)': see 'shardkv-cli machines'")
    }
    for _ in 0..<Self.storeAttempts where check.awaitsWrite(in: view) {
      clients.pause(milliseconds: 100)
      view = try clusterView(needsConfiguration: false)
    }
    let found = check.obstacles(in: view) + report.failures.map { "A write has failed at \($0)." }
    if found.isEmpty, check.awaitsReport(in: view.machines, after: elapsed) {
      return ([Self.missingReport], true)
    }
    guard parsed.isOn("wait"), check.keepsOnlyCopy(in: view) else { return (found, true) }
    let advice =
      "The cluster is set to one replica, so waiting cannot help: each stop of \(name) interrupts "
      + "its clients. Restart it without the check."
    return (found + [advice], false)
  }
}
