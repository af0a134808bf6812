/// The limits for one request of a client. A request above a limit ends the connection.
package struct RequestLimits: Hashable, Sendable {
  /// The most arguments, including the command's name.
  package var argumentsMax: Int
  /// The longest argument in bytes.
  package var argumentBytesMax: Int
  /// The longest payload of RESTORE in bytes, which contains a whole collection.
  package var payloadBytesMax: Int
  /// The longest line in bytes: an inline request, or a line that announces a length.
  package var lineBytesMax: Int
  /// The most bytes of all arguments together, where each argument counts 16 more.
  package var requestBytesMax: Int
  /// Whether the client has logged in, or need not do so; the error texts differ.
  package var isKnown: Bool

  package init(
    argumentsMax: Int, argumentBytesMax: Int, lineBytesMax: Int, requestBytesMax: Int,
    isKnown: Bool
  ) {
    self.argumentsMax = argumentsMax
    self.argumentBytesMax = argumentBytesMax
    payloadBytesMax = argumentBytesMax
    self.lineBytesMax = lineBytesMax
    self.requestBytesMax = requestBytesMax
    self.isKnown = isKnown
  }

  /// What an argument costs besides its bytes, so that a million empty ones are not free.
  package static let argumentUpkeepBytes = 16

  /// Limits before a login: 10 arguments as in Redis, with 4 KiB each and 16 KiB in all.
  package static let stranger = RequestLimits(
    argumentsMax: 10, argumentBytesMax: 4 << 10, lineBytesMax: 16 << 10,
    requestBytesMax: 16 << 10, isKnown: false)

  /// Limits after a login: 1,048,576 arguments, and lines of up to 64 KiB as in Redis.
  package static func known(argumentBytesMax: Int, requestBytesMax: Int) -> RequestLimits {
    var limits = RequestLimits(
      argumentsMax: 1 << 20, argumentBytesMax: argumentBytesMax, lineBytesMax: 64 << 10,
      requestBytesMax: requestBytesMax, isKnown: true)
    limits.payloadBytesMax = max(argumentBytesMax, requestBytesMax)
    return limits
  }

  /// Such limits with arguments of 1 MiB and 32 MiB in all, which tests and fuzzers can reach.
  package static let known = known(argumentBytesMax: 1 << 20, requestBytesMax: 32 << 20)
}
