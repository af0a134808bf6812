import KVAccess
import KVRESP
import KVRedisCommands

/// Why rules or an ACL file are invalid. The text contains no password.
package struct RuleError: Error, Equatable, Sendable, CustomStringConvertible {
  package let description: String
  /// Whether it quotes a word that has the form of no rule.
  var isUnknownWord = false

  init(_ description: String) { self.description = description }

  init(_ rule: some Collection<UInt8>, _ problem: String) {
    let shown = rule.prefix(80).map { $0 < 0x20 ? UInt8(ascii: "?") : $0 }
    self.init("the rule '\(String(decoding: shown, as: UTF8.self))' \(problem)")
  }
}

/// Reads the rules of one user from left to right, as Redis' ACL SETUSER does. Those for databases
/// are Valkey's.
struct RuleReader {
  /// The most bytes of a user's rules, which travel with each of its scripts.
  static let bytesMax = 64 << 10

  private var root = SelectorReader()
  private var others: [RuleSelector] = []
  /// The selector whose closing parenthesis is missing so far.
  private var open: SelectorReader?
  private var etcd = SelectorReader()

  var isInSelector: Bool { open != nil }

  /// Splits at white space. Throws if the text is too long, or has a space that does not split.
  static func words(_ text: some Collection<UInt8>) throws(RuleError) -> [[UInt8]] {
    guard text.count <= bytesMax else {
      throw RuleError("the rules of a user can have at most \(bytesMax) bytes")
    }
    // A no-break space from a web page would make the next rule a part of a pattern.
    if text.contains(where: { $0 >= 0x80 }),
      let space = String(decoding: text, as: UTF8.self).unicodeScalars.first(where: {
        !$0.isASCII && ($0.properties.isWhitespace || $0 == "\u{200B}" || $0 == "\u{FEFF}")
      })
    {
      let digits = String(space.value + 0x10000, radix: 16, uppercase: true).dropFirst()
      throw RuleError("the rules contain the invisible character U+\(digits): use ordinary spaces")
    }
    return text.split { $0 == 0x20 || 0x09...0x0D ~= $0 }.map { Array($0) }
  }

  mutating func take(_ word: [UInt8]) throws(RuleError) {
    var rule = word[...]
    if open == nil, rule.first == UInt8(ascii: "(") {
      (open, rule) = (SelectorReader(), rule.dropFirst())
    }
    guard isInSelector else { return try takeOutsideSelectors(word) }
    let closes = rule.last == UInt8(ascii: ")")
    if closes { rule = rule.dropLast() }
    // In the normal form, such a rule might not be the last one, and would end the selector early.
    if rule.last == UInt8(ascii: ")") { throw RuleError(word, "closes more than one selector") }
    if !rule.isEmpty { try open?.take(Array(rule)) }
    if closes, let reader = open.take() { others.append(reader.selector) }
  }

  private mutating func takeOutsideSelectors(_ rule: [UInt8]) throws(RuleError) {
    let lower = rule.map(asciiLowercased)
    if lower.elementsEqual("clearselectors".utf8) {
      others = []
    } else if lower.starts(with: "etcd~".utf8) || lower.starts(with: "etcd%".utf8) {
      try etcd.take(Array(rule.dropFirst(4)))
      guard let last = etcd.keys.last?.pattern, last.literal != nil, !last.text.isEmpty
      else {
        throw RuleError(rule, "must name one key, or a prefix with * at its end")
      }
    } else {
      try root.take(rule)
    }
  }

  func permissions(of user: [UInt8], namespace: [UInt8]) throws(RuleError) -> Permissions {
    if isInSelector { throw RuleError("a selector lacks its closing parenthesis") }
    let permissions = Permissions(
      user: user, selectors: [root.selector] + others, namespace: namespace,
      etcdKeys: etcd.keys)
    guard permissions.text.count <= Self.bytesMax else {
      throw RuleError("the rules of a user can have at most \(Self.bytesMax) bytes in ACL LIST")
    }
    return permissions
  }
}

extension Permissions {
  /// Reads rules such as `~shop:* +@all -@dangerous`. Throws for any that is not understood.
  package static func read(
    _ rules: some Collection<UInt8>, user: [UInt8], namespace: [UInt8] = Accounts.defaultName
  ) throws(RuleError) -> Permissions {
    var reader = RuleReader()
    for word in try RuleReader.words(rules) { try reader.take(word) }
    return try reader.permissions(of: user, namespace: namespace)
  }

  /// Whether the rules forbid nothing, as `~* &* +@all`.
  var isUnlimited: Bool {
    etcdKeys.all.isEmpty
      && selectors.contains {
        $0.allowsOtherCommands && $0.commands.allSatisfy(\.allows) && $0.databases == nil
          && $0.hasAllKeys(.both) && $0.channels.contains(where: \.isAll)
      }
  }
}

extension User {
  /// A user with rules. Only one whose rules forbid nothing may change the cluster.
  package init(_ permissions: Permissions, passwords: [PasswordHash]) {
    let isUnlimited = permissions.isUnlimited
    self.init(
      name: permissions.user, passwords: passwords, right: isUnlimited ? .administer : .write,
      permissions: isUnlimited ? nil : permissions)
  }
}
