import KVACL
import KVAccess
import KVBasics
import KVRESP
import KVRedisCommands
import Testing

private func read(_ rules: String) throws(RuleError) -> Permissions {
  try Permissions.read(rules.utf8, user: Array("app".utf8))
}

private func users(_ text: String) throws(RuleError) -> [User] {
  try ACLFile.users(in: Array(text.utf8), name: "users.acl")
}

private func request(_ line: String) -> RESPRequest {
  RESPRequest(line.split(separator: " ").map { Array($0.utf8) })
}

/// What the comparison with a real Redis cannot show: where this server is stricter, and bad input.
struct RuleTests {
  @Test(arguments: [
    // The word before a key is also the value of another option.
    ("~a*", "SORT a STORE b BY store alpha", "b"), ("~a*", "SORT a STORE\0x b", "b"),
    ("~a*", "GEORADIUS a 0 0 1 km STORE store asc", "store"),
    ("~a*", "GEORADIUSBYMEMBER a m 1 km STORE a STORE b", "b"),
    ("~a* ~STREAMS", "XREADGROUP COUNT 1 GROUP STREAMS a STREAMS b >", "b"),
    ("%R~a", "XREADGROUP GROUP g c STREAMS a >", "a"), ("%W~a", "SET a 1 IFEQ 2", "a"),
    ("%R~b ~a", "COPY b a MOVE\0", "b"), ("~a*", "MSETEX 2 a 1 b 2", "b"),
    // Writes that return what is stored.
    ("%W~a", "XCLAIM a g c 0 1-1 FORCE", "a"), ("%W~a", "XAUTOCLAIM a g c 0 0", "a"),
    ("%W~a", "ZADD a XX Incr 0 m", "a"), ("%W~a", "ZADD a 1 incr", ""),
    // Stored names of other databases.
    ("~* db=0", "GET \0db1\0a", "1"), ("~* db=1", "GET \0db+1\0a", "a"),
    ("~* db=0,1", "SET \0db1\0\0db2\0a 1", "\0db2\0a"),
    ("~*", "GET \0db16\0live-copy", "\0db16\0live-copy"),
    ("~* db=0", "SORT a GET *", "*"), ("~* db=0", "SORT a BY w:* GET #", ""),
    ("~a*", "FLUSHDB", "flushdb"), ("~* db=0", "FLUSHDB", ""), ("~a*", "MONITOR", "monitor"),
    ("~a* +function|load", "FUNCTION FLUSH", "function|flush"),
    ("~a &*", "PUBLISH __keyevent@0__:expired b", "b"),
    ("~* -select +select|1", "MGET \0db1\0a \0db3\0a", "3"), ("~* -select", "SORT a GET *", "*"),
    ("~* -select", "COPY \0db3\0a b", "3"), ("~* -select", "COPY a b DB 3", ""),
    ("~a* +function", "FUNCTION FLUSH", ""),
  ])
  func hiddenWaysToKeysAreChecked(rules: String, line: String, refused: String) throws {
    let command = try CommandTable.standard.command(for: request(line))
    let denial = try read("+@all \(rules)").denial(of: command, request(line), database: 0)
    #expect(denial?.object ?? [] == Array(refused.utf8))
  }

  /// The first byte of a payload is its type: 1 a list, 4 a hash, 7 a module's value, 19 a stream,
  /// and 24 a hash with deadlines.
  @Test(arguments: [
    ("-@dangerous", "RESTORE a 9 \u{1}", ""), ("-@dangerous", "RESTORE a 0 \u{13}", ""),
    ("-@dangerous", "RESTORE b 0 \u{1}", "b"), ("-@dangerous %R~b", "RESTORE b 0 \u{1}", "b"),
    ("-@dangerous db=0", "RESTORE \0db1\0a 0 \u{1}", "1"),
    ("-@dangerous", "RESTORE a 0 \u{7}", "restore"), ("-@dangerous", "SORT a", "sort"),
    ("-restore -@list", "RESTORE a 0 \u{1}", "rpush"), ("-restore -@list", "RESTORE a 0 \u{4}", ""),
    ("-restore -del", "RESTORE a 0 \u{1}", "del"), ("-del", "RESTORE a 0 \u{1}", ""),
    ("-restore -pexpireat", "RESTORE a 9 \u{1}", "pexpireat"),
    ("-restore -pexpireat", "RESTORE a 0 \u{1}", ""),
    ("-restore -hpexpireat", "RESTORE a 0 \u{18}", "hpexpireat"),
    ("-restore -xgroup", "RESTORE a 0 \u{13}", "xgroup|create"),
  ])
  func anImportNeedsTheCommandsThatBuildItsValues(rules: String, line: String, refused: String)
    throws
  {
    let command = try #require(KeyedCommand(Array(request(line))))
    let denial = try read("+@all ~a \(rules)").denial(ofImport: [command])
    #expect(denial?.object ?? [] == Array(refused.utf8))
  }

  @Test func namesThatThisServerLacksDecideNothing() throws {
    let names = "+@json -@Search +JSON.GET -ft.config|set +_ft.debug +vsim -commandlog|get +@array"
    let permissions = try read("~* +get \(names)")
    #expect(permissions.denial(of: "get") == nil && permissions.denial(of: "set") != nil)
    #expect(String(decoding: permissions.text, as: UTF8.self).hasSuffix(names.lowercased()))
  }

