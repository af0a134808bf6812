import KVJSON
import KVRDB
import KVRedisCommands
import KVWire

/// A key with the requested details.
package struct StoredKey: Hashable {
  package var key: [UInt8]
  package var value: [UInt8]?
  /// In milliseconds since 1970, by the group's clock; `nil`: never.
  var expiresAt: Int64?
  /// `nil`: a string.
  package var collection: RDBValue?
  /// Whether the collection is too large for one line of a file.
  package var isTooLarge = false
}

extension StoredKey {
  /// The database in which Redis clients find the key.
  package var database: Int {
    let number = DatabaseNames.split(key).database
    // A native client may have stored a name that only resembles a prefix, such as `\0db03\0`.
    return key.starts(with: DatabaseNames.prefix(number)) ? number : 0
  }

  /// The line that `export` writes and `import` reads.
  package var document: JSON {
    var fields = [JSON.Field(name: "key", value: .bytes(key))]
    if let value { fields.append(.init(name: "value", value: .bytes(value))) }
    if let collection { fields += collection.fields }
    if let end = expiresAt {
      fields.append(.init(name: "expiresAtMs", value: .integer(Int(end))))
    }
    return .object(fields)
  }
}

/// Collections in the lines of `export`.
extension RDBValue {
  /// The fields `type` and `value` of a document.
  package var fields: [JSON.Field] {
    let (type, value): (String, JSON) =
      switch self {
      case .string(let text): ("string", .bytes(text))
      case .list(let elements): ("list", .array(elements.map { .bytes($0) }))
      case .set(let members): ("set", .array(members.map { .bytes($0) }))
      case .hash where hasFieldDeadlines: ("hash-with-deadlines", .bytes(RDBPayload.bytes(self)))
      case .hash(let fields):
        ("hash", .array(fields.flatMap { [.bytes($0.name), .bytes($0.value)] }))
      case .sortedSet(let members):
        ("zset", .array(members.flatMap { [.bytes($0.name), .string("\($0.score)")] }))
      // Streams have no simple JSON form because of their IDs, groups and consumers.
      case .stream: ("stream", .bytes(RDBPayload.bytes(self)))
      }
    return [.init(name: "type", value: .string(type)), .init(name: "value", value: value)]
  }

  /// Parses ``fields``; `nil`: a string.
  init?(_ object: JSONObject) throws(JSONError) {
    guard object.has("type") else { return nil }
    let type = try object.text("type")
    if type == "string" { return nil }
    if type == "stream" || type == "hash-with-deadlines" {
      let payload = try object.content("value")
      guard RDBPayload.isWhole(payload), let value = try? RDBPayload.value(payload) else {
        throw .badField("value", problem: "is not a value in the form of Redis' DUMP")
      }
      self = value
      return
    }
    guard ["list", "set", "hash", "zset"].contains(type) else {
      throw .badField("type", problem: "is not string, list, set, hash, zset or stream")
    }
    var list = try object.list("value")
    var elements: [[UInt8]] = []
    while let element = try list.content() { elements.append(element) }
    if type == "list" || type == "set" {
      self = type == "list" ? .list(elements) : .set(elements)
      return
    }
    guard elements.count % 2 == 0 else {
      throw .badField("value", problem: "has an odd number of elements")
    }
    let pairs = stride(from: 0, to: elements.count, by: 2).map { (elements[$0], elements[$0 + 1]) }
    if type == "hash" {
      self = .hash(pairs.map { Field($0.0, $0.1) })
      return
    }
    var members: [Member] = []
    for (name, text) in pairs {
      guard let score = Double(String(decoding: text, as: UTF8.self)), !score.isNaN else {
        throw .badField("value", problem: "has a score that is not a number")
      }
      members.append(Member(name, score))
    }
    self = .sortedSet(members)
  }
}
