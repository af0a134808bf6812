import Glibc

/// Whether this host name or address belongs to this machine. It may wait for a name server.
package func isOwnHost(_ host: String) -> Bool {
  guard let numbers = try? SocketAddress.resolve(host) else { return false }
  return numbers.contains { number in
    guard let address = SocketAddress(number, port: 0) else { return false }
    let descriptor = socket(
      address.family, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    guard descriptor >= 0 else { return false }
    defer { close(descriptor) }
    // Only the machine's own addresses can be bound.
    return address.withPointer { bind(descriptor, $0, $1) } == 0
  }
}
