/// How much one message may hold. What is over a limit ends the connection.
package struct HTTPLimits: Hashable, Sendable {
  /// Bytes of a request's or response's first line.
  package var lineBytesMax = 8 << 10
  /// Bytes of all fields of a head together, with names and line ends; the same again for trailers.
  package var fieldBytesMax = 32 << 10
  /// Fields of a head; the same again for trailers.
  package var fieldsMax = 200
  /// Bytes of a request's body. Bodies of responses have no limit, since nobody keeps them whole.
  package var bodyBytesMax = 1 << 20
  /// Bytes of all extensions of the chunks of a body, which are read and left out.
  package var chunkExtensionBytesMax = 16 << 10

  package init() {}

  /// Lines of 8 KiB, 200 fields of 32 KiB in all, bodies of 1 MiB, 16 KiB of extensions.
  package static let standard = HTTPLimits()
}
