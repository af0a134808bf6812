import KVBasics

/// What the rules of one user allow. `KVACL` reads the rules, and checks requests against them.
package struct Permissions: Hashable, Sendable {
  package let user: [UInt8]
  /// A request is allowed if one of these allows all of it. The first has the rules outside of
  /// parentheses.
  package let selectors: [RuleSelector]
  /// The only namespace of etcd's API that the user can reach.
  package let namespace: [UInt8]
  /// The keys in that namespace. Each pattern is one key or a prefix.
  package let etcdKeys: KeyPermissions
  /// The rules in their normal form, as ACL LIST shows them.
  package let text: [UInt8]

  package init(
    user: [UInt8], selectors: [RuleSelector], namespace: [UInt8], etcdKeys: [KeyPermission]
  ) {
    (self.user, self.selectors) = (user, selectors)
    (self.namespace, self.etcdKeys) = (namespace, KeyPermissions(etcdKeys))
    let parts = selectors.enumerated().map { $0 == 0 ? $1.text : "(".utf8 + $1.text + ")".utf8 }
    text = spaced(parts + etcdKeys.map { "etcd".utf8 + $0.text })
  }
}

/// A set of rules that is checked as a whole: a *selector* of Redis.
package struct RuleSelector: Hashable, Sendable {
  /// Whether a command is allowed that none of ``commands`` names.
  package var allowsOtherCommands = false
  /// The last rule that names a command decides.
  package var commands: [CommandRule] = []
  package var keys = KeyPermissions()
  package var channels: [NamePattern] = []
  /// In ascending order; `nil`: all.
  package var databases: [Int]?

  package init() {}

  package var commandsText: [UInt8] {
    spaced([Array((allowsOtherCommands ? "+@all" : "-@all").utf8)] + commands.map(\.text))
  }

  package var keysText: [UInt8] { spaced(keys.all.map(\.text)) }
  package var channelsText: [UInt8] { spaced(channels.map { "&".utf8 + $0.text }) }

  /// Empty if all databases are allowed.
  package var databasesText: [UInt8] {
    guard let numbers = databases?.map(String.init) else { return [] }
    return Array((numbers.isEmpty ? "resetdbs" : "db=" + numbers.joined(separator: ",")).utf8)
  }

  fileprivate var text: [UInt8] {
    let reset = channels.contains(where: \.isAll) ? [] : Array("resetchannels".utf8)
    return spaced([keysText, reset, channelsText, databasesText, commandsText])
  }
}

/// A rule such as `+get`, `-@dangerous` or `+select|0`.
package struct CommandRule: Hashable, Sendable {
  /// Commands are named by their positions in the table of commands.
  package enum Target: Hashable, Sendable {
    /// The bit of a category.
    case category(UInt32)
    /// A command with its subcommands; empty if Redis has the command, but this server does not.
    case commands(Range<Int>)
    /// A command with this first argument, in lower case.
    case call(Int, [UInt8])
  }

  package let allows: Bool
  /// What follows the sign, in lower case.
  package let name: [UInt8]
  package let target: Target

  package init(allows: Bool, name: [UInt8], target: Target) {
    (self.allows, self.name, self.target) = (allows, name, target)
  }

  fileprivate var text: [UInt8] { (allows ? "+" : "-").utf8 + name }
}

/// How a key is used. A request that only learns its type, size or existence needs neither.
package struct KeyAccess: OptionSet, Hashable, Sendable {
  package let rawValue: UInt8
  package init(rawValue: UInt8) { self.rawValue = rawValue }

  package static let read = KeyAccess(rawValue: 1)
  package static let write = KeyAccess(rawValue: 2)
  package static let both = KeyAccess(rawValue: 3)
}

/// A rule such as `~shop:*` or `%R~shared:*`.
package struct KeyPermission: Hashable, Sendable {
  package let pattern: NamePattern
  package var access: KeyAccess

  package init(_ pattern: NamePattern, _ access: KeyAccess) {
    (self.pattern, self.access) = (pattern, access)
  }

  package var text: [UInt8] {
    (access == .both ? "~" : access == .read ? "%R~" : "%W~").utf8 + pattern.text
  }
}

/// The glob pattern of a rule. Most are a prefix or one name, which are compared directly.
package struct NamePattern: Hashable, Sendable {
  package let text: [UInt8]
  /// `nil`: it is neither a prefix nor one name.
  package let literal: GlobPattern.Literal?
  private let glob: GlobPattern?

  package init(_ text: [UInt8]) {
    (self.text, literal) = (text, GlobPattern.Literal(text))
    glob = literal == nil ? GlobPattern(text) : nil
  }

  /// Whether it matches every name.
  package var isAll: Bool { covers(prefix: []) }

  /// Whether it matches every name that begins with these bytes.
  package func covers(prefix: [UInt8]) -> Bool {
    literal.map { $0.isPrefix && prefix.starts(with: $0.bytes) } ?? false
  }

  package func matches(_ name: [UInt8]) -> Bool {
    guard let literal else { return glob?.matches(name) ?? false }
    return literal.isPrefix ? name.starts(with: literal.bytes) : name == literal.bytes
  }
}

/// The parts that are not empty, with spaces between them.
private func spaced(_ parts: [[UInt8]]) -> [UInt8] {
  Array(parts.filter { !$0.isEmpty }.joined(separator: [0x20]))
}
