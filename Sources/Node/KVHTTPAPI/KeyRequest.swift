import KVACL
import KVAccess
import KVAdmin
import KVBasics
import KVClerk
import KVHTTP
import KVRedisCommands
import KVShardMap
import KVWire

/// A request for `/v1/kv/KEY`.
package struct KeyRequest: Sendable {
  enum Action: Sendable {
    /// With the tags of `If-Match` and `If-None-Match`.
    case get(match: EntityTagList?, noneMatch: EntityTagList?)
    case put(onlyIfAbsent: Bool)
    case delete
    /// One of both, on another condition.
    case change(TagCondition, isDelete: Bool)
  }

  static let path = "/v1/kv/"
  static let methods = "GET, HEAD, PUT, DELETE"

  let key: [UInt8]
  let action: Action
  /// Milliseconds after which a value that is put expires; `nil`: it does not.
  private var life: UInt64?

  /// `nil` if the request is for another path.
  init?(_ head: HTTPRequestHead) throws(HTTPError) {
    guard let key = try head.target.suffix(after: Self.path) else { return nil }
    self.key = key
    let match = try head.fields.entityTags("If-Match")
    let noneMatch = try head.fields.entityTags("If-None-Match")
    switch head.method {
    case "GET", "HEAD": action = .get(match: match, noneMatch: noneMatch)
    case "PUT" where key == DatabaseNames.liveCopy, "DELETE" where key == DatabaseNames.liveCopy:
      throw HTTPError(status: 400, code: "invalid", message: DatabaseNames.liveCopyRefusal)
    case "PUT":
      try Self.checkBody(of: head)
      life = try head.target.parameter("ttl").map(Self.life)
      action =
        match == nil && (noneMatch == nil || noneMatch == .any)
        ? .put(onlyIfAbsent: noneMatch != nil)
        : .change(TagCondition(match: match, noneMatch: noneMatch), isDelete: false)
    case "DELETE":
      action =
        match == nil && noneMatch == nil
        ? .delete : .change(TagCondition(match: match, noneMatch: noneMatch), isDelete: true)
    default: throw .methodNotAllowed(Self.methods)
    }
  }

  private static func checkBody(of head: HTTPRequestHead) throws(HTTPError) {
    guard head.framing != .none else {
      throw HTTPError(
        status: 411, code: "noValue",
        message: "a PUT needs the value as its body; for an empty value, send Content-Length: 0")
    }
    // A server that does not know it would take the part for the whole (RFC 9110, section 14.5).
    guard !head.fields.contains("Content-Range") else {
      throw HTTPError(status: 400, code: "badRange", message: "a value can only be set as a whole")
    }
  }

  /// 100 years in milliseconds.
  private static let lifeMax: UInt64 = 3_155_760_000_000

  /// Milliseconds of a time such as `500ms`, `10s`, `5m` or `12h`.
  private static func life(_ text: String) throws(HTTPError) -> UInt64 {
    let digits = text.prefix { "0"..."9" ~= $0 }
    let units: [Substring: UInt64] = ["ms": 1, "s": 1_000, "m": 60_000, "h": 3_600_000]
    guard let number = UInt64(digits), let unit = units[text[digits.endIndex...]], number > 0,
      number <= lifeMax / unit
    else {
      throw HTTPError(
        status: 400, code: "badTime",
        message: "ttl is not a time up to 100 years: write a whole number above zero and its unit, "
          + "such as 500ms, 10s, 5m or 12h")
    }
    return number * unit
  }

  /// `nil`: the rules of a user allow it. A condition on the value reads the key.
  func denial(by permissions: Permissions) -> Denial? {
    switch action {
    case .get: permissions.denial(of: "get", key: key, .read)
    case .put: permissions.denial(of: "set", key: key, .write)
    case .delete: permissions.denial(of: "del", key: key, .write)
    case .change(_, let isDelete): permissions.denial(of: isDelete ? "del" : "set", key: key, .both)
    }
  }

  /// The operation that carries out the request, unless it is a
  /// ``conditionalWrite(_:_:deadline:)``.
  ///
  /// - Parameter value: the body of the request.
  func operation(_ value: [UInt8]) -> ClerkOperation {
    switch action {
    case .get, .change: .get(key: key)
    case .put(let onlyIfAbsent) where life != nil:
      // The version of a new key is known, so the answer can be its revision.
      .transact(
        nil,
        TransactRequest(
          conditions: onlyIfAbsent ? [KeyCondition(key: key, .absent)] : [],
          commands: [set(value)], answersVersion: !onlyIfAbsent))
    case .put(onlyIfAbsent: false): .write(key: key, .put(value: value))
    case .put(onlyIfAbsent: true): .write(key: key, .compareAndSet(expected: nil, value: value))
    case .delete: .write(key: key, .delete)
    }
  }

  /// - Parameters:
  ///   - value: the body of the request.
  ///   - deadline: when to give up, in monotonic nanoseconds.
  /// - Returns: `nil`: one operation is enough.
  func conditionalWrite(
    _ value: [UInt8], _ layout: ShardLayout, deadline: UInt64
  ) -> ConditionalWrite? {
    guard case .change(let condition, let isDelete) = action else { return nil }
    return ConditionalWrite(
      key, in: layout.shard(of: key), condition,
      command: isDelete ? [Array("DEL".utf8), key] : set(value), deadline: deadline)
  }

  private func set(_ value: [UInt8]) -> [[UInt8]] {
    [Array("SET".utf8), key, value]
      + (life.map { ["PX", "\($0)"].map { Array($0.utf8) } } ?? [])
  }

  /// The response to the result of ``operation(_:)``.
  func response(to outcome: ClerkOutcome) throws(HTTPError) -> Response {
    switch outcome {
    case .reply(.value(let value, let version, let revision)):
      return try found(value, version, revision)
    case .reply(.noKey), .reply(.written(.missing)):
      throw Self.noKey
    case .reply(.written(.written(let version))):
      if case .delete = action { return Response(204) }
      return Self.written(version: version)
    case .reply(.written(.compareFailed)): throw Self.keyExists
    case .reply(.redis):
      switch try TransactionRequest.answer(outcome) {
      case .applied(let revision) where isForNewKey:
        return Self.written(version: 1, revision: revision)
      case .applied(let version): return Self.written(version: version)
      case .refused: throw Self.keyExists
      case .failed(let text): throw TransactionRequest.commandFailed(text)
      }
    case .reply: throw Self.badAnswer
    case .failed(let error): throw Self.refusal(error)
    }
  }

  private var isForNewKey: Bool {
    if case .put(onlyIfAbsent: true) = action { true } else { false }
  }

  static let noKey = HTTPError(status: 404, code: "noKey", message: "the key does not exist")
  private static let keyExists = HTTPError(
    status: 412, code: "keyExists", message: "the key exists: nothing was changed")
  static let badAnswer = HTTPError(
    status: 500, code: "badAnswer", message: "unexpected answer of the store")

  /// The response to a PUT that was carried out.
  static func written(version: UInt64, revision: UInt64 = 0) -> Response {
    var response = Response(version == 1 ? 201 : 204)
    add(version, revision, to: &response)
    return response
  }

  /// - Parameter revision: 0: unknown.
  private static func add(_ version: UInt64, _ revision: UInt64, to response: inout Response) {
    response.fields.add(versionField, "\(version)")
    if revision > 0 { response.fields.add(revisionField, "\(revision)") }
  }

  private func found(
    _ value: [UInt8], _ version: UInt64, _ revision: UInt64
  ) throws(HTTPError) -> Response {
    let tag = Self.tag(value, version)
    guard case .get(let match, let noneMatch) = action, match?.matchesStrongly(tag) != false else {
      throw HTTPError(
        status: 412, code: "otherVersion", message: "the value does not match If-Match")
    }
    let isKnown = noneMatch?.matchesWeakly(tag) == true
    var response = isKnown ? Response(304) : Response(type: "application/octet-stream", value)
    Self.add(version, revision, to: &response)
    response.fields.add("ETag", "\(tag)")
    return response
  }

  static func refusal(_ error: ClerkError) -> HTTPError {
    if error.mayHaveBeenApplied {
      return HTTPError(
        status: 504, code: "outcomeUnknown",
        message: "the write may have been applied, or may be later: \(error.message)")
    }
    return switch error.code {
    case .invalid where error.needsUpgrade:
      HTTPError(status: 501, code: "needsUpgrade", message: error.message)
    case .invalid: HTTPError(status: 400, code: "invalid", message: error.message)
    case .noRoom: .unavailable("noRoom", "nothing was done: \(error.message)")
    case .unavailable, .outcomeUnknown:
      .unavailable("unavailable", "nothing was done: \(error.message)")
    }
  }

  private static let versionField = "X-Shardkv-Version"
  static let revisionField = "X-Shardkv-Revision"

  /// Versions begin anew after a key was deleted, so a tag names the value, too.
  static func tag(_ value: [UInt8], _ version: UInt64) -> EntityTag {
    var hash = StableHash()
    hash.add(value)
    return EntityTag("\(version)-\(String(hash.value, radix: 16))")
  }
}
