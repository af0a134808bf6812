import KVProxyOptions
import Testing

@testable import KVSettings

struct SettingsPageTests {
  @Test func thePageHasAllSettings() throws {
    var page = GeneratedPage(
      "Settings", source: "the programs' tables of settings",
      """
      The settings of [nodes](#shardkv-server) and of [the proxy](#shardkv-proxy), with
      those of its modes for [HTTP](#shardkv-proxy-http),
      [Redis](#shardkv-proxy-redis) and [MongoDB](#shardkv-proxy-mongodb). A flag overrides a
      variable, and a variable overrides the TOML file. *Reloads* means that a change of the file
      takes effect without a restart. `shardkv-server settings` and `shardkv-proxy settings MODE`
      print a file to begin with.
      """)
    describeReloads(in: &page)
    page.heading(2, "shardkv-server")
    describe(ServerSettings.table, in: &page) { _ in true }
    let modes = [
      ("http", HTTPTable.table), ("redis", RedisTable.table), ("mongodb", MongoTable.table),
    ]
    let shared = modes.map { Set($1.settings.map(text)) }.reduce(
      Set(HTTPTable.table.settings.map(text))
    ) {
      $0.intersection($1)
    }
    page.heading(2, "shardkv-proxy")
    page.paragraph("All modes of the proxy have these settings.")
    describe(HTTPTable.table, in: &page) { shared.contains(text($0)) }
    for (mode, table) in modes {
      page.heading(2, "shardkv-proxy \(mode)")
      describe(table, in: &page) { !shared.contains(text($0)) }
    }
    try page.expect(at: "docs/reference/settings.md")
  }

  private func describeReloads(in page: inout GeneratedPage) {
    page.heading(2, "Reloads")
    page.paragraph(
      """
      Nodes and proxies read their settings, passwords and certificates again on SIGHUP, and when a
      changed file has stayed the same for a second. A reload closes the connections that it
      forbids: those from other addresses, those without TLS or a trusted certificate, and those of
      Redis clients when logins are switched on or off. New rules end
      [what they forbid](rules.md#a-new-right-or-new-rules).

      A file may be incomplete because its writer has stalled or died. In these cases nothing
      changes, and the log and `status` say why. A machine does not start with such files
      either. `run` and the proxy have nothing to compare with at a start, and neither has
      `machine.env`, so let scripts write a new file and rename it.
      """)
    page.table(
      ["File", "If you mean it"],
      [
        [
          "Settings that are empty, or in TOML that leave out a protection which is in force",
          "Make `# end of settings` the last line, or switch it off explicitly",
        ],
        [
          "A password without a newline that is shorter than the old one, and either its beginning "
            + "or below 16 bytes", "End it with a newline. Secrets of Kubernetes need none",
        ],
        [
          "An ACL file without users, or whose last line has changed and has no newline",
          "Remove `acl-file`, or end the line",
        ],
        ["A certificate, key or authority that is empty or cut in the middle", "Save all of it"],
      ])
  }

  /// All that the page says about a setting.
  private func text(_ setting: Setting) -> [String] {
    [setting.name] + row(setting, isInTable: false)
      + (setting.tables?.settings ?? []).flatMap { row($0, isInTable: true) }
  }

  private func describe(
    _ table: SettingsTable, in page: inout GeneratedPage, where isListed: (Setting) -> Bool
  ) {
    let head = ["Setting", "Default", "Meaning"]
    var listed = 0
    for section in table.sections {
      let plain = table.settings(in: section).filter { $0.tables == nil && isListed($0) }
      if plain.isEmpty { continue }
      page.paragraph("`[\(section.name)]`: \(section.summary)")
      page.table(head, plain.map { row($0, isInTable: false) })
      listed += plain.count
    }
    for setting in table.settings where isListed(setting) {
      guard let tables = setting.tables else { continue }
      page.paragraph("`[[\(setting.key)]]`: \(meaning(setting, isInTable: false))")
      page.table(head, tables.settings.map { row($0, isInTable: true) })
      listed += 1
    }
    #expect(listed == table.settings.count(where: isListed))
  }

  private func row(_ setting: Setting, isInTable: Bool) -> [String] {
    let hasDefault = setting.fallback != nil || setting.kind == .toggle
    return [
      "`\(setting.key)`", hasDefault ? "`\(setting.exampleText)`" : "",
      meaning(setting, isInTable: isInTable),
    ]
  }

  private func meaning(_ setting: Setting, isInTable: Bool) -> String {
    var text = "\(setting.help) Allowed: \(setting.kind.allowed)."
    if isInTable { return text }
    if setting.isReloadable { text += " Reloads." }
    if setting.hasFlag { text += " `--\(setting.name)`, `\(setting.flag.environmentName)`" }
    return text
  }
}
