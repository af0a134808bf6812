import KVHTTP
import KVJSON

/// What a request is answered with.
package struct Response: Sendable {
  package var status: Int
  package var fields = HTTPFields()
  /// 204 and 304 have none.
  package var body: [UInt8]

  package init(_ status: Int = 200, type: String? = nil, _ body: [UInt8] = []) {
    self.status = status
    self.body = body
    if let type { fields.add("Content-Type", type) }
  }

  package static func text(_ text: String, status: Int = 200) -> Response {
    Response(status, type: "text/plain; charset=utf-8", Array(text.utf8))
  }

  /// - Parameter isPretty: for people, with a line for each field.
  package static func json(
    _ content: [UInt8], status: Int = 200, isPretty: Bool = false
  ) -> Response {
    Response(status, type: "application/json", isPretty ? indented(content) : content)
  }

  /// As etcd says it; `nil`: there is no problem.
  package static func health(problem: String?) -> Response {
    let content = JSON.fields([
      "health": .string(problem == nil ? "true" : "false"), "reason": .string(problem ?? ""),
    ])
    return .json(Array(content.text.utf8), status: problem == nil ? 200 : 503)
  }

  /// The outcome of named checks, with the problems one a line; 503 if there are any.
  ///
  /// - Parameter isVerbose: tell of all checks, as `[+]leader ok` or `[-]disk: its disk is full`.
  package static func readiness(
    _ checks: [(name: String, problem: String?)], isVerbose: Bool
  ) -> Response {
    let problems = checks.compactMap(\.problem)
    var lines = problems.isEmpty ? ["ok"] : problems
    if isVerbose {
      lines = checks.map { name, problem in
        problem.map { "[-]\(name): \($0)" } ?? "[+]\(name) ok"
      }
    }
    return .text(
      lines.joined(separator: "\n") + "\n", status: problems.isEmpty ? 200 : 503)
  }

  /// A page that loads nothing from elsewhere, and that no other page shows within itself.
  package static func dashboard(_ page: [UInt8]) -> Response {
    var response = Response(type: "text/html; charset=utf-8", page)
    response.fields.add(
      "Content-Security-Policy",
      "default-src 'self'; script-src 'self' 'unsafe-inline'; style-src 'self' 'unsafe-inline'; "
        + "img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")
    return response
  }

  var framing: HTTPFraming { status == 204 || status == 304 ? .none : .length(body.count) }
}

extension HTTPFields {
  /// Adds a field that this program makes, and whose value is therefore valid.
  package mutating func add(_ name: String, _ value: String) { try? append(name, value) }
}

extension HTTPError {
  package init(_ status: Int, _ code: String, _ message: String, _ name: String, _ value: String) {
    self.init(status: status, code: code, message: message)
    fields.add(name, value)
  }

  /// What was asked for was certainly not done, and may succeed a little later.
  package static func unavailable(_ code: String, _ message: String) -> HTTPError {
    HTTPError(503, code, message, "Retry-After", "1")
  }

  package static func methodNotAllowed(_ methods: String) -> HTTPError {
    HTTPError(
      405, "methodNotAllowed", "this path supports only \(methods)", "Allow", methods)
  }
}
