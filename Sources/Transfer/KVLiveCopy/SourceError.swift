/// Why the source of a live copy cannot be read.
package struct SourceError: Error, Equatable, Sendable {
  package let message: String
  /// Whether trying again cannot help.
  package let isPermanent: Bool

  package init(_ message: String, isPermanent: Bool = false) {
    (self.message, self.isPermanent) = (message, isPermanent)
  }

  /// The server has answered a command with this error.
  package init(refused command: String, _ text: some Collection<UInt8>) {
    let reason: String = String(decoding: text.prefix(300), as: UTF8.self)
    let passes: Bool = [
      "LOADING", "NOMASTERLINK", "MASTERDOWN", "BUSY", "TRYAGAIN", "CLUSTERDOWN", "ERR max number",
    ].contains(where: reason.hasPrefix)
    self.init("it refuses \(command): \(reason)", isPermanent: !passes)
  }

  /// The same error with the address of the server.
  package func at(_ address: String) -> SourceError {
    SourceError("\(address): \(message)", isPermanent: isPermanent)
  }
}
