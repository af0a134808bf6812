import Glibc
import KVArguments
import Testing

@testable import KVDaemon

/// Files with a password.
struct SecretTests {
  /// Modes and owners of files as they are, and whether they can keep a secret.
  @Test(
    arguments: [
      (0o600, 1_000, true), (0o400, 0, true), (0o640, 1_000, false), (0o604, 1_000, false),
      // systemd, Docker, Kubernetes.
      (0o440, 0, true), (0o444, 0, true), (0o644, 0, true),
      (0o660, 0, false), (0o666, 0, false),
    ] as [(mode_t, uid_t, Bool)])
  func othersMayReadOnlyWhatIsOfRoot(_ mode: mode_t, _ owner: uid_t, _ isKept: Bool) {
    #expect(Secret.isKept(S_IFREG | mode, by: owner) == isKept)
  }

  @Test func theFirstLineIsTheSecret() throws {
    var name = Array("/tmp/shardkv-secret-XXXXXX".utf8CString)
    let descriptor = mkstemp(&name)
    #expect(descriptor >= 0)
    let file = String(decoding: name.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
    defer {
      close(descriptor)
      unlink(file)
    }
    EventLog.put("pass word\nmore\n", on: descriptor)
    func read() throws(UsageError) -> [UInt8] {
      try Secret.read(file, "password", of: "password-file", "test")
    }
    #expect(try read() == Array("pass word".utf8))
    fchmod(descriptor, 0o666)
    #expect(throws: UsageError.self) { try read() }
  }
}
