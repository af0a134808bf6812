import Basics

/// A node's notice that the client of a blocking command has left, so that the attempt which the
/// node has forwarded must take nothing. Released programs answer that they cannot read it.
package struct Withdrawal: Hashable, Sendable {
  /// The id of the forwarded request, on the same connection.
  package let request: UInt64

  /// The dialect, and the kind of work.
  private static let head: [UInt8] = [1, 13]

  package init(request: UInt64) { self.request = request }

  package func encoded() -> [UInt8] {
    var writer = ByteWriter()
    writer.raw(Self.head)
    writer.u64(request)
    return writer.bytes
  }

  /// `nil`: the bytes are something else.
  package init?(encoded bytes: [UInt8]) {
    guard bytes.count == Self.head.count + 8, bytes.starts(with: Self.head) else { return nil }
    var reader = ByteReader(Array(bytes.dropFirst(Self.head.count)))
    guard let request = try? reader.u64("request") else { return nil }
    self.request = request
  }
}
