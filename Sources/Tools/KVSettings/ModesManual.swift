import KVArguments

/// The manual of a settings file. A program may have several modes, each with its own table.
package struct ModesManual {
  private struct Item {
    let title: String
    let text: String
    var modes: [String]
  }

  /// A section, or a list of tables, in the order of the first mode that has it.
  private struct Part {
    let title: String
    var summaries: [Item] = []
    var items: [Item] = []
  }

  private let program: String
  private let modes: [String]
  private var parts: [Part] = []

  /// - Parameter tables: the tables with the names of their modes, at least one.
  package init(_ tables: [(mode: String, table: SettingsTable)]) {
    program = tables[0].table.program
    modes = tables.map(\.mode)
    for (mode, table) in tables {
      for section in table.sections {
        let place = part("[\(section.name)]")
        Self.add(Item(title: "", text: section.summary, modes: [mode]), to: &parts[place].summaries)
        for setting in table.settings(in: section) where setting.tables == nil {
          let title = "\(setting.key) = \(setting.exampleText)"
          Self.add(
            Item(title: title, text: setting.explanation, modes: [mode]), to: &parts[place].items)
        }
      }
      for setting in table.settings { addTables(setting, mode) }
    }
  }

  private mutating func addTables(_ setting: Setting, _ mode: String) {
    guard let tables = setting.tables else { return }
    let place = part("[[\(setting.key)]]")
    Self.add(
      Item(title: "", text: setting.explanation, modes: [mode]), to: &parts[place].summaries)
    for setting in tables.settings {
      let text = "\(setting.help) Allowed: \(setting.kind.allowed). \(setting.standard)"
      let title = "\(setting.key) = \(setting.exampleText)"
      Self.add(Item(title: title, text: text, modes: [mode]), to: &parts[place].items)
    }
  }

  private mutating func part(_ title: String) -> Int {
    if let place = parts.firstIndex(where: { $0.title == title }) { return place }
    parts.append(Part(title: title))
    return parts.count - 1
  }

  /// Merges items that are equal in several modes.
  private static func add(_ item: Item, to items: inout [Item]) {
    let same = items.firstIndex { $0.title == item.title && $0.text == item.text }
    if let same { items[same].modes += item.modes } else { items.append(item) }
  }

  private func text(_ item: Item) -> String {
    item.modes == modes ? item.text : "(\(item.modes.joined(separator: ", "))) \(item.text)"
  }

  /// A page of section 5.
  package func page(file name: String) -> ManualPage {
    var page = ManualPage(name, section: 5, summary: "settings of \(program)")
    page.describeFile()
    if modes.count > 1 {
      page.paragraph(
        "The mode in [proxy] selects what the program serves. Settings for some modes only begin "
          + "with the names of these modes in parentheses. In a file for another mode they are a "
          + "mistake.")
    }
    page.heading("Settings")
    for part in parts {
      page.subheading(part.title)
      for summary in part.summaries { page.paragraph(text(summary)) }
      for item in part.items { page.item(item.title, text(item)) }
    }
    return page
  }
}
