import KVBasics
import KVJSON
import KVShardMap

/// A document lacks a field, or has an impossible value in it.
package struct DocumentError: Error, CustomStringConvertible {
  package let description: String

  init(_ description: String) { self.description = description }
}

/// A value that is sent and stored as JSON. Readers skip fields that they do not know, so later
/// versions can add some.
package protocol JSONCoded {
  var json: JSON { get }
  init(json: JSON) throws(DocumentError)
}

extension JSONCoded {
  package func encoded() -> [UInt8] { Array(json.text.utf8) }

  /// Reads the result of ``encoded()``. The bytes are not trusted.
  package init(encoded bytes: [UInt8]) throws(DocumentError) {
    guard let json = JSON(parsing: bytes) else { throw DocumentError("it is not JSON") }
    try self.init(json: json)
  }
}

extension JSON {
  /// The value of a field. A missing field counts as `null`.
  func read<Value: JSONCoded>(_ name: String) throws(DocumentError) -> Value {
    do {
      return try Value(json: self[name] ?? .null)
    } catch {
      throw DocumentError("\(name): \(error)")
    }
  }

  /// The value of a field that version 0.4 does not write.
  func read<Value: JSONCoded>(_ name: String, otherwise usual: Value) throws(DocumentError) -> Value
  {
    try (read(name) as Value?) ?? usual
  }

  func read(_ name: String, in range: ClosedRange<Int>) throws(DocumentError) -> Int {
    let value: Int = try read(name)
    guard range.contains(value) else { throw DocumentError("\(name): \(value) is out of range") }
    return value
  }
}

extension String: JSONCoded {
  package var json: JSON { .string(self) }

  package init(json: JSON) throws(DocumentError) {
    guard case .string(let text) = json else { throw DocumentError("expected a string") }
    self = text
  }
}

extension Bool: JSONCoded {
  package var json: JSON { .bool(self) }

  package init(json: JSON) throws(DocumentError) {
    guard case .bool(let value) = json else { throw DocumentError("expected true or false") }
    self = value
  }
}

/// Counts and sizes. They are small enough for sums and products not to overflow.
extension Int: JSONCoded {
  package var json: JSON { .integer(self) }

  package init(json: JSON) throws(DocumentError) {
    guard case .integer(let value) = json, (0...1 << 50).contains(value) else {
      throw DocumentError("expected a count")
    }
    self = value
  }
}

extension UInt64: JSONCoded {
  package var json: JSON { .count(self) }

  package init(json: JSON) throws(DocumentError) {
    guard case .integer(let value) = json, value >= 0 else {
      throw DocumentError("expected a number")
    }
    self = UInt64(value)
  }
}

extension Optional: JSONCoded where Wrapped: JSONCoded {
  package var json: JSON { self?.json ?? .null }

  package init(json: JSON) throws(DocumentError) {
    if case .null = json { self = nil } else { self = try Wrapped(json: json) }
  }
}

extension Array: JSONCoded where Element: JSONCoded {
  package var json: JSON { .array(map(\.json)) }

  package init(json: JSON) throws(DocumentError) {
    guard case .array(let items) = json else { throw DocumentError("expected a list") }
    self.init()
    for item in items { append(try Element(json: item)) }
  }
}

/// The cases of an enumeration, by their names.
extension JSONCoded where Self: RawRepresentable, RawValue == String {
  package var json: JSON { .string(rawValue) }

  package init(json: JSON) throws(DocumentError) {
    let name = try String(json: json)
    guard let value = Self(rawValue: name) else { throw DocumentError("'\(name)' is unknown") }
    self = value
  }
}

extension JSONCoded where Self: RandomIdentity {
  package var json: JSON { .string(description) }

  package init(json: JSON) throws(DocumentError) {
    guard let id = Self(hexadecimal: try String(json: json)) else {
      throw DocumentError("expected an id")
    }
    self = id
  }
}

extension ClusterID: JSONCoded {}
extension GroupIdentity: JSONCoded {}
extension ReplicaID: JSONCoded {}
extension MachineID: JSONCoded {}

extension GroupID: JSONCoded {
  package var json: JSON { .integer(Int(rawValue)) }

  package init(json: JSON) throws(DocumentError) {
    guard let number = UInt32(exactly: try Int(json: json)) else {
      throw DocumentError("expected the number of a group")
    }
    self.init(number)
  }
}

extension FeatureLevel: JSONCoded {
  package var json: JSON { .integer(Int(rawValue)) }

  package init(json: JSON) throws(DocumentError) {
    self.init(rawValue: UInt8(clamping: try Int(json: json)))
  }
}

extension ReplicaAddress: JSONCoded {
  package var json: JSON { .fields(["id": id.json, "peer": peer.json, "redis": redis.json]) }

  package init(json: JSON) throws(DocumentError) {
    try self.init(id: json.read("id"), peer: json.read("peer"), redis: json.read("redis"))
  }
}

extension ShardLayout: JSONCoded {
  package var json: JSON {
    // Released supervisors need the other field, so they cannot mistake this mapping for theirs.
    if mapping == .databases {
      return .fields(["shards": shardCount.json, "byDatabase": true.json])
    }
    return .fields(["shards": shardCount.json, "byFirstByte": (mapping == .firstByte).json])
  }

  package init(json: JSON) throws(DocumentError) {
    let count: Int = try json.read("shards")
    var mapping = Mapping.databases
    if try !json.read("byDatabase", otherwise: false) {
      mapping = try json.read("byFirstByte") ? .firstByte : .slots
    }
    guard let layout = ShardLayout(mapping: mapping, shardCount: count) else {
      throw DocumentError("shards: \(count) is out of range")
    }
    self = layout
  }
}

extension Configuration: JSONCoded {
  package var json: JSON {
    var writer = ByteWriter()
    writer.configuration(self)
    return .string(Base64.text(writer.bytes))
  }

  package init(json: JSON) throws(DocumentError) {
    var reader = ByteReader(Base64.decode(Array(try String(json: json).utf8)) ?? [])
    do {
      self = try reader.configuration()
    } catch {
      throw DocumentError("the configuration cannot be read: \(error)")
    }
  }
}
