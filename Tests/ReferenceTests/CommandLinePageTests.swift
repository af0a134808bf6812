import KVArguments
import Testing

@testable import KVLocalCluster
@testable import shardkv_cli
@testable import shardkv_proxy
@testable import shardkv_server

struct CommandLinePageTests {
  @Test func thePageHasAllCommandsAndOptions() throws {
    var page = GeneratedPage(
      "Command line", source: "the programs' tables of commands",
      """
      The commands and options of [shardkv-cli](#shardkv-cli), [shardkv-server](#shardkv-server),
      [shardkv-server local](#shardkv-server-local), which `scripts/cluster.sh` runs, and
      [shardkv-proxy](#shardkv-proxy). `PROGRAM help COMMAND` prints the same. Options that can also
      stand in a settings file are listed under [settings](settings.md).
      """)
    for table in [
      shardkv_cli.commandTable, shardkv_server.options,
      LocalCommands.table(program: "shardkv-server local"), shardkv_proxy.options,
    ] {
      describe(table, in: &page)
    }
    try page.expect(at: "docs/reference/command-line.md")
  }

  private func describe(_ table: CommandLineTable, in page: inout GeneratedPage) {
    page.heading(2, table.program)
    page.paragraph("`\(table.program)` \(table.summary).")
    page.preformatted(table.examples.joined(separator: "\n"))
    describe(table.flags, as: "Option of all commands", in: &page)
    page.preformatted(table.footer)
    for command in table.commands {
      page.heading(3, "\(table.program) \(command.name)")
      let operands = command.operands.isEmpty ? "" : "`\(command.name) \(command.operands)`: "
      page.paragraph(operands + command.summary)
      // A command that takes only a few settings lists them.
      let takesAll = command.flags.count(where: \.isSetting) > 10
      describe(command.flags.filter { !takesAll || !$0.isSetting }, as: "Option", in: &page)
      if takesAll {
        page.paragraph("It also takes the [settings](settings.md) as options.")
      }
      page.preformatted(command.details)
    }
  }

  private func describe(_ flags: [Flag], as title: String, in page: inout GeneratedPage) {
    page.table(
      [title, "Variable", "Meaning"],
      flags.map { flag in
        let short = flag.short.map { "`-\($0)`, " } ?? ""
        let value = flag.placeholder.map { " \($0)" } ?? ""
        let fallback = flag.fallback.map { " Default: `\($0)`." } ?? ""
        return [
          "\(short)`--\(flag.name)\(value)`",
          flag.environmentName.isEmpty ? "" : "`\(flag.environmentName)`", flag.help + fallback,
        ]
      })
  }
}
