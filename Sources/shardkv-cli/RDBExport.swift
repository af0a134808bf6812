import Basics
import Clerk
import Cuts
import Glibc
import RDB
import ShardMap

extension App {
  /// How long a group may be unavailable, unless `--timeout` says otherwise.
  private static let exportPatience: UInt64 = 30_000 * nanosecondsPerMillisecond

  /// Writes all keys and functions as an RDB file; to standard output if the path is `-`.
  func exportRDB(to path: String, _ dialect: RDBDialect) throws(Failure) -> ExitCode {
    guard path != "-" || !Console.isTerminal else {
      throw Failure(.usage, "an RDB file is not for a terminal: name a FILE, such as dump.rdb")
    }
    let configuration: Configuration = try configurationWithGroups()
    clients.catchSignals([SIGINT, SIGTERM])
    let file: WholeFile? = path == "-" ? nil : try WholeFile(path)
    var transfer: RDBTransfer = RDBTransfer(
      dialect, patience: parsed.isGiven("timeout") ? timeout : Self.exportPatience,
      seed: .random(in: .min ... .max), now: clients.now.monotonic)
    var line: ProgressLine = ProgressLine(isReported: true)
    defer { release(transfer.takeReleases(isOver: true)) }
    do {
      while !transfer.isDone {
        let bytes: [UInt8] = try nextBytes(of: &transfer, configuration)
        if let file { try file.write(bytes) } else { Console.data(bytes) }
        line.show(clients.now.monotonic) {
          "\(counted(transfer.keys)), \(fixed(transfer.share * 100, 0)) % of the shards"
        }
      }
      try file?.finish()
    } catch {
      line.clear()
      file?.discard()
      let rest: String =
        file == nil ? "The output is incomplete." : "\(path) was not written: run 'export' again."
      throw Failure(error.code, "\(error.message)\n\(rest)")
    }
    line.clear()
    if file != nil { Console.message("\(counted(transfer.keys)) exported to \(path)") }
    return .done
  }

  private func nextBytes(of transfer: inout RDBTransfer, _ first: Configuration) throws(Failure)
    -> [UInt8]
  {
    if clients.now.monotonic < transfer.notBefore {
      release(transfer.takeReleases(isOver: false))
      // Shards may have moved. If the controllers are down, the known owners are tried again.
      _ = try outcomes(of: [.query(nil)], timeout: RDBTransfer.timeout / 4)
      while clients.now.monotonic < transfer.notBefore {
        _ = try turnOfBackup(until: transfer.notBefore)
      }
    }
    let round: [ClerkOperation] = transfer.nextRound(
      clients.configuration ?? first, now: clients.now.monotonic)
    return try transfer.take(
      try outcomes(of: round, timeout: RDBTransfer.timeout), now: clients.now.monotonic)
  }
}
