import KVAccess
import KVBasics
import KVServices
import KVWire
import Testing

@testable import shardkv_server

/// The rights of certificates at the port for nodes.
struct CallerIdentityTests {
  private func settings(viewer: String = "app", flags: [String] = []) throws -> NodeSettings {
    let folder = try SettingsFolder()
    let text = """
      access.node-password-file = '@/one'
      tls = { cert = '@/one', client-ca = '@/one', http = 'mutual' }
      [[users]]
      name = 'viewer'
      certificate-name = '\(viewer)'
      [[users]]
      name = 'writer'
      right = 'write'
      password-file = '@/two'
      """
    return try withExtendedLifetime(folder) { try NodeSettings(folder.read(text, flags: flags)) }
  }

  private func rights(of name: String, under settings: NodeSettings) -> [Right?] {
    let replica = ReplicaHello(
      group: .init(1), identity: .init(rawValue: 2), from: .init(rawValue: 3),
      to: .init(rawValue: 4), incarnation: .init(rawValue: 5), address: "h:1")
    let writer = Credentials(user: Array("writer".utf8), password: Array("password two".utf8))
    let callers: [(ReplicaHello?, Credentials?)] = [
      (nil, nil), (nil, Credentials(password: [1])), (nil, writer), (replica, nil),
      (replica, settings.access.credentials),
    ]
    return callers.map { replica, credentials in
      var identity = CallerIdentity()
      identity.certifiedName = name
      let hello = Hello(versions: 1...1, cluster: nil, replica: replica, credentials: credentials)
      identity.take(hello, settings, now: 0)
      return identity.login(under: settings)?.right
    }
  }

  @Test func aCertificateHasTheRightOfItsUser() throws {
    var settings = try settings()
    #expect(rights(of: "app", under: settings) == [.read, .read, .write, nil, .administer])
    #expect(rights(of: "db2", under: settings).allSatisfy { $0 == .administer })
    #expect(settings.accessNotices.map(\.kind) == ["access"])
    settings.change(as: try self.settings(viewer: "other"), now: 0)
    #expect(rights(of: "app", under: settings) == [nil, nil, .write, nil, .administer])
    settings.change(as: try self.settings(), now: 0)
    #expect(rights(of: "app", under: settings).first == .read)
  }

  @Test func aCertificateIsNotEnoughWhereALoginIsRequired() throws {
    let settings = try settings(flags: ["--require-login"])
    #expect(rights(of: "app", under: settings) == [nil, nil, .write, nil, .administer])
    #expect(settings.accessNotices.isEmpty)
  }

  @Test func aDefaultUserDoesNotInheritTheRightsOfTheCommonPassword() {
    let reader = Login(name: Accounts.defaultName, right: .read)
    #expect(Accounts(password: [1]).renewed(reader) == nil)
  }
}
