import KVAccess
import KVRESP

/// A file of users as Redis' ACL SAVE writes it: `user NAME RULE…` on each line.
package enum ACLFile {
  /// The most bytes of a file.
  package static let bytesMax = 4 << 20

  /// Reads a file in UTF-8. Empty lines, and those that begin with `#`, are skipped.
  /// - Parameter name: the file's name for errors, which also give the line.
  /// - Throws: also if there is no user, because that would switch logins off.
  package static func users(in text: [UInt8], name: String) throws(RuleError) -> [User] {
    var (users, names) = ([User](), Set<[UInt8]>())
    let lines = text.split(
      separator: text.contains(0x0A) ? 0x0A : 0x0D, omittingEmptySubsequences: false)
    for (index, line) in lines.enumerated() {
      guard let first = line.first(where: { $0 != 0x20 && !(0x09...0x0D ~= $0) }),
        first != UInt8(ascii: "#")
      else { continue }
      do throws(RuleError) {
        let user = try user(RuleReader.words(line))
        guard names.insert(user.name).inserted else {
          throw RuleError("there is already a user '\(user.login.text)'")
        }
        users.append(user)
      } catch {
        throw RuleError("\(name):\(index + 1): \(error)")
      }
    }
    if users.isEmpty { throw RuleError("\(name): the ACL file has no user") }
    return users
  }

  private static func user(_ words: [[UInt8]]) throws(RuleError) -> User {
    guard words.count >= 2, words[0].map(asciiLowercased).elementsEqual("user".utf8) else {
      throw RuleError("a line must begin with 'user' and a name")
    }
    guard words[1].allSatisfy({ $0 > 0x20 && $0 != 0x7F }) else {
      throw RuleError("the name of the user has a control character")
    }
    var line = UserLine()
    for (place, word) in words.enumerated().dropFirst(2) {
      do throws(RuleError) {
        try line.take(word)
      } catch {
        // The word may be a password without its sign, or the rest of one with a space.
        guard error.isUnknownWord else { throw error }
        throw RuleError(
          "word \(place + 1) is no rule: keys need ~ before them, channels &, commands + or -, and "
            + "a password > and no space")
      }
    }
    var user = User(
      try line.rules.permissions(of: words[1], namespace: Accounts.defaultName),
      passwords: line.passwords)
    (user.isEnabled, user.needsPassword) = (line.isEnabled, line.needsPassword)
    return user
  }
}

/// Reads the rules about a user's login, and passes all others on.
private struct UserLine {
  var rules = RuleReader()
  var passwords: [PasswordHash] = []
  var isEnabled = false
  var needsPassword = true

  mutating func take(_ word: [UInt8]) throws(RuleError) {
    if rules.isInSelector { return try rules.take(word) }
    if "><#!".utf8.contains(word[0]) { return try takePassword(word) }
    switch String(decoding: word.map(asciiLowercased), as: UTF8.self) {
    case "on": isEnabled = true
    case "off": isEnabled = false
    case "nopass": (passwords, needsPassword) = ([], false)
    case "resetpass": (passwords, needsPassword) = ([], true)
    case "reset": self = UserLine()
    // Redis saves one of these for every user. RESTORE checks each payload here.
    case "sanitize-payload", "skip-sanitize-payload": break
    default: try rules.take(word)
    }
  }

  private mutating func takePassword(_ word: [UInt8]) throws(RuleError) {
    let rest = Array(word.dropFirst())
    let hash =
      "><".utf8.contains(word[0])
      ? PasswordHash(of: rest) : PasswordHash(hexadecimal: String(decoding: rest, as: UTF8.self))
    guard let hash else {
      throw RuleError(
        "# and ! need the 64 hexadecimal digits of a password's hash; a comment needs its own line")
    }
    let isKnown = passwords.contains(hash)
    if ">#".utf8.contains(word[0]) {
      if !isKnown { passwords.append(hash) }
      needsPassword = true
    } else {
      guard isKnown else { throw RuleError("the user does not have the password to be removed") }
      passwords.removeAll { $0 == hash }
    }
  }
}
