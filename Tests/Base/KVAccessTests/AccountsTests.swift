import KVAccess
import Testing

/// Who may log in, as what.
struct AccountsTests {
  private func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }

  private func user(_ name: String, _ password: String, _ right: Right) -> User {
    User(name: bytes(name), passwords: [PasswordHash(of: bytes(password))], right: right)
  }

  private func logIn(_ accounts: Accounts, _ name: String?, _ password: String) -> Login? {
    accounts.logIn(name.map(bytes), bytes(password), at: 0)
  }

  @Test func rightsAreInOrder() {
    #expect(Right.allCases == Right.allCases.sorted())
    #expect(Right.read < .write && Right.write < .administer && !(Right.read < .read))
  }

  @Test func withoutAnyPasswordEverybodyIsTheDefaultUser() {
    let open = Accounts()
    #expect(!open.asksForLogin)
    #expect(logIn(open, nil, "x") == .everybody && logIn(open, "default", "") == .everybody)
    #expect(logIn(open, "ada", "x") == nil)
  }

  @Test func usersHaveTheirOwnRightsBesideTheOnePassword() {
    let accounts = Accounts(
      password: bytes("all"), users: [user("ada", "a", .read), user("bob", "b", .write)])
    #expect(accounts.asksForLogin)
    #expect(logIn(accounts, "ada", "a") == Login(name: bytes("ada"), right: .read))
    #expect(logIn(accounts, "bob", "b")?.right == .write)
    #expect(logIn(accounts, nil, "all") == .everybody)
    let wrong = [("ada", "b"), ("ada", "all"), ("eve", "all"), ("eve", "a"), ("default", "a")]
    for (name, password) in wrong { #expect(logIn(accounts, name, password) == nil, "\(name)") }
  }

  /// Clients that send no name can be given less than everything.
  @Test func theDefaultUserCanHaveARight() {
    let accounts = Accounts(users: [user("default", "d", .read)])
    #expect(logIn(accounts, nil, "d")?.right == .read)
    #expect(logIn(accounts, nil, "x") == nil && logIn(accounts, nil, "") == nil)
  }

  @Test func aUserCanHaveAnotherPasswordBesideTheOldOne() {
    let hashes = ["old", "new"].map { PasswordHash(of: bytes($0)) }
    let accounts = Accounts(users: [User(name: bytes("ada"), passwords: hashes, right: .read)])
    #expect(logIn(accounts, "ada", "old") != nil && logIn(accounts, "ada", "new") != nil)
    #expect(logIn(accounts, "ada", "") == nil)
  }

  @Test func whoIsLoggedInFollowsTheList() {
    var accounts = Accounts(users: [user("ada", "a", .write)])
    let ada = Login(name: bytes("ada"), right: .write)
    #expect(accounts.renewed(ada) == ada)
    // With the password of all there were no users at first.
    #expect(accounts.renewed(.everybody) == nil)
    accounts.change(as: Accounts(password: bytes("p"), users: [user("ada", "a", .read)]), now: 0)
    #expect(accounts.renewed(ada)?.right == .read && accounts.renewed(.everybody) == .everybody)
    accounts.change(as: Accounts(), now: 0)
    #expect(accounts.renewed(ada) == nil && accounts.renewed(.everybody) == .everybody)
  }

  @Test func thePasswordBeforeIsTakenForSomeMinutes() {
    var accounts = Accounts(password: bytes("old"))
    accounts.change(as: Accounts(password: bytes("new")), now: 1_000)
    #expect(accounts.logIn(nil, bytes("old"), at: 300_999) == .everybody)
    #expect(accounts.logIn(nil, bytes("old"), at: 301_000) == nil)
    #expect(accounts.logIn(nil, bytes("new"), at: 301_000) == .everybody)
    // Without the one password the one before it means nothing.
    accounts.change(as: Accounts(users: [user("ada", "a", .read)]), now: 400_000)
    #expect(accounts.logIn(nil, bytes("new"), at: 400_001) == nil)
  }

  @Test func nobodyPrintsAPassword() {
    let credentials = Credentials(user: bytes("ada"), password: bytes("secret"))
    #expect("\(credentials)" == "ada:***" && String(reflecting: [credentials]) == "[ada:***]")
  }

  /// Of FIPS 180-4's examples, and around the length of a block (by sha256sum).
  @Test(arguments: [
    ("", "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"),
    ("abc", "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"),
    (
      "abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq",
      "248d6a61d20638b8e5c026930c3e6039a33ce45964ff2167f6ecedd419db06c1"
    ),
    (
      String(repeating: "a", count: 55),
      "9f4390f8d30c2dd92ec9f095b65e2b9ae9b0a925a5258e241c9f1e910f734318"
    ),
    (
      String(repeating: "a", count: 64),
      "ffe054fe7ae0cb6dc65c3af9b61d5209f439851db43d0ba5997337df154668eb"
    ),
  ])
  func aPasswordCanBeGivenAsItsHash(password: String, hash: String) {
    #expect(PasswordHash(hexadecimal: hash) == PasswordHash(of: bytes(password)))
    #expect(PasswordHash(hexadecimal: hash.uppercased()) == PasswordHash(of: bytes(password)))
  }

  @Test(arguments: [
    "", "ba78", String(repeating: "g", count: 64), String(repeating: "é", count: 32),
  ])
  func otherTextsAreNoHash(text: String) { #expect(PasswordHash(hexadecimal: text) == nil) }
}
