import KVArguments
import KVMachineSimulation
import KVMachines

/// `shardkv-sim machines`: runs the supervisor and the planner, seed after seed in this process.
struct MachinesCommand {
  static let command = Command(
    "machines", summary: "Run machines that found, grow and heal a cluster",
    flags: [
      Flag("seeds", value: "N", default: "100", help: "How many seeds"),
      Flag("first", value: "SEED", default: "1", help: "The first seed"),
      Flag("bug", value: "NAME", help: "Plant this bug, and stop at the first seed that finds it"),
      Flag(
        "quiet-day", help: "Instead of faults: a day without any, then a reboot of each machine"),
      Flag("trace", help: "Print all events"),
    ], details: "Bugs: \(MachineBug.allCases.map(\.name).joined(separator: ", ")).")

  private let parsed: ParsedCommand

  init(_ parsed: ParsedCommand) { self.parsed = parsed }

  func run() throws(UsageError) -> Int32 {
    let first = UInt64(try parsed.integer("first", in: 0...1 << 60) ?? 1)
    let count = UInt64(try parsed.integer("seeds", in: 1...1_000_000_000) ?? 100)
    let name = try parsed.choice("bug", of: MachineBug.allCases.map(\.name))
    var bugs = MachineBugs()
    for bug in MachineBug.allCases where bug.name == name { bugs.insert(bug) }
    var failures = 0
    for seed in first..<first + count where bugs.isEmpty || failures == 0 {
      let run = MachineRun(
        seed: seed, bugs: bugs, trace: parsed.isOn("trace") ? { LineOutput.write($0) } : nil)
      do {
        if parsed.isOn("quiet-day") { try run.runQuietDay() } else { try run.run() }
      } catch {
        failures += 1
        LineOutput.write("seed \(seed): \(error)")
      }
    }
    LineOutput.write("failures=\(failures)")
    return failures == 0 ? SimulatorProgram.ExitCode.fine : SimulatorProgram.ExitCode.wrongResult
  }
}
