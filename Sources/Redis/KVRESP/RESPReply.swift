/// One reply as a value. Kinds that RESP2 lacks are written in the nearest form that it has, as
/// Redis does.
package enum RESPReply: Hashable, Sendable {
  /// A short text without line ends.
  case simple([UInt8])
  /// An error code and a text, without line ends.
  case error([UInt8], ErrorCause = .other)
  case integer(Int64)
  case bulk([UInt8])
  case null
  /// The null of an array; only RESP2 distinguishes it from `null`.
  case nullArray
  case array([RESPReply])
  /// Key-value pairs in the order in which they are sent.
  case map([Pair])
  case set([RESPReply])
  /// Pairs in an array: RESP3 has an array for each of them, and RESP2 has none.
  case pairs([Pair])
  /// A map in RESP3; in RESP2 an array with an array for each pair.
  case table([Pair])
  case double(Double)
  /// A floating-point number with these digits.
  case decimal([UInt8])
  case boolean(Bool)
  /// Decimal digits with an optional sign.
  case bigNumber([UInt8])
  /// A text and its format: three bytes such as `txt` or `mkd`.
  case verbatim(format: [UInt8], [UInt8])
  /// A message that is not an answer to a request.
  case push([RESPReply])

  /// Why an error arose, where a server acts on that. Clients only get the text.
  package enum ErrorCause: Hashable, Sendable {
    case other
    /// Another node has the keys.
    case redirection
    /// The right reply would be too long.
    case tooLong
  }

  /// An element of a map.
  package struct Pair: Hashable, Sendable {
    package var key: RESPReply
    package var value: RESPReply

    package init(_ key: RESPReply, _ value: RESPReply) {
      self.key = key
      self.value = value
    }
  }

  package static let ok = RESPReply.simple(Array("OK".utf8))
  package static func simple(_ text: String) -> RESPReply { .simple(Array(text.utf8)) }
  package static func error(_ text: String) -> RESPReply { .error(Array(text.utf8)) }
  package static func bulk(_ text: String) -> RESPReply { .bulk(Array(text.utf8)) }

  package var isTooLong: Bool {
    if case .error(_, .tooLong) = self { true } else { false }
  }

  package var isError: Bool {
    if case .error = self { true } else { false }
  }
}
