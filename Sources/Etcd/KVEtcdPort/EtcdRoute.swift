import KVAccess
import KVAdmin
import KVEtcdMessages
import KVHTTP
import KVJSON

/// A request at the paths of etcd's JSON gateway, as its head decides it.
package enum EtcdRoute: Sendable {
  case version
  case call(EtcdMethod, by: Login)
  case authenticate
  /// The list of members for a client without a login.
  case publicMemberList
  /// Clients of etcd understand only its own errors.
  case refused(EtcdError)

  private static let methods: [String: EtcdMethod] = Dictionary(
    uniqueKeysWithValues: EtcdMethod.allCases.flatMap { method in
      method.signature.paths.map { ($0, method) }
    })

  /// The path after `/v3/`; `nil`: it is none of the gateway's.
  static func name(of path: String) -> String? {
    ["/v3/", "/v3beta/"].first { path.hasPrefix($0) }.map { String(path.dropFirst($0.count)) }
  }

  /// - Parameter login: throws if the client may not use keys.
  init(_ name: String, method: String, login: () throws(EtcdError) -> Login) {
    do throws(EtcdError) {
      if name == EtcdMethod.authenticate.signature.paths[0], method == "POST" {
        self = .authenticate
        return
      }
      let login: Login = try login()
      guard let call = Self.methods[name] else { throw .notServed }
      guard method == "POST" else { throw EtcdError(.unimplemented, "Method Not Allowed") }
      self = .call(call, by: login)
    } catch {
      let isPublic: Bool =
        error == .loginNeeded && Self.methods[name] == .memberList && method == "POST"
      self = isPublic ? .publicMemberList : .refused(error)
    }
  }

  package var takesBody: Bool {
    switch self {
    case .call, .authenticate: true
    case .version, .publicMemberList, .refused: false
    }
  }
}

extension EtcdError {
  private var status: Int {
    switch code {
    case .invalidArgument, .failedPrecondition, .outOfRange: 400
    case .unauthenticated: 401
    case .permissionDenied: 403
    case .notFound: 404
    case .resourceExhausted: 429
    case .unknown, .internal: 500
    case .unimplemented: 501
    case .unavailable: 503
    }
  }

  var response: Response {
    let content: JSON = .fields([
      "error": .string(message), "code": .integer(Int(code.rawValue)), "message": .string(message),
    ])
    return .json(Array(content.text.utf8), status: status)
  }

  /// The last line of a stream that has begun. Versions of the gateway differ in the code's name.
  var line: [UInt8] {
    let number: JSON = .integer(Int(code.rawValue))
    let error: JSON = .fields([
      "code": number, "grpc_code": number, "http_code": .integer(status),
      "message": .string(message),
      "http_status": .string(HTTPResponseHead.reason(status).description),
    ])
    return Array((JSON.fields(["error": error]).text + "\n").utf8)
  }
}
