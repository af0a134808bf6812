import KVBasics
import Testing

@testable import KVTLS

/// Two sessions that talk to each other in memory.
@Suite(.enabled(if: TestCertificates.isPossible, "OpenSSL 3 or its program is not here"))
struct TLSSessionTests {
  private let certificates = TestCertificates.all

  /// A client and a server, and what each got from the other.
  private struct Pair {
    let client: TLSSession
    let server: TLSSession
    var clientGot: [UInt8] = []
    var serverGot: [UInt8] = []
    /// Bytes that are handed over at once.
    var pieceBytes = Int.max

    init(
      _ serverSettings: TLSSettings, _ clientSettings: TLSSettings, name: String = "db1"
    ) throws {
      client = try TLSSession(
        try TLSContext(.client, clientSettings), with: "10.0.0.1:7111", name: name)
      server = try TLSSession(try TLSContext(.server, serverSettings), with: "10.0.0.2:5000")
    }

    /// Until neither has anything to say.
    mutating func talk() {
      var isMoving = true
      while isMoving {
        let sent = take(client)
        serverGot += hand(sent, to: server)
        let answered = take(server)
        clientGot += hand(answered, to: client)
        isMoving = !sent.isEmpty || !answered.isEmpty
      }
    }

    private func hand(_ bytes: [UInt8], to session: TLSSession) -> [UInt8] {
      var plain: [UInt8] = []
      var rest = bytes[...]
      while !rest.isEmpty {
        plain += rest.prefix(pieceBytes).withUnsafeBytes { session.receive($0) }
        rest = rest.dropFirst(pieceBytes)
      }
      return plain
    }

    private func take(_ session: TLSSession) -> [UInt8] {
      var all: [UInt8] = []
      var room = [UInt8](repeating: 0, count: 1_000)
      while true {
        let count = room.withUnsafeMutableBytes { session.takeSealed(into: $0) }
        if count == 0 { return all }
        all += room[..<count]
      }
    }
  }

  private func say(_ bytes: [UInt8], _ session: TLSSession) {
    bytes.withUnsafeBytes { session.send($0) }
  }

  @Test func bytesComeOutAsTheyWentIn() throws {
    var pair = try Pair(certificates.server("db1"), certificates.client())
    pair.talk()
    #expect(pair.client.isReady && pair.server.isReady)
    #expect(pair.client.version == "TLSv1.3")
    #expect(pair.client.peerNames == ["db1", "127.0.0.1"])
    #expect(pair.server.peerNames.isEmpty)
    let large = (0..<100_000).map { UInt8(truncatingIfNeeded: $0 / 7) }
    say([1, 2, 3], pair.client)
    say(large, pair.client)
    say([4], pair.server)
    pair.talk()
    #expect(pair.serverGot == [1, 2, 3] + large)
    #expect(pair.clientGot == [4])
    #expect(pair.client.failure == nil && pair.server.failure == nil)
  }

  @Test func anyPiecesWillDo() throws {
    var pair = try Pair(certificates.server("db1"), certificates.client())
    pair.pieceBytes = 1
    pair.talk()
    say(Array("hello".utf8), pair.client)
    say(Array("world".utf8), pair.server)
    pair.talk()
    #expect(pair.serverGot == Array("hello".utf8))
    #expect(pair.clientGot == Array("world".utf8))
  }

  @Test func eachDirectionEndsByItself() throws {
    var pair = try Pair(certificates.server("db1"), certificates.client())
    pair.talk()
    say([1], pair.client)
    pair.client.end()
    pair.talk()
    #expect(pair.serverGot == [1] && pair.server.isEnded)
    #expect(!pair.client.isEnded)
    say([2, 3], pair.server)
    pair.talk()
    #expect(pair.clientGot == [2, 3] && !pair.client.isEnded)
    pair.server.end()
    pair.talk()
    #expect(pair.client.isEnded)
  }

  @Test func addressesAreVerifiedLikeNames() throws {
    for (name, isRight) in [
      ("127.0.0.1", true), ("127.0.0.2", false), ("db1", true), ("db1.", true),
    ] {
      var pair = try Pair(certificates.server("db1"), certificates.client(), name: name)
      pair.talk()
      #expect(pair.client.isReady == isRight, "\(name)")
    }
  }

