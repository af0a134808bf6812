import Glibc
import KVDaemon
import KVSettings
import Testing

@testable import shardkv_proxy

/// A writer may stall or die after any byte.
struct IncompleteFileTests {
  private static let user = "[[users]]\nname = 'a'\npassword-file = '@/one'"

  private func accepts(_ source: inout SettingsSource, insteadOf used: EffectiveSettings) -> Bool {
    guard let new = try? source.read() else { return false }
    if new.has("users"), (try? new.users(beside: nil) { _, _ in [1] }) == nil { return false }
    return (try? source.accept(new, insteadOf: used)) != nil
  }

  @Test(arguments: [
    ("node", user + "\nnamespace = 'n'"), ("node", "redis.password-file = '@/one'"),
    ("node", "[access]\nallow = ['::1']\nrequire-login = true"),
    ("node", "[tls]\ncert = 'c'\nca = 'a'\nclient-ca = 'a'\nredis = 'mutual'\nhttp = 'mutual'"),
    ("redis", user), ("redis", "access.password-file = '@/one'\nadmin.token-file = '@/two'"),
    ("redis", "[tls]\nto-backends = true\nbackend-ca = 'a'\nbackend-name = 'n'"),
    ("http", "[[routes]]\npool = 'a'\npath = '/public'\n[[routes]]\npool = 'b'\nhost = 'h'"),
  ])
  func noPrefixRemovesAProtection(program: String, protections: String) throws {
    let tables = ["node": ServerSettings.table, "redis": RedisMode.table, "http": HTTPMode.table]
    let folder = try SettingsFolder()
    let text = "log.level = 'info'\n" + protections
    var source = try folder.source(try #require(tables[program]), text)
    let used = try source.read()
    let accepted = (0...text.count).filter { count in
      folder.write(String(text.prefix(count)))
      return accepts(&source, insteadOf: used)
    }
    #expect(accepted == [text.count])
    folder.write("# end of settings\r\n\n")
    #expect(accepts(&source, insteadOf: used))
  }

  @Test(arguments: [
    ("access.require-login = true", "access.require-login = false"),
    (user + "\n" + user.replacing("'a'", with: "'b'"), user),
    ("redis.password-file = '@/one'", user), ("log.level = 'debug'", "[log]"),
  ])
  func otherChangesNeedNoEndMark(old: String, new: String) throws {
    let folder = try SettingsFolder()
    var source = try folder.source(ServerSettings.table, old)
    let used = try source.read()
    folder.write(new)
    #expect(accepts(&source, insteadOf: used))
  }

  @Test(arguments: [
    ("old password\n", "n", false), ("old password\n", "n\n", true), ("old", "old", true),
    ("old", "new", true), ("", "new", false),
    ("a password of many bytes", "a password of many", false),
    ("a password of many bytes", "another, long enough", true),
  ])
  func aPartOfAPasswordIsRefused(old: String, new: String, isAccepted: Bool) throws {
    let folder = try SettingsFolder()
    folder.write(old, to: "one")
    var source = try folder.source(ServerSettings.table, Self.user)
    let used = try source.read()
    folder.write(new, to: "one")
    let attempts = (0..<2).map { _ in accepts(&source, insteadOf: used) }
    #expect(attempts == [isAccepted, isAccepted])
  }

  @Test func aSwitchedLinkHasAWholePassword() throws {
    let folder = try SettingsFolder()
    symlink("one", "\(folder.path)/link")
    var source = try folder.source(ServerSettings.table, "redis.password-file = '@/link'")
    let used = try source.read()
    folder.write("short", to: "two")
    unlink("\(folder.path)/link")
    symlink("two", "\(folder.path)/link")
    #expect(accepts(&source, insteadOf: used))
  }

  @Test func aFileThatChangesDuringAReloadIsReadAgain() throws {
    let folder = try SettingsFolder()
    var source = try folder.source(ServerSettings.table, "tls.cert = '@/late'")
    let new = try source.read()
    folder.write("now it exists", to: "late")
    #expect(throws: (any Error).self) { try source.accept(new, insteadOf: new) }
    #expect(source.takeChange() == "a certificate or key has changed")
  }
}
