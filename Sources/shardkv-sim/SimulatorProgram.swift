import Glibc
import KVArguments
import KVBasics
import KVJSON
import KVSimulation

/// The command line of `shardkv-sim`.
enum SimulatorProgram {
  /// What the program's exit code says.
  enum ExitCode {
    static let fine: Int32 = 0
    static let wrongResult: Int32 = 3
    static let noProgress: Int32 = 4
    static let trap: Int32 = 5
    static let usage: Int32 = 64
  }

  private static let focusFlag = Flag(
    "focus", value: "WHAT",
    help: "Use with every seed what only some use: parts (of long commands), transactions, "
      + "pipelines, stored-log, memory, fields, namespaces, follower-reads or databases; or a "
      + "run of another kind: transfers (backups and restores) or links (cut links and "
      + "restarts). Default: what the planted bug needs")

  static let table = CommandLineTable(
    program: "shardkv-sim",
    summary: "Runs whole clusters in virtual time under faults, and checks what clients saw.",
    examples: [
      "shardkv-sim run --seeds 100", "shardkv-sim run --seeds 200 --bug stale-read",
      "shardkv-sim replay 42 --trace", "shardkv-sim check history.jsonl",
    ],
    commands: [
      Command(
        "run", summary: "Run many seeds, each in its own process",
        flags: [
          Flag("seeds", value: "N", help: "How many seeds (default: 100, no limit with --minutes)"),
          Flag("minutes", value: "M", help: "Start no further seed after M minutes"),
          Flag("first", value: "SEED", default: "1", help: "The first seed"),
          Flag("jobs", value: "J", help: "Processes at once (default: one per core)"),
          Flag("seconds", value: "S", default: "60", help: "Virtual seconds of each seed"),
          Flag(
            "seed-timeout", value: "TIME", default: "5m",
            help: "Real time for one seed; then it is killed and counts as no progress"),
          Flag(
            "verify-replays", value: "N", default: "50",
            help: "Repeat 1 in N seeds in a new process and compare the traces; 0: none"),
          Flag("bug", value: "NAME", help: "Plant a bug and stop at the first seed that finds it"),
          focusFlag,
          Flag("json", help: "Print the totals as JSON"),
        ],
        details: "Exit codes: 0 fine, 3 a wrong result, 4 no progress, 5 a trap."),
      Command(
        "replay", operands: "SEED", count: 1...1, summary: "Run one seed in this process",
        flags: [
          Flag("seconds", value: "S", default: "60", help: "Virtual seconds"),
          Flag("bug", value: "NAME", help: "Plant a bug"),
          focusFlag,
          Flag("trace", help: "Print everything that happens"),
        ]),
      Command(
        "check", operands: "FILE", count: 1...1,
        summary: "Check whether a history of bench --history is linearizable; - is standard input",
        flags: [
          Flag(
            "steps", value: "N", default: "20000000",
            help: "Steps per key after which the verdict is 'undecided'"),
          Flag("json", help: "Print the verdict as JSON"),
        ],
        details: "Exit codes: 0 linearizable, 3 not linearizable, 4 undecided."),
      MachinesCommand.command,
      Command("bugs", summary: "List the bugs that can be planted, one per line"),
      Command(
        "cost", operands: "LOAD OPERATIONS", count: 2...2,
        summary: "Run a number of operations of one kind, for a profiler",
        details: "LOAD is one of: \(CostCommand.names). Both operands may be lists with commas: "
          + "then each pair runs in a process of its own, and is printed with that process ID."),
    ])

  /// Says what is wrong with the command line, and ends the program.
  static func complain(_ error: UsageError) -> Never {
    LineOutput.write(error.description, toError: true)
    exit(ExitCode.usage)
  }

  static func run(_ command: ParsedCommand) throws(UsageError) -> Int32 {
    switch command.command {
    case "bugs":
      for bug in PlantedBug.searchable { LineOutput.write(bug.name) }
      return ExitCode.fine
    case "check":
      return try CheckCommand(command).run()
    case "replay":
      return try replay(command)
    case "machines":
      return try MachinesCommand(command).run()
    case "cost":
      return try CostCommand(command).run()
    default:
      var range = try SeedRange(command)
      return range.run()
    }
  }

  static func focus(_ command: ParsedCommand) throws(UsageError) -> SwarmOptions.Focus? {
    if let name = try command.choice("focus", of: SwarmOptions.Focus.allCases.map(\.rawValue)) {
      return SwarmOptions.Focus(rawValue: name)
    }
    return try bug(command).flatMap { SwarmOptions.Focus(toFind: $0) }
  }

  /// The planted bug that `--bug` names, if any.
  static func bug(_ command: ParsedCommand) throws(UsageError) -> PlantedBug? {
    try command.choice("bug", of: PlantedBug.searchable.map(\.name)).flatMap(PlantedBug.init(name:))
  }

  static func code(of failure: SimulationFailure?) -> Int32 {
    switch failure?.kind {
    case nil: ExitCode.fine
    case .wrongResult: ExitCode.wrongResult
    case .noProgress: ExitCode.noProgress
    }
  }

  private static func replay(_ command: ParsedCommand) throws(UsageError) -> Int32 {
    guard let seed = UInt64(command.operands[0]) else {
      throw UsageError("'\(command.operands[0])' is not a seed; expected a whole number")
    }
    let result = Worker.simulate(
      seed: seed, seconds: try command.integer("seconds", in: 8...100_000) ?? 60,
      bugs: try bug(command).map { [$0] } ?? [], focus: try focus(command),
      tracer: command.isOn("trace") ? { LineOutput.write($0) } : nil,
      describe: { LineOutput.write("seed \(seed): \($0)") })
    LineOutput.write("totals: \(result.totals)")
    LineOutput.write("seed \(seed): \(result.failure?.description ?? "fine")")
    LineOutput.write("seed \(seed): trace \(hexadecimal(result.traceHash))")
    return code(of: result.failure)
  }

  static func hexadecimal(_ hash: UInt64) -> String {
    let digits = String(hash, radix: 16)
    return String(repeating: "0", count: 16 - digits.count) + digits
  }
}
