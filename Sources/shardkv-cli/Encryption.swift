import KVArguments
import KVBasics
import KVClient
import KVTLS

/// Nodes read the same variables, so that one environment serves both.
let encryptionFlags = [
  Flag("tls", help: "Use TLS. --cacert, --cert and --key imply it."),
  Flag(
    "cacert", value: "FILE", variable: "SHARDKV_TLS_CA",
    help: "CA certificates that verify the nodes. Default: the system's."),
  Flag(
    "cert", value: "FILE", variable: "SHARDKV_TLS_CERT",
    help: "This client's certificate, if the nodes require one."),
  Flag(
    "key", value: "FILE", variable: "SHARDKV_TLS_KEY",
    help: "Private key of --cert, if it is in a file of its own."),
]

extension App {
  /// The files for TLS; `nil`: connections are not encrypted.
  static func tls(_ parsed: ParsedCommand) -> KVClient.TLS? {
    let tls = KVClient.TLS(
      authorities: parsed["cacert"], certificate: parsed["cert"], key: parsed["key"])
    return parsed.isOn("tls") || !parsed.isGiven("tls") && tls != KVClient.TLS() ? tls : nil
  }

  /// Loads these files.
  static func certificates(_ parsed: ParsedCommand) throws(Failure) -> ClientCertificates? {
    guard let tls = tls(parsed) else { return nil }
    do throws(TLSFailure) {
      return try ClientCertificates(tls)
    } catch {
      throw Failure(.configuration, error.description)
    }
  }
}
