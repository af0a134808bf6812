import KVAccess
import KVRESP
import KVRedisCommands

/// Reads the rules for commands, keys, channels and databases.
struct SelectorReader {
  private(set) var keys: [KeyPermission] = []
  /// The position of each pattern in ``keys``.
  private var keyPlaces: [[UInt8]: Int] = [:]
  /// All rules but those for keys.
  private var others = RuleSelector()

  var selector: RuleSelector {
    var selector = others
    selector.keys = KeyPermissions(keys)
    return selector
  }

  mutating func take(_ rule: [UInt8]) throws(RuleError) {
    switch rule.first.map(Unicode.Scalar.init) {
    case "~", "%": try takeKeys(rule)
    case "&": try takeChannels(rule)
    case "+", "-": try takeCommands(rule)
    case ">", "<", "#", "!":
      throw RuleError(
        "a password or a comment cannot stand among these rules: use password-file or "
          + "password-hash")
    default: try takeWord(rule)
    }
  }

  private mutating func takeWord(_ rule: [UInt8]) throws(RuleError) {
    switch String(decoding: rule.map(asciiLowercased), as: UTF8.self) {
    case "allkeys": try take(Array("~*".utf8))
    case "allchannels": try take(Array("&*".utf8))
    case "allcommands": try take(Array("+@all".utf8))
    case "nocommands": try take(Array("-@all".utf8))
    case "resetkeys": (keys, keyPlaces) = ([], [:])
    case "resetchannels": others.channels = []
    case "alldbs": others.databases = nil
    case "resetdbs": others.databases = []
    case let word where word.hasPrefix("db="):
      let items = word.dropFirst(3).split(separator: ",", omittingEmptySubsequences: false)
      let numbers = items.compactMap { try? DatabaseNames.number(Array($0.utf8)) }
      guard numbers.count == items.count else {
        throw RuleError(rule, "needs numbers from 0 to \(DatabaseNames.count - 1), as in db=0,3")
      }
      others.databases = Set(numbers).sorted()
    case "on", "off", "nopass", "resetpass", "reset", "user":
      throw RuleError(rule, "can only stand in an ACL file, outside of parentheses")
    default:
      var error = RuleError(
        rule,
        "is unknown: use ~keys, %R~keys, %W~keys, &channels, +command, -@category, db=0,1, or "
          + "outside of parentheses etcd~prefix*")
      error.isUnknownWord = !rule.starts(with: "etcd~".utf8)
      throw error
    }
  }

  private mutating func takeKeys(_ rule: [UInt8]) throws(RuleError) {
    let head = rule.prefix { $0 != UInt8(ascii: "~") }
    var access: KeyAccess = head.isEmpty ? .both : []
    for letter in head.dropFirst().map(asciiLowercased) {
      let more: KeyAccess =
        letter == UInt8(ascii: "r") ? .read : letter == UInt8(ascii: "w") ? .write : []
      guard access.insert(more).inserted else { throw Self.wrongAccess(rule) }
    }
    guard head.count < rule.count, !access.isEmpty else { throw Self.wrongAccess(rule) }
    let pattern = try Self.pattern(of: rule, after: head.count + 1)
    if keys.first.map({ $0.pattern.isAll && $0.access == .both }) == true, !pattern.isAll {
      throw RuleError(rule, "has no effect after ~* or allkeys: remove one of them")
    }
    if let place = keyPlaces[pattern.text] {
      access.formUnion(keys[place].access)
      keys[place].access = access
    } else {
      keyPlaces[pattern.text] = keys.count
      keys.append(KeyPermission(pattern, access))
    }
    if pattern.isAll, access == .both {
      (keys, keyPlaces) = ([KeyPermission(pattern, access)], [pattern.text: 0])
    }
  }

  private static func wrongAccess(_ rule: [UInt8]) -> RuleError {
    RuleError(rule, "must begin with ~, %R~, %W~ or %RW~")
  }

  private static func pattern(of rule: [UInt8], after count: Int) throws(RuleError) -> NamePattern {
    if rule.contains(0) { throw RuleError(rule, "contains a zero byte") }
    return NamePattern(Array(rule.dropFirst(count)))
  }

  private mutating func takeChannels(_ rule: [UInt8]) throws(RuleError) {
    let pattern = try Self.pattern(of: rule, after: 1)
    if pattern.isAll {
      others.channels = [pattern]
    } else if others.channels.first?.isAll == true {
      throw RuleError(rule, "has no effect after &* or allchannels: remove one of them")
    } else if !others.channels.contains(where: { $0.text == pattern.text }) {
      others.channels.append(pattern)
    }
  }

  private mutating func takeCommands(_ rule: [UInt8]) throws(RuleError) {
    let (allows, name) = (rule[0] == UInt8(ascii: "+"), rule.dropFirst().map(asciiLowercased))
    if name.elementsEqual("@all".utf8) {
      (others.allowsOtherCommands, others.commands) = (allows, [])
      return
    }
    guard let target = Self.target(name) else {
      throw RuleError(rule, "names no command or category that this server knows: see ACL CAT")
    }
    if case .call = target, !allows {
      throw RuleError(rule, "forbids a first argument, which can only be allowed")
    }
    let container = name + "|".utf8
    others.commands.removeAll { $0.name == name || $0.name.starts(with: container) }
    others.commands.append(CommandRule(allows: allows, name: name, target: target))
  }

  private static func target(_ name: [UInt8]) -> CommandRule.Target? {
    let text = String(decoding: name, as: UTF8.self)
    if text.hasPrefix("@") {
      let category = CommandDescription.Categories(names: [String(text.dropFirst())])
      if !category.isEmpty { return .category(category.rawValue) }
      return UnservedNames.hasCategory(text.dropFirst()) ? .commands(0..<0) : nil
    }
    if let command = CommandTable.standard.command(named: name) {
      return .commands(command.number..<command.number + 1 + command.subcommands.count)
    }
    if UnservedNames.hasCommand(text[...]) { return .commands(0..<0) }
    let parts = name.split(separator: UInt8(ascii: "|"), omittingEmptySubsequences: false)
    guard parts.count == 2, !parts[1].isEmpty,
      let command = CommandTable.standard.command(named: Array(parts[0])),
      command.subcommands.isEmpty
    else { return nil }
    return .call(command.number, Array(parts[1]))
  }
}
