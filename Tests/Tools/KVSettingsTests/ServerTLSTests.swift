import KVSettings
import Testing

/// What must be said of encryption together.
struct ServerTLSTests {
  @Test func withoutACertificateNothingElseMeansAnything() throws {
    #expect(try Server.read()["tls-mode"] == "require")
    let error = #expect(throws: SettingsError.self) {
      try Server.read("[tls]\nkey = \"k\"\nclient-ca = \"c\"\n")
    }
    #expect(
      error?.problems.map(\.place) == ["shardkv.toml:2:7", "shardkv.toml:3:13"])
    #expect(error?.problems.allSatisfy { $0.message.contains("without tls-cert") } ?? false)
  }

  @Test func clientsCanOnlyBeAskedForCertificatesOfSomebody() throws {
    let start = "[tls]\ncert = \"c\"\nredis = \"mutual\"\n"
    #expect(throws: SettingsError.self) { try Server.read(start) }
    #expect(try Server.read(start + "client-ca = \"a\"\n")["tls-redis"] == "mutual")
  }

  @Test func askingClientsForCertificatesIsAProtection() throws {
    let start = "[tls]\ncert = \"c\"\nclient-ca = \"a\"\n"
    let names = try Server.read(start + "redis = \"mutual\"\n").protectionsInUse
    #expect(try Server.read(start).leavesOut(names) == ["tls-redis"])
  }
}
