import KVAccess
import KVBasics
import KVLinks
import KVNode
import KVPorts
import KVServices
import KVSessions
import KVShardMap
import KVShardService
import KVWire
import Testing

@testable import KVNodeFixtures

/// Who may do what at the port for nodes, if they have to log in there.
struct NodeAccessTests {
  private typealias Lone = LoneNode<ShardGroupService>

  private static func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }

  private static var guarded: NodeSettings {
    var settings = NodeSettings()
    settings.access.nodePassword = bytes("among nodes")
    settings.access.requiresLogin = true
    settings.redis.accounts = Accounts(
      password: bytes("all"),
      users: [
        User(name: bytes("ada"), passwords: [PasswordHash(of: bytes("a"))], right: .read),
        User(name: bytes("bob"), passwords: [PasswordHash(of: bytes("b"))], right: .write),
      ])
    return settings
  }

  /// A connection that said hello with this, and what was answered.
  private func greet(
    _ node: inout Lone, _ number: UInt64, _ user: String?, _ password: String?
  ) throws -> (ConnectionID, WireMessage?) {
    let connection = node.accept(number)
    let credentials = password.map {
      Credentials(user: user.map(Self.bytes), password: Self.bytes($0))
    }
    let hello = Hello(versions: 1...1, cluster: nil, replica: nil, credentials: credentials)
    node.receive(FrameCodec.encode(.hello(hello)), on: connection)
    return (connection, try node.messages(on: connection).first)
  }

  private func isWelcome(_ message: WireMessage?) -> Bool {
    if case .welcome? = message { true } else { false }
  }

  @Test func aSecondNodePasswordCountsUntilItIsWithdrawn() throws {
    var (settings, caller) = (Self.guarded, CallerIdentity())
    settings.access.otherNodePassword = Self.bytes("next")
    var node = try Lone(group: 4, settings: settings)
    #expect(try isWelcome(greet(&node, 1, nil, "next").1))
    #expect(try isWelcome(greet(&node, 2, nil, "among nodes").1))
    let credentials = Credentials(password: Self.bytes("next"))
    caller.take(
      Hello(versions: 1...1, cluster: nil, replica: nil, credentials: credentials), settings, now: 0
    )
    #expect(caller.login(under: settings) != nil && caller.login(under: Self.guarded) == nil)
  }

  @Test func bothNodePasswordsCountAfterTheirFilesWereExchanged() {
    var (settings, exchanged) = (Self.guarded, Self.guarded)
    exchanged.access.otherNodePassword = exchanged.access.nodePassword
    exchanged.access.nodePassword = Self.bytes("next")
    settings.change(as: exchanged, now: 0)
    for password in ["among nodes", "next", "wrong"] {
      var caller = CallerIdentity()
      let credentials = Credentials(password: Self.bytes(password))
      caller.take(
        Hello(versions: 1...1, cluster: nil, replica: nil, credentials: credentials), settings,
        now: 0)
      #expect((caller.login(under: settings) == nil) == (password == "wrong"))
    }
  }

  @Test func aRestartedNodeAdmitsThoseThatHaveOnlyReadTheNewPassword() throws {
    var (running, restarted) = (Self.guarded, Self.guarded)
    restarted.access.nodePassword = Self.bytes("next")
    #expect(running.accessNotices.isEmpty)
    running.change(as: restarted, now: 0)
    #expect(running.accessNotices.count == 1 && restarted.accessNotices.isEmpty)
    for (caller, callee, isAdmitted) in [
      (running, restarted, true), (restarted, running, true), (running, Self.guarded, true),
      (Self.guarded, restarted, false),
    ] {
      let hello = Hello(
        versions: 1...1, cluster: nil, replica: nil, credentials: caller.access.credentials)
      var (decoder, identity) = (FrameDecoder(), CallerIdentity())
      decoder.append(FrameCodec.encode(.hello(hello)))
      guard case .hello(let sent)? = try decoder.next() else { throw CancellationError() }
      identity.take(sent, callee, now: 0)
      #expect((identity.login(under: callee) != nil) == isAdmitted)
    }
  }

  @Test func whoDoesNotLogInIsToldSo() throws {
    var node = try Lone(group: 4, settings: Self.guarded)
    let wrong = Reason("wrong user or password", .loginWrong)
    let cases: [(user: String?, password: String?, reason: Reason)] = [
      (nil, nil, Reason("this node asks for a log-in, and got none", .loginRequired)),
      (nil, "wrong", wrong), ("ada", "b", wrong), ("eve", "all", wrong),
      ("ada", "among nodes", wrong),
    ]
    for (index, stranger) in cases.enumerated() {
      let (connection, answer) = try greet(
        &node, UInt64(index + 1), stranger.user, stranger.password)
      #expect(answer == .goodbye(reason: stranger.reason))
      #expect(node.closed.contains(connection))
    }
    let told = node.events.filter { $0.audit == .refusal }
    #expect(
      told.map(\.message) == ["refused 127.0.0.1:51: this node asks for a log-in, and got none"])
    #expect(!node.events.contains { $0.message.contains("wrong\"") })
  }

  @Test func aUserMayDoWhatItsRightSays() throws {
    var node = try Lone(group: 4, settings: Self.guarded)
    let session = SessionID(issued: 1, nonce: 1)
    let write = Request.Body.write(
      WriteID(session: session, sequence: 1, firstUnanswered: 1), key: [1], .delete)
    let transfer = Request.Body.membership(.transfer(to: nil))
    func refusal(_ name: String, _ right: String, _ needed: String) -> Reply.Body {
      .refused(
        .invalid(
          Reason(
            "\(name) only has the right to \(right): this needs the right to \(needed)",
            .rightMissing)))
    }
    let (ada, welcome) = try greet(&node, 1, "ada", "a")
    #expect(isWelcome(welcome))
    if case .status? = try node.ask(.status, on: ada) {} else { Issue.record("no status for ada") }
    #expect(try node.ask(write, on: ada) == refusal("ada", "read", "write"))
    #expect(try node.ask(.openSession(ShardID(0)), on: ada) == refusal("ada", "read", "write"))
    #expect(try node.ask(transfer, on: ada) == refusal("ada", "read", "administer"))
    let (bob, _) = try greet(&node, 2, "bob", "b")
    #expect(try node.ask(write, on: bob) != refusal("bob", "write", "write"))
    #expect(try node.ask(transfer, on: bob) == refusal("bob", "write", "administer"))
    // Who has the one password, or that of nodes, may do everything.
    for (number, password) in [(UInt64(3), "all"), (4, "among nodes")] {
      let (client, _) = try greet(&node, number, nil, password)
      let answer = try node.ask(transfer, on: client)
      if case .refused(.invalid(let text))? = answer { #expect(text.code != .rightMissing) }
    }
  }

  /// Released programs know no log-in.
  @Test func nobodyHasToLogInUnlessThatIsSwitchedOn() throws {
    var settings = Self.guarded
    settings.access.requiresLogin = false
    var node = try Lone(group: 4, settings: settings)
    #expect(isWelcome(try greet(&node, 1, nil, nil).1))
    #expect(isWelcome(try greet(&node, 2, "eve", "wrong").1))
    node.take([.settings(Self.guarded)])
    #expect(!isWelcome(try greet(&node, 3, nil, nil).1))
  }

  @Test func connectedNativeClientsFollowAReload() throws {
    var settings = Self.guarded
    settings.access.requiresLogin = false
    var node = try Lone(group: 4, settings: settings)
    let clients = try [
      greet(&node, 1, nil, nil), greet(&node, 2, "ada", "a"), greet(&node, 3, nil, "among nodes"),
    ].map(\.0)
    settings = Self.guarded
    node.take([.settings(settings)])
    #expect(clients.map { node.closed.contains($0) } == [true, false, false])
    let reply = try node.ask(.openSession(ShardID(0)), on: clients[1])
    #expect(String(describing: reply).contains("only has the right to read"))
    settings.redis.accounts.users = []
    node.take([.settings(settings)])
    #expect(clients.map { node.closed.contains($0) } == [true, true, false])
  }

  /// Its own password counts from the start on.
  @Test func aNodeDoesNotLockTheOthersOut() throws {
    var node = try Lone(group: 4)
    node.take([.settings(Self.guarded)])
    #expect(isWelcome(try greet(&node, 1, nil, nil).1))
    #expect(node.events.contains { $0.message.hasPrefix("require-login has no effect yet") })
  }

  @Test func replicasNeedThePasswordOfNodes() throws {
    var node = try Lone(group: 4, others: [4], settings: Self.guarded)
    let address = Lone.address(4)
    func hello(_ password: String?) -> [UInt8] {
      FrameCodec.encode(
        .hello(
          Hello(
            versions: 1...1, cluster: ClusterID(rawValue: 1),
            replica: ReplicaHello(
              group: GroupID(4), identity: GroupIdentity(rawValue: 2), from: address.id,
              to: ReplicaID(rawValue: 3), incarnation: Incarnation(rawValue: 74),
              address: address.peer, level: .newest),
            credentials: password.map { Credentials(password: Self.bytes($0)) })))
    }
    for (number, password) in [(UInt64(1), nil), (2, "all"), (3, "among nodes")] {
      let connection = node.accept(number)
      node.receive(hello(password), on: connection)
      #expect(isWelcome(try node.messages(on: connection).first) == (password == "among nodes"))
    }
    // It shows its own, too.
    let opened = try #require(node.opened[address.peer])
    node.take([.link(.connected(opened))])
    guard case .hello(let own)? = try node.messages(on: opened).first else {
      Issue.record("it does not greet")
      return
    }
    #expect(own.credentials == Credentials(password: Self.bytes("among nodes")))
  }

  @Test func portsThatAskForNothingAreNamed() throws {
    var settings = NodeSettings()
    settings.access.ports = [
      NodeStatus.OpenPort(.node, at: "0.0.0.0:7111"), NodeStatus.OpenPort(.http, at: "[::1]:7211"),
    ]
    #expect(settings.openPorts == [NodeStatus.OpenPort(.node, at: "0.0.0.0:7111")])
    settings.access.ports[1].address = "10.0.0.1:7211"
    settings.access.isLimited = true
    #expect(settings.openPorts.map(\.kind) == [.node, .http])
    #expect(settings.openPorts.map(\.isLimited) == [true, true])
    let node = try Lone(group: 4, settings: settings)
    #expect(node.node.status().openPorts == settings.openPorts)
    settings.access.requiresLogin = true
    settings.redis.accounts.password = Self.bytes("x")
    settings.http.accounts = settings.redis.accounts
    #expect(settings.openPorts == [])
  }

  @Test func aNodeKnowsWhereTheOthersAre() throws {
    var settings = NodeSettings()
    settings.controllers = ["10.0.0.1:7101", "db2:7101"]
    let node = try Lone(group: 4, others: [4], settings: settings)
    #expect(node.node.knownHosts == ["10.0.0.1", "127.0.0.1", "db2"])
  }

  @Test func whoManagesAServerByRedisCommandsIsNoted() throws {
    var settings = Self.guarded
    settings.access.requiresLogin = false
    var seat = try Seat(settings: settings)
    let client = seat.table.redis(1)
    #expect(seat.ask("AUTH ada a", "CONFIG RESETSTAT", on: client).contains("-NOPERM "))
    #expect(seat.ask("AUTH all", "CONFIG RESETSTAT", "CONFIG GET port", on: client).contains("+OK"))
    let told = seat.table.events.filter { $0.audit == .administration }
    #expect(told.map(\.message) == ["CONFIG RESETSTAT, asked by default at 127.0.0.1:51"])
  }

  /// Who may do less now, or nothing, notices at once.
  @Test func connectedClientsFollowTheListOfUsers() throws {
    var seat = try Seat(settings: Self.guarded)
    let (ada, bob) = (seat.table.redis(1), seat.table.redis(2))
    #expect(seat.ask("AUTH ada a", on: ada) + seat.ask("AUTH bob b", on: bob) == "+OK\r\n+OK\r\n")
    var settings = Self.guarded
    settings.redis.accounts.users = [
      User(name: Self.bytes("bob"), passwords: [PasswordHash(of: [1])], right: .read)
    ]
    seat.table.take([.settings(settings)])
    #expect(seat.table.closed.contains(ada) && !seat.table.closed.contains(bob))
    #expect(seat.ask("SET a 1", on: bob).hasPrefix("-NOPERM "))
  }

  /// Also of somebody who has logged in and wants more.
  @Test func guessesAreCountedOfWhoIsLoggedIn() throws {
    var seat = try Seat(settings: Self.guarded)
    let client = seat.table.redis(1)
    _ = seat.ask("AUTH ada a", "MULTI", on: client)
    for _ in 0..<Self.guarded.redis.wrongPasswordsMax { _ = seat.ask("AUTH guess", on: client) }
    _ = seat.ask("AUTH all", on: client)
    let answer = seat.ask("EXEC", on: client)
    #expect(!answer.contains("+OK") && seat.table.closed.contains(client))
  }
}
