import KVBasics
import KVDaemon

/// The paths of the programs.
struct Programs {
  var server: String
  private var client: String?
  /// For certificates.
  private(set) var openssl: String?
  private var searched: String
  /// Whether users can call it by name, without addresses, for a cluster with the standard ports.
  private(set) var clientIsInPath = false

  /// - Parameter folder: contains other programs than this one; `nil`: uses this program and the
  ///   shardkv-cli next to it.
  init(folder: String?, path: String) throws(Failure) {
    func find(_ name: String) -> String? {
      path.split(separator: ":").map { "\($0)/\(name)" }.first(where: Files.isProgram)
    }
    openssl = find("openssl")
    if let folder {
      (server, client, searched) = ("\(folder)/shardkv-server", "\(folder)/shardkv-cli", folder)
      guard Files.isProgram(server), client.map(Files.isProgram) == true else {
        throw Failure(
          .usage, "shardkv-server and shardkv-cli are not in \(folder) (SHARDKV_BIN)")
      }
      return
    }
    // This link remains valid when an upgrade replaces the file.
    server = "/proc/self/exe"
    let own = Files.target(of: server)
    searched = own.lastIndex(of: "/").map { String(own[..<$0]) } ?? "."
    let installed = find("shardkv-cli")
    let neighbour = "\(searched)/shardkv-cli"
    client = Files.isProgram(neighbour) ? neighbour : installed
    // Without addresses, shardkv-cli uses the nodes of systemd, if there are any.
    let hasNodes = (Files.names(in: "/etc/shardkv") ?? []).contains { $0.hasSuffix(".toml") }
    clientIsInPath = installed != nil && !hasNodes
  }

  func needClient() throws(Failure) -> String {
    guard let client else {
      throw Failure(
        .usage,
        "shardkv-cli is neither in \(searched), beside shardkv-server, nor in PATH: install it, "
          + "because groups join with its help")
    }
    return client
  }
}
