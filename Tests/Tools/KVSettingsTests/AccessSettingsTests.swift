import KVAccess
import KVArguments
import KVSettings
import Testing

/// Who may come and do what, as people set it.
struct AccessSettingsTests {
  private func users(
    _ text: String, beside password: String? = nil
  ) throws -> [User] {
    try Server.read(text).users(beside: password) { file, setting throws(UsageError) in
      guard file.hasPrefix("/") else { throw UsageError("\(file) of --\(setting): not there") }
      return Array("in \(file)".utf8)
    }
  }

  @Test func usersHavePasswordsAndRights() throws {
    let hash = String(repeating: "ab", count: 32)
    let found = try users(
      """
      [[users]]
      name = "ada"
      password-file = "/ada"
      [[users]]
      name = "bob"
      password_hash = "\(hash)"
      right = "administer"
      """)
    let hashed = try #require(PasswordHash(hexadecimal: hash))
    #expect(
      found == [
        User(
          name: Array("ada".utf8), passwords: [PasswordHash(of: Array("in /ada".utf8))],
          right: .read),
        User(name: Array("bob".utf8), passwords: [hashed], right: .administer),
      ])
  }

  @Test func nobodyIsShownAPassword() throws {
    let secret = String(repeating: "ab", count: 32)
    let settings = try Server.read("[[users]]\nname = \"ada\"\npassword-hash = \"\(secret)\"")
    let shown = settings.json.text + settings.rows.compactMap(\.value).joined()
    #expect(shown.contains("name = ada, password-hash = ***") && !shown.contains(secret))
    #expect(throws: (any Error).self) {
      try Server.read("[[users]]\npassword-hash = [\"\(secret)\"]")
    }
  }

  @Test(arguments: [
    ("name = \"a b\"", "a user needs a name"), ("password-file = \"/a\"", "a user needs a name"),
    ("name = \"ada\"", "the user 'ada' has no password"),
    ("name = \"ada\"\npassword-file = \"a\"", "a of --password-file: not there"),
    ("name = \"ada\"\npassword-hash = \"abc\"", "is not 64 hexadecimal digits"),
    ("name = \"default\"\npassword-file = \"/a\"", "already log in with redis-password-file"),
    (
      "name = \"ada\"\npassword-file = \"/a\"\n[[users]]\nname = \"ada\"\npassword-file = \"/a\"",
      "there is already a user 'ada'"
    ),
  ])
  func mistakesAreTold(user: String, problem: String) {
    let error = #expect(throws: UsageError.self) {
      try users("[[users]]\n" + user, beside: "redis-password-file")
    }
    #expect(error.map { "\($0)".contains(problem) } ?? false, "\(error.map { "\($0)" } ?? "")")
  }

  @Test func addressesAreReadAsPeopleTypeThem() throws {
    let text = try Server.read("[access]\nallow = [\"10.0.0.0/8\", \"[::1]\"]")
    #expect(text.ranges("allow") == ["10.0.0.0/8", "::1"].compactMap { AddressRange($0) })
    let flag = try Server.read(nil, ["--allow", "10.0.0.1, fd00::/8"])
    #expect(flag.ranges("allow") == ["10.0.0.1", "fd00::/8"].compactMap { AddressRange($0) })
    #expect(throws: (any Error).self) { try Server.read(nil, ["--allow", "db1"]) }
  }
}
