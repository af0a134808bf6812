import KVAccess
import KVBasics
import KVEtcdMessages
import KVHTTPAPI
import Testing

@testable import KVEtcdPort

/// Calls of etcd's API that a reload meets halfway. `Tests/System/security` has those that wait.
struct EtcdLoginTests {
  private static let name = Array("app".utf8)

  /// The user may read these keys.
  private static func access(_ keys: String...) -> EtcdAccess {
    let permissions = Permissions(
      user: name, selectors: [RuleSelector()], namespace: Accounts.defaultName,
      etcdKeys: keys.map { KeyPermission(NamePattern(Array($0.utf8)), .read) })
    let user = User(name: name, passwords: [], right: .write, permissions: permissions)
    return EtcdAccess(Accounts(users: [user]), namespaces: [:], certifiedUsers: [:])
  }

  private var calls = EtcdCalls(EtcdFront(.init(tag: 0), seed: 1), access("a", "b"))

  private mutating func begin(_ method: EtcdMethod) throws -> CallID {
    try calls.begin(
      method, by: calls.access.accounts.users[0].login, from: "", isOpenEnded: method.waits)
  }

  @Test mutating func aWatcherThatIsNotCreatedYetIsChecked() throws {
    let stream = try begin(.watch)
    for key in "ab".utf8 {
      var request = WatchRequest()
      request.create = WatchCreateRequest()
      request.create?.key = [key]
      calls.front.receive(request.protobuf, for: stream)
    }
    calls.change(Self.access("b"))
    calls.front.watches[0].answerRequests(2, NamespaceResult(.response([]), at: 1))
    var canceled: [Bool] = []
    while case .message(_, let bytes)? = calls.next() {
      canceled.append(try WatchResponse(protobuf: bytes).isCanceled)
    }
    #expect(canceled == [true, false])
  }

  @Test(arguments: [true, false])
  mutating func aRangeIsCheckedUntilItsLastPage(hasArrived: Bool) throws {
    let ids = [try begin(.range), try begin(.range)]
    var requests = [RangeRequest(), RangeRequest()]
    (requests[0].key, requests[1].key) = (Array("a".utf8), Array("b".utf8))
    for (id, request) in zip(ids, requests) where hasArrived {
      try calls.front.ranges.add(request, in: .standard, from: "", as: id)
    }
    calls.change(Self.access("b"))
    for (id, request) in zip(ids, requests) where !hasArrived {
      calls.front.receive(request.protobuf, for: id)
    }
    var ended: [CallID] = []
    while case .end(let id, .some(.permissionDenied))? = calls.next() { ended.append(id) }
    #expect(ended == [ids[0]] && calls.front.calls[ids[1]] != nil)
  }

  @Test func aWatchWhoseBodyArrivesLateHasTheNewLogin() {
    let user = User(name: Self.name, passwords: [PasswordHash(of: Self.name)], right: .write)
    var port = Port { $0.accounts = Accounts(users: [user]) }
    let (connection, body) = (port.connect(), #"{"create_request":{"key":"YQ=="}}"#)
    port.send(
      "POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nAuthorization: YXBwOmFwcA==\r\n"
        + "Content-Length: \(body.utf8.count)\r\n\r\n", on: connection)
    var settings = HTTPSettings()
    settings.accounts = Accounts(password: Self.name)
    #expect(port.responses(on: connection).isEmpty)
    port.front.change(settings)
    port.send(body, on: connection)
    #expect(port.responses(on: connection).first?.text.contains("invalid auth token") == true)
  }
}
