/// Whether a client runs on this machine; `host` is its address in the form that sockets report.
package func isOfThisMachine(_ host: String) -> Bool {
  host == "::1" || host.hasPrefix("127.") || host.hasPrefix("::ffff:127.")
}
