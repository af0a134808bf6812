import KVBasics

/// A node's notice that the client of a blocking command has left, so that the attempt which the
/// node has forwarded must take nothing. Released programs answer that they cannot read it.
package struct Withdrawal: Hashable, Sendable {
  /// The id of the forwarded request, on the same connection.
  package let request: UInt64

  package init(request: UInt64) { self.request = request }

  package func encoded() -> [UInt8] {
    var writer = ByteWriter()
    writer.kindOfWork(.withdrawal)
    writer.u64(request)
    return writer.bytes
  }

  package init(encoded bytes: [UInt8]) throws(ByteError) {
    var reader = ByteReader(bytes)
    guard try reader.kindOfWork() == .withdrawal else { throw reader.wrongKind }
    request = try reader.u64("request")
    try reader.finish("withdrawal")
  }
}
