import Foundation
import KVArguments
import Testing

/// Manuals and completions, held against the programs that read them, where those are installed.
struct ShellTextTests {
  static let table = CommandLineTable(
    program: "some-thing", summary: "does 'things'",
    examples: ["some-thing get a       # \"print\" it", ".hidden"],
    flags: [
      Flag("endpoints", short: "e", value: "HOST:PORT,…", default: "h:1", help: "Where: there.")
    ],
    commands: [
      Command(
        "get", operands: "KEY", count: 1...1, summary: "Reads a key's value [quickly].",
        flags: [way, Flag("quiet", short: "q", help: "Say less.")],
        details: """
            It is read from
            the leader.
              like this
            Example: some-thing get ~a\\b
          """),
      Command(
        "put", operands: "KEY VALUE", count: 2...2, summary: "Writes: a key.",
        flags: [Flag("from", value: "FILE", help: "Its 'value'.")]),
      Command("file", operands: "show|check FILE", count: 2...2, summary: "Looks at a file."),
      .completion(of: "some-thing"),
    ], footer: "EXIT CODES\n  0  done    64  usage\nMore: there")

  static let way = Flag(
    "way", value: "NAME", default: "fast", choices: ["fast", "slow"], help: "How: fast or slow.")

  /// What a program prints, on both streams, that gets `input` on its standard input.
  static func output(of program: String, _ arguments: [String], input: String) throws -> String {
    let process = Process()
    let (before, after) = (Pipe(), Pipe())
    process.executableURL = URL(filePath: program)
    process.arguments = arguments
    process.standardInput = before
    process.standardOutput = after
    process.standardError = after
    try process.run()
    try before.fileHandleForWriting.write(contentsOf: Data(input.utf8))
    try before.fileHandleForWriting.close()
    let text = String(decoding: after.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
    process.waitUntilExit()
    return text
  }

  static func isInstalled(_ program: String) -> Bool {
    FileManager.default.isExecutableFile(atPath: program)
  }

  @Test(.enabled(if: isInstalled("/usr/bin/groff")))
  func groffReadsTheManual() throws {
    let page = Self.table.manual(section: 1).text + "\n"
    let warnings = try Self.output(
      of: "/usr/bin/groff", ["-man", "-ww", "-z", "-Tutf8"], input: page)
    #expect(warnings == "")
    let text = try Self.output(
      of: "/usr/bin/groff", ["-man", "-Tascii", "-P-cbou"], input: page)
    for part in [
      "some-thing - does 'things'", "# \"print\" it", ".hidden", "--endpoints HOST:PORT,...",
      "It is read from the leader.\n", "  0  done    64  usage\n       More: there\n", "get ~a\\b",
      "SHARDKV_WAY",
    ] {
      #expect(text.contains(part), "\(part)\n\(text)")
    }
  }

  @Test(
    .enabled(if: isInstalled("/bin/bash")),
    arguments: [
      ("some-thing ''", "get put file completion --endpoints --help --version"),
      ("some-thing g", "get"), ("some-thing file ''", "show check --endpoints --help"),
      ("some-thing completion f", "fish"),
      ("some-thing get --", "--way --quiet --endpoints --help"), ("some-thing get --way s", "slow"),
      ("some-thing -e h:1 get --way = f", "fast"),
      ("some-thing put a --from ''", "--from --endpoints --help"),
    ])
  func bashCompletes(_ line: String, _ expected: String) throws {
    let script =
      Self.table.completion(for: .bash) + """
        COMP_WORDS=(\(line)) COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
        _some_thing
        echo "${COMPREPLY[*]}"
        """
    #expect(try Self.output(of: "/bin/bash", ["-u"], input: script) == expected + "\n")
  }

  @Test(arguments: [(Shell.zsh, "/usr/bin/zsh"), (.fish, "/usr/bin/fish")])
  func othersReadTheirCompletions(_ shell: Shell, _ program: String) throws {
    let script = Self.table.completion(for: shell)
    for part in ["get", "put", "endpoints", "fast slow", "Reads a key", "show check"] {
      #expect(script.contains(part), "\(script)")
    }
    guard Self.isInstalled(program) else { return }
    #expect(try Self.output(of: program, ["-n"], input: script) == "")
  }

  /// As `source <(some-thing completion zsh)` does it.
  @Test(.enabled(if: isInstalled("/usr/bin/zsh")))
  func zshTakesItsCompletionFromAnySource() throws {
    let script = """
      compdef() { print registered $* }
      \(Self.table.completion(for: .zsh))
      whence -w _some_thing
      """
    #expect(
      try Self.output(of: "/usr/bin/zsh", ["-f"], input: script)
        == "registered _some_thing some-thing\n_some_thing: function\n")
  }

  @Test func aProgramPrintsItsCompletionForKnownShells() throws {
    guard case .run(let known) = Self.table.parse(["completion", "fish"], environment: [:]),
      case .run(let unknown) = Self.table.parse(["completion", "csh"], environment: [:])
    else {
      Issue.record("the command is not understood")
      return
    }
    #expect(try Self.table.completion(known) == Self.table.completion(for: .fish))
    #expect(throws: UsageError("'csh' is not one of: bash, zsh, fish")) {
      try Self.table.completion(unknown)
    }
  }
}
