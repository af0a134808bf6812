import KVBasics
import KVCommandList

/// The list of commands in `commands.txt`, which explains its form.
enum CommandList {
  /// All commands, with their subcommands.
  static func commands() -> [CommandDescription] {
    var commands: [CommandDescription] = []
    var subcommands: [CommandDescription] = []
    for entry in CommandRows.all().reversed() {
      let command = CommandDescription(
        CommandEntry(entry), subcommands: entry[0].contains("|") ? [] : subcommands.reversed())
      if command.isSubcommand {
        subcommands.append(command)
      } else {
        commands.append(command)
        subcommands.removeAll()
      }
    }
    return commands
  }
}

/// What the list says about one command.
struct CommandEntry {
  let name: String
  let arity: Int
  let group: CommandDescription.Group
  let since: String
  var flags: CommandDescription.Flags = []
  var categories: CommandDescription.Categories = []
  var keys: [KeySpec] = []
  var tips: [CommandDescription.Tip] = []
  var returnsValues = false
  var creation: CommandDescription.Creation?
  var isInternal = false
  var level = FeatureLevel.zero
  let summary: String
  var complexity = "O(1)"
  var deprecation: CommandDescription.Deprecation?

  /// - Parameter lines: those of the command, without their indentation.
  init(_ lines: [Substring]) {
    let words = lines[0].split(separator: " ")
    guard words.count >= 4, let arity = Int(words[1]), lines.count > 1,
      let group = CommandDescription.Group(rawValue: String(words[2]))
    else { fatalError("commands.txt: \(lines[0])") }
    name = String(words[0])
    self.arity = arity
    self.group = group
    since = String(words[3])
    let texts = lines[1].split(separator: " | ")
    summary = String(texts[0])
    if texts.count > 1 { complexity = String(texts[1]) }
    for word in words.dropFirst(4) { take(String(word)) }
    for line in lines.dropFirst(2) {
      let parts = line.split(separator: ": ", maxSplits: 1)
      let label = parts[0].split(separator: " ")
      if label[0] == "since" {
        deprecation = .init(since: String(label[1]), by: String(parts[1]))
      } else if let number = Int(label[1]) {
        keys[number - 1].notes = String(parts[1])
      }
    }
  }

  private mutating func take(_ word: String) {
    if let tip = CommandDescription.Tip(rawValue: word) {
      tips.append(tip)
    } else if word.hasPrefix("@") {
      categories.formUnion(.init(names: [String(word.dropFirst())]))
    } else if word.hasPrefix("level:") {
      level = FeatureLevel(rawValue: UInt8(word.dropFirst(6)) ?? .max)
    } else if word == "returns_values" {
      returnsValues = true
    } else if word == "scans_keys" {
      flags.insert(.scansKeys)
    } else if word == "reads_patterns" {
      flags.insert(.readsPatterns)
    } else if word.hasPrefix("creates:") {
      creation = CommandDescription.Creation(rawValue: String(word.dropFirst(8)))
      invariant(creation != nil, "commands.txt: \(word)")
      flags.insert(.createsData)
    } else if word == "no_touch" {
      flags.insert(.noTouch)
    } else if word == "internal" {
      isInternal = true
    } else if let key = KeySpec(word) {
      keys.append(key)
    } else {
      let flag = CommandDescription.Flags(names: [word])
      invariant(!flag.isEmpty, "commands.txt: \(word)")
      flags.formUnion(flag)
    }
  }
}
