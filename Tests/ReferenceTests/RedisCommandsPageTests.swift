import KVRedisCommands
import Testing

struct RedisCommandsPageTests {
  @Test func thePageHasAllCommands() throws {
    var page = GeneratedPage(
      "Redis commands", source: "Sources/Redis/KVCommandList/CommandList/commands.txt",
      """
      The Redis commands that nodes support, and [those of Redis 7.4 that they do
      not](#not-supported). Their arguments and replies are those of Redis 7.4, except for [these
      differences](redis.md#differences-from-redis). *Right* is what a
      [user](rules.md#rights) needs. *Level* is the [feature
      level](compatibility.md#versions-and-feature-levels) that an upgraded cluster must have
      confirmed.
      """)
    let commands = CommandTable.standard.all.filter { $0.subcommands.isEmpty }
    for (group, members) in Dictionary(grouping: commands, by: \.group.rawValue)
      .sorted(by: { $0.key < $1.key })
    {
      page.heading(2, group)
      page.table(["Command", "What it does", "Time", "Right", "Level"], members.map(row))
    }
    page.heading(2, "Not supported")
    let unserved = CommandTable.unserved.flatMap(\.names).map { spelled(String($0)) }
    page.paragraph(unserved.sorted().joined(separator: ", ") + ".")
    try page.expect(at: "docs/reference/redis-commands.md")
  }

  private func row(_ command: CommandDescription) -> [String] {
    [
      spelled(command.name), command.summary, command.complexity, "\(command.right)",
      command.level.rawValue == 0 ? "" : "\(command.level)",
    ]
  }

  private func spelled(_ name: String) -> String {
    "`\(name.uppercased().replacing("|", with: " "))`"
  }
}