  @Test(arguments: [
    ("db2", "the certificate of 10.0.0.1:7111 is for db2, *.db2.example, not for db1"),
    ("expired", "the certificate of 10.0.0.1:7111 has expired on 20"),
    (
      "foreign",
      "the certificate of 10.0.0.1:7111 is signed by stranger, which is not a trusted authority "
        + "here"
    ),
  ])
  func aWrongCertificateIsRefusedInWords(_ name: String, _ words: String) throws {
    var pair = try Pair(certificates.server(name), certificates.client())
    pair.talk()
    #expect(!pair.client.isReady)
    let failure = try #require(pair.client.failure)
    #expect(failure.description.hasPrefix(words), "\(failure)")
    // The server learns that it was refused, too.
    #expect(pair.server.failure?.description.contains("alert") ?? false)
  }

  @Test func clientsAreAskedForACertificate() throws {
    var pair = try Pair(
      certificates.server("db1", asksClients: true), certificates.client("client"))
    pair.talk()
    #expect(pair.server.isReady && pair.server.peerNames == ["client"])

    pair = try Pair(certificates.server("db1", asksClients: true), certificates.client())
    pair.talk()
    #expect(!pair.server.isReady)
    #expect(pair.server.failure?.description == "10.0.0.2:5000 sent no certificate")
    #expect(pair.client.failure?.description == "10.0.0.1:7111 requires a client certificate")
  }

  @Test func whatIsNoTLSIsRefusedInWords() throws {
    let server = try TLSSession(
      try TLSContext(.server, certificates.server("db1")), with: "10.0.0.2:5000")
    let plain = Array("GET / HTTP/1.1\r\nHost: a\r\n\r\n".utf8).withUnsafeBytes {
      server.receive($0)
    }
    #expect(plain.isEmpty)
    #expect(server.failure?.description == "10.0.0.2:5000 sent HTTP without TLS")
  }

  @Test func whatWasChangedOnTheWayIsRefused() throws {
    var pair = try Pair(certificates.server("db1"), certificates.client())
    pair.talk()
    let forged: [UInt8] = [0x17, 3, 3, 0, 20] + Array(repeating: 9, count: 20)
    #expect(forged.withUnsafeBytes { pair.server.receive($0) }.isEmpty)
    #expect(pair.server.failure != nil)
  }
}

/// What is read before any session.
@Suite(.enabled(if: TestCertificates.isPossible, "OpenSSL 3 or its program is not here"))
struct TLSContextTests {
  private let certificates = TestCertificates.all

  private func failure(_ settings: TLSSettings) -> String {
    do throws(TLSFailure) {
      _ = try TLSContext(.server, settings)
      return ""
    } catch {
      return error.description
    }
  }

  @Test func filesThatCannotBeUsedAreNamed() {
    let key = certificates.file("db1.key")
    let certificate = certificates.file("db1.pem")
    let absent = certificates.file("absent.pem")
    #expect(
      failure(TLSSettings(certificate: absent, key: key))
        == "the certificate \(absent) cannot be read: No such file or directory")
    #expect(
      failure(TLSSettings(certificate: key, key: key))
        == "the certificate \(key) cannot be used: no start line")
    #expect(
      failure(TLSSettings(certificate: certificate, key: certificates.file("db2.key")))
        .hasSuffix("key values mismatch"))
    #expect(
      failure(TLSSettings(certificate: certificate, key: certificates.file("locked.key")))
        .hasSuffix("it is protected by a passphrase"))
    #expect(failure(TLSSettings()) == "a server needs a certificate")
  }
}

struct OpenSSLTests {
  @Test func aMissingLibraryIsNamedWithItsPackage() {
    do throws(TLSFailure) {
      _ = try OpenSSL("libssl-that-is-not-here.so")
      Issue.record("it was found")
    } catch {
      #expect(
        error.description.hasPrefix(
          "TLS needs OpenSSL 3: install the package libssl3 (libssl-that-is-not-here.so"))
    }
  }
}
