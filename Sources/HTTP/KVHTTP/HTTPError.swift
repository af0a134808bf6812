import KVJSON

/// Why a request is refused, or a response is of no use; and what the client is told.
///
/// After one of a parser the stream has lost its place: the connection is closed once the client
/// was told.
package struct HTTPError: Error, Equatable, Sendable, CustomStringConvertible {
  /// The status of the response to the client: 502 for what a server behind a proxy did wrong.
  package var status: Int
  /// For programs: one word in camel case, which stays the same.
  package var code: String
  /// For people: what is wrong, without the client's bytes.
  package var message: String
  /// What the response says besides, such as `Allow` or `Retry-After`.
  package var fields: HTTPFields
  /// With the code `fieldsTooLarge`: whether their number is the cause, and not their size.
  package var hasTooManyFields = false

  package init(
    status: Int, code: String, message: String, fields: HTTPFields = HTTPFields()
  ) {
    self.status = status
    self.code = code
    self.message = message
    self.fields = fields
  }

  package var description: String { "\(status) \(code): \(message)" }

  /// The body of the response, in JSON.
  package var body: [UInt8] {
    let content: JSON = .fields([
      "error": .fields(["code": .string(code), "message": .string(message)])
    ])
    return Array(content.text.utf8)
  }

  static func badRequest(_ code: String, _ message: String) -> HTTPError {
    HTTPError(status: 400, code: code, message: message)
  }
}
