import CKVLinux
import Glibc
import KVArguments
import KVSimulation

/// `shardkv-sim cost`. Under a profiler, preparing the cluster takes much longer than a load, so
/// several runs are forked from one prepared process.
struct CostCommand {
  private typealias ExitCode = SimulatorProgram.ExitCode

  static let names = CostRun.Load.allCases.map(\.rawValue).joined(separator: ", ")

  private var runs: [(load: CostRun.Load, count: Int)] = []

  init(_ command: ParsedCommand) throws(UsageError) {
    let lists = command.operands.map { $0.split(separator: ",", omittingEmptySubsequences: false) }
    for name in lists[0] {
      guard let load = CostRun.Load(rawValue: String(name)) else {
        throw UsageError("there is no load '\(name)'; use one of: \(Self.names)")
      }
      for number in lists[1] {
        guard let count = Int(number), (0...1_000_000).contains(count) else {
          throw UsageError("'\(number)' is not a number of operations from 0 to 1000000")
        }
        runs.append((load, count))
      }
    }
  }

  /// - Returns: the exit code, also in each forked process.
  func run() -> Int32 {
    do {
      let perform = try CostRun.prepare()
      // Nothing is allocated between the forks, so that all runs begin with the same heap.
      var children = [pid_t](repeating: 0, count: runs.count)
      for (index, (load, count)) in runs.enumerated() {
        let child = runs.count == 1 ? 0 : linux_fork()
        if child == 0 {
          try perform(load, count)
          return ExitCode.fine
        }
        var status: Int32 = 0
        guard child > 0, waitpid(child, &status, 0) == child, status == 0 else {
          throw LabFailure("the process for \(load.rawValue) has failed")
        }
        children[index] = child
      }
      for ((load, count), child) in zip(runs, children) {
        LineOutput.write("\(load.rawValue) \(count) \(child)")
      }
      return ExitCode.fine
    } catch {
      LineOutput.write("\(error)", toError: true)
      return ExitCode.noProgress
    }
  }
}
