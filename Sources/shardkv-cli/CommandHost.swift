import KVBasics
import KVClerk
import KVClient
import KVEventLoop
import KVTransfers

/// This process as the host of a backup, restore, import or export.
final class CommandHost: TransferHost {
  private let clients: Clients
  private var line: ProgressLine
  /// Created by the first write, because the loop keeps its descriptor open, and a live copy makes
  /// a host for each round of requests.
  private var output: BackgroundOutput?

  init(_ clients: Clients, _ line: ProgressLine = ProgressLine()) {
    (self.clients, self.line) = (clients, line)
  }

  var now: Moment { Loop.now() }

  func submit(_ operation: ClerkOperation, timeout: UInt64) -> OperationID {
    clients.submit(operation, timeout: timeout)
  }

  func turn(until deadline: UInt64) -> [Finished] {
    clients.turn(until: deadline).map { ($0.operation, $0.outcome) }
  }

  func beginOutput(_ write: @escaping () throws(Failure) -> Void) {
    if output == nil {
      let created = BackgroundOutput()
      clients.watch(created.wakeup)
      output = created
    }
    output?.begin(write)
  }

  func takeOutputResult() -> Result<Void, Failure>? { output?.takeResult() }

  /// Waits for an output that an interruption has left running.
  func joinOutput() { output?.join() }

  func takeInterruption() -> Bool { !clients.takeSignals().isEmpty }

  func randomNumber() -> UInt64 { .random(in: .min ... .max) }

  func say(_ message: String) {
    line.clear()
    Console.message(message)
  }

  func show(progress: () -> String) { line.show(clients.now.monotonic, progress) }

  /// Removes the progress line.
  func clear() { line.clear() }
}

extension App {
  /// - Parameter patience: how long a group may be unavailable; `nil`: as long as one request.
  func transferClient(_ host: CommandHost, patience: UInt64? = nil) throws(Failure)
    -> TransferClient
  {
    TransferClient(
      host, try configurationWithGroups(), timeout: timeout, patience: patience ?? timeout)
  }

  /// The value of `--timeout` if it is given, else this time, in nanoseconds.
  func patience(seconds: UInt64) -> UInt64 {
    parsed.isGiven("timeout") ? timeout : seconds * 1_000 * nanosecondsPerMillisecond
  }
}