  @Test(arguments: [
    ("+gte", "no command"), ("-@Danger", "no command"), ("+config|sett", "no command"),
    ("-config.set", "no command"), ("+json.", "no command"), ("+json.get,set", "no command"),
    ("-@jsno", "no command"), ("+vad", "no command"),
    ("-select|1", "first argument"), ("%X~a", "must begin"), ("%~a", "must begin"),
    ("%RR~a", "must begin"), ("~* ~a", "no effect"), ("&* &a", "no effect"),
    ("db=16", "0 to 15"), ("db=0, 1", "0 to 15"), ("(+get", "parenthesis"), ("(on)", "outside"),
    ("(etcd~a)", "outside"), ("etcd~a*b", "prefix"), ("etcd~", "prefix"),
    ("secret", "word 4 is no"),
    ("~a\u{A0}-@dangerous", "U+00A0"), ("#abc", "64 hexadecimal"), ("<x", "does not have"),
    (">two secret", "word 5 is no"), ("\nuser app", "already"), ("\nport 1", "begin with"),
  ])
  func whatIsNotUnderstoodIsAnError(rules: String, cause: String) {
    let error = #expect(throws: RuleError.self) { try users("\nuser app on \(rules)") }
    #expect(error?.description.contains(cause) == true)
    #expect(error?.description.contains("secret") == false)
  }

  @Test(arguments: ["\n", "\r\n", "\r", " \t\n\n  # comment\n"])
  func filesAreReadAsPeopleSaveThem(end: String) throws {
    let lines = [
      "USER a  ON\t>x >y <x sanitize-payload ~Shop:* +GET ( %r~b +@Read )", "user b off >y",
      "user c on nopass allkeys allchannels allcommands", "user d on >y reset",
      "user default on nopass +ping", "user e:f on >g:h",
    ]
    let accounts = Accounts(users: try users(lines.joined(separator: end)))
    func logIn(_ name: String, _ password: String) -> Login? {
      accounts.logIn(Array(name.utf8), Array(password.utf8), at: 0)
    }
    #expect(
      logIn("a", "y")?.permissions?.text
        == Array("~Shop:* resetchannels -@all +get (%R~b resetchannels -@all +@read)".utf8))
    let basic = Array(Base64.text(Array("e:f:g:h".utf8)).utf8)
    #expect(accounts.logIn(basic: basic, now: 0)?.text == "e:f")
    #expect(logIn("c", "any")?.right == .administer)
    #expect(logIn("a", "x") ?? logIn("b", "y") ?? logIn("d", "y") ?? logIn("default", "") == nil)
    #expect([true, false].map { accounts.anonymousLogin(isLocal: $0) != nil } == [true, false])
  }

  @Test func onlyKeysOfDatabasesThatTheUserMaySelectAreAnnounced() throws {
    let rules = try read("~* +@all -select +select|1")
    #expect((0...2).map { rules.announces(key: [0x61], database: $0) } == [true, true, false])
  }

  @Test func theSearchAmongPatternsFindsWhatTryingAllFinds() {
    var random = SeededGenerator(seed: 1)
    func any(below count: Int) -> Int { Int(random.next() % UInt64(count)) }
    func word(of letters: String) -> [UInt8] {
      (0..<any(below: 5)).map { _ in Array(letters.utf8)[any(below: letters.count)] }
    }
    var allowed = 0
    for _ in 0..<5_000 {
      let rules = (0..<any(below: 12)).map { _ in
        KeyPermission(NamePattern(word(of: "aaabbb**?[]\\")), any(below: 2) == 0 ? .write : .both)
      }
      let key = word(of: "aaabbb*")
      let isAllowed = rules.contains { $0.access == .both && $0.pattern.matches(key) }
      #expect(KeyPermissions(rules).allows(key, .read) == isAllowed)
      if isAllowed { allowed += 1 }
    }
    #expect((500..<4_500).contains(allowed))
  }

  /// The fuzzer of the reader. Scripts are checked by the normal form, so it must mean the same.
  @Test func damagedRulesAreRefusedOrReachScriptsUnchanged() throws {
    let words = """
      ~a* %R~* %W~* %W~[a-\\ ~* &b? &* +@all -@read +get -config +config|get +select|0 -psync ( ) \
      (+set ~c) db=0,3 alldbs resetdbs resetkeys resetchannels clearselectors etcd~/a/* etcd%R~b \
      on >x <x nopass reset nocommands
      """.split(separator: " ").map { Array($0.utf8) + [0x20] }
    let script = try #require(KeyedCommand(request("EVAL text 1 key argument")))
    var (random, accepted) = (SeededGenerator(seed: 1), 0)
    func any(below count: Int) -> Int { Int(random.next() % UInt64(count)) }
    for _ in 0..<30_000 {
      var text = (0...any(below: 8)).flatMap { _ in words[any(below: words.count)] }
      for _ in 0..<any(below: 3) {
        let bytes = [[], [UInt8(any(below: 256))], [text[any(below: text.count)]]][any(below: 3)]
        let place = any(below: text.count)
        text.replaceSubrange(place..<place + any(below: 2), with: bytes)
      }
      let found = try? ACLFile.users(in: "user app ".utf8 + text, name: "")
      guard let permissions = found?.first?.permissions else { continue }
      var received = ScriptPermissions()
      try received.begin(script.running(as: permissions))
      try #require(received.current == permissions, "\(String(decoding: text, as: UTF8.self))")
      accepted += 1
    }
    #expect((3_000..<27_000).contains(accepted))
  }
}
