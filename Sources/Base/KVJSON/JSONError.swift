/// Why a JSON document cannot be read.
package enum JSONError: Error, Hashable, Sendable, CustomStringConvertible {
  /// The document is not valid JSON (RFC 8259) or exceeds the limits; the offset counts from its
  /// first byte.
  case badJSON(problem: String, offset: Int)
  case missingField(String)
  case badField(String, problem: String)
  /// `type` is not a known message of this kind.
  case unknownType(String)
  /// The tail does not match the document.
  case badTail(problem: String)

  package var description: String {
    switch self {
    case .badJSON(let problem, let offset): "invalid JSON: \(problem) at byte \(offset)"
    case .missingField(let name): "the field \"\(name)\" is missing"
    case .badField(let name, let problem): "the field \"\(name)\" \(problem)"
    case .unknownType(let type): "unknown message type \"\(type)\""
    case .badTail(let problem): "the binary tail \(problem)"
    }
  }
}
