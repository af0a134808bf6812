import KVAdmin
import KVClerk
import KVHTTP
import KVJSON
import KVRedisCommands
import KVShardMap
import KVWire

/// A request for `/v1/transactions`: commands that are carried out in one step if conditions hold.
enum TransactionRequest {
  static let path = "/v1/transactions"

  /// Reads the body, such as `{"if":[{"key":"stock","revision":"88"}],"do":[["SET","stock","2"]]}`.
  /// Throws 400 with the cause.
  static func request(_ body: [UInt8]) throws(HTTPError) -> TransactRequest {
    let result = body.withUnsafeBytes { body in
      Result { () throws(JSONError) in
        try JSONObject.read(body) { object in
          Result { () throws(HTTPError) in try read(object) }
        }
      }
    }
    switch result {
    case .success(let request): return try request.get()
    case .failure(let error): throw bad("the body: \(error)")
    }
  }

  private static func read(_ object: JSONObject) throws(HTTPError) -> TransactRequest {
    // A condition with a misspelt name must not be ignored.
    if let name = object.fieldNames.first(where: { $0 != "if" && $0 != "do" }) {
      throw bad("unknown field \(shown(name)): use if and do")
    }
    let request = TransactRequest(
      conditions: try all(in: object, "if", condition), commands: try all(in: object, "do", command)
    )
    guard !request.commands.isEmpty else {
      throw bad("there are no commands: the field do has a list for each of them")
    }
    return request
  }

  /// - Parameter read: gets the number of an item, from 1 on, and returns `nil` at the end.
  private static func all<Item>(
    in object: JSONObject, _ name: StaticString,
    _ read: (inout JSONList, Int) throws(HTTPError) -> Item?
  ) throws(HTTPError) -> [Item] {
    guard object.names(name) else { return [] }
    guard var list = try? object.list(name) else { throw bad("the field \(name) is not a list") }
    var items: [Item] = []
    while let item = try read(&list, items.count + 1) { items.append(item) }
    return items
  }

  private static func condition(
    _ list: inout JSONList, _ number: Int
  ) throws(HTTPError) -> KeyCondition? {
    let expected = "condition \(number) needs key, and one of absent, revision and value"
    let item: JSONObject?
    do throws(JSONError) { item = try list.object() } catch { throw bad(expected) }
    guard let item else { return nil }
    let names = item.fieldNames
    guard names.count == 2, let key = try? item.argument("key") else { throw bad(expected) }
    switch names.first(where: { $0 != "key" }) {
    case "absent":
      guard (try? item.flag("absent")) == true else {
        throw bad("condition \(number): absent can only be true")
      }
      return KeyCondition(key: key, .absent)
    case "revision":
      let digits = (try? item.argument("revision")).map { String(decoding: $0, as: UTF8.self) }
      guard let revision = digits.flatMap({ UInt64($0) }) else {
        throw bad("condition \(number): the revision is not a whole number")
      }
      return KeyCondition(key: key, .revision(revision))
    case "value":
      guard let value = try? item.argument("value") else {
        throw bad("condition \(number): the value is neither a string nor an object with b64")
      }
      return KeyCondition(key: key, .value(value))
    default: throw bad(expected)
    }
  }

  private static func command(
    _ list: inout JSONList, _ number: Int
  ) throws(HTTPError) -> [[UInt8]]? {
    var command: [[UInt8]] = []
    do throws(JSONError) {
      guard var words = try list.list() else { return nil }
      while let word = try words.argument() { command.append(word) }
    } catch {
      throw bad("command \(number) is not a list of strings")
    }
    guard !command.isEmpty else { throw bad("command \(number) is not a list of strings") }
    guard let known = KeyedCommand(command) else {
      throw bad(
        "command \(number) is unknown, is not about keys, or has too few or too many arguments")
    }
    guard known.isWrite else {
      throw bad("command \(number) only reads, and a transaction returns no replies")
    }
    if known.keys.hasCopyRecord { throw bad("command \(number): \(DatabaseNames.liveCopyRefusal)") }
    return command
  }

  private static func bad(_ message: String) -> HTTPError {
    HTTPError(status: 400, code: "badTransaction", message: message)
  }

  /// The beginning of a name, without characters that need escapes.
  private static func shown(_ name: String) -> String {
    String(name.prefix(32).filter { $0.isLetter || $0.isNumber || "-_".contains($0) })
  }

  /// The response when the cluster has answered.
  static func response(to outcome: ClerkOutcome) throws(HTTPError) -> Response {
    switch try answer(outcome) {
    case .applied(let revision):
      let text = JSON.fields(["revision": .string("\(revision)")]).text
      var response = Response.json(Array(text.utf8))
      response.fields.add(KeyRequest.revisionField, "\(revision)")
      return response
    case .refused(let found): return .json(Array(refusal(found).text.utf8), status: 409)
    case .failed(let text): throw commandFailed(text)
    }
  }

  static func answer(_ outcome: ClerkOutcome) throws(HTTPError) -> TransactAnswer {
    switch outcome {
    case .reply(.redis(let bytes)):
      guard let answer = try? TransactAnswer(encoded: bytes) else { throw KeyRequest.badAnswer }
      return answer
    case .reply: throw KeyRequest.badAnswer
    case .failed(let error): throw KeyRequest.refusal(error)
    }
  }

  static func commandFailed(_ text: [UInt8]) -> HTTPError {
    HTTPError(
      status: 400, code: "commandFailed",
      message: "nothing was changed: \(String(decoding: text, as: UTF8.self))")
  }

  /// An error in the usual form, and what the keys of the conditions contain.
  private static func refusal(_ found: [FoundKey]) -> JSON {
    JSON.fields([
      "error": .fields([
        "code": .string("conditionFailed"),
        "message": .string("a condition does not hold: nothing was changed"),
      ]),
      "found": .array(
        found.map { key in
          guard key.version > 0 else {
            return .fields(["key": .bytes(key.key), "absent": .bool(true)])
          }
          return .fields([
            "key": .bytes(key.key), "value": key.value.map { .bytes($0) } ?? .null,
            "version": .string("\(key.version)"), "revision": .string("\(key.revision)"),
          ])
        }),
    ])
  }
}
