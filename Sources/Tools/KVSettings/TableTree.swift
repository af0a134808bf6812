/// The tables of a TOML file while it is read. Enforces TOML's rules for extending tables.
///
/// Tables refer to each other by index, so that they are changed in place. A nested enum would be
/// copied for each line.
struct TableTree {
  /// How a table was defined.
  private enum Origin {
    /// By a table inside it: `[a.b]` defines `a`.
    case implied
    /// By `[a]`, or the file itself.
    case header
    /// By a dotted name: `a.b = 1` defines `a`.
    case dotted
  }

  private enum Slot {
    case value(ConfigValue)
    case table(Int)
    /// By `[[a]]`.
    case tables(Int)
  }

  private struct Entry {
    var key: ConfigKey
    var slot: Slot
  }

  private struct Table {
    var origin: Origin
    /// The start position of a list element.
    var position: TextPosition?
    var entries: [Entry] = []
    var places: [String: Int] = [:]

    func slot(_ key: ConfigKey) -> Entry? { places[key.name].map { entries[$0] } }

    mutating func add(_ key: ConfigKey, _ slot: Slot) {
      places[key.name] = entries.count
      entries.append(Entry(key: key, slot: slot))
    }
  }

  private var tables = [Table(origin: .header)]
  private var lists: [[Int]] = []

  /// The file itself.
  static let root = 0

  /// Creates a table for an inline value in braces.
  mutating func makeTable() -> Int {
    tables.append(Table(origin: .header))
    return tables.count - 1
  }

  /// The table for the lines after `[path]` or, with `isList`, `[[path]]`.
  mutating func open(_ path: [ConfigKey], isList: Bool) throws(TextProblem) -> Int {
    guard let last = path.last else { return Self.root }
    var table = Self.root
    for key in path.dropLast() { table = try enter(key, of: table, making: .implied) }
    switch tables[table].slot(last) {
    case nil:
      let new = makeTable()
      tables[new].position = last.position
      if isList { lists.append([new]) }
      tables[table].add(last, isList ? .tables(lists.count - 1) : .table(new))
      return new
    case .some(let entry):
      switch entry.slot {
      case .tables(let list) where isList:
        let new = makeTable()
        tables[new].position = last.position
        lists[list].append(new)
        return new
      case .table(let existing) where !isList && tables[existing].origin == .implied:
        tables[existing].origin = .header
        return existing
      default:
        throw TextProblem(
          last.position,
          "'\(last.name)' already exists at \(entry.key.position): put these lines there")
      }
    }
  }

  /// Adds `path = value` to a table.
  mutating func set(_ path: [ConfigKey], to value: ConfigValue, in table: Int) throws(TextProblem) {
    guard let last = path.last else { return }
    var table = table
    for key in path.dropLast() {
      table = try enter(key, of: table, making: .dotted)
      guard tables[table].origin != .header else {
        throw TextProblem(
          key.position, "'\(key.name)' has a section of its own: move this line there")
      }
      tables[table].origin = .dotted
    }
    if let entry = tables[table].slot(last) {
      throw TextProblem(
        last.position,
        "'\(last.name)' is already set at \(entry.key.position): delete one of the two")
    }
    tables[table].add(last, .value(value))
  }

  private mutating func enter(
    _ key: ConfigKey, of table: Int, making origin: Origin
  ) throws(TextProblem) -> Int {
    guard let entry = tables[table].slot(key) else {
      tables.append(Table(origin: origin))
      tables[table].add(key, .table(tables.count - 1))
      return tables.count - 1
    }
    switch entry.slot {
    case .table(let existing): return existing
    case .tables(let list) where origin == .implied:
      if let last = lists[list].last { return last }
      fallthrough
    default:
      throw TextProblem(
        key.position, "'\(key.name)' is already a value at \(entry.key.position), not a section")
    }
  }

  /// The content of a table as values.
  func entries(of table: Int = root) -> [ConfigEntry] {
    tables[table].entries.map { entry in
      let position = entry.key.position
      let value =
        switch entry.slot {
        case .value(let value): value
        case .table(let table): ConfigValue(.table(entries(of: table)), at: position)
        case .tables(let list):
          ConfigValue(
            .array(
              lists[list].map {
                ConfigValue(.table(entries(of: $0)), at: tables[$0].position ?? position)
              }), at: position)
        }
      return ConfigEntry(entry.key.name, at: position, value)
    }
  }
}

struct ConfigKey {
  var name: String
  var position: TextPosition
}
