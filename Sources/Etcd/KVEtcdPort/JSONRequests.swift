import KVBasics
import KVEtcdMessages
import KVJSON
import KVWire

/// Turns the JSON form of messages into Protocol Buffers. As etcd's gateway does, it skips unknown
/// fields, takes names in camel case, and numbers with or without quotes.
package struct JSONRequests {
  private var cursor: JSONCursor
  private var output: ProtobufWriter = ProtobufWriter()
  private let partsMax: Int
  private var partsLeft = 0

  /// The messages of all documents in a body.
  package static func messages(
    _ type: any ProtobufMessage.Type, in body: [UInt8], _ limits: EtcdRequestLimits = .standard
  ) throws(EtcdError) -> [[UInt8]] {
    let result: Result<[[UInt8]], EtcdError> = body.withUnsafeBytes { bytes in
      // Some editors and shells begin a file with a byte order mark.
      let start: Int = bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0
      var reader: JSONRequests = JSONRequests(
        cursor: JSONCursor(UnsafeRawBufferPointer(rebasing: bytes[start...])),
        partsMax: limits.partsMax)
      return Result { () throws(EtcdError) in try reader.documents(type) }
    }
    return try result.get()
  }

  private mutating func documents(_ type: any ProtobufMessage.Type) throws(EtcdError) -> [[UInt8]] {
    var messages: [[UInt8]] = []
    while !cursor.isAtEnd() {
      guard messages.count < EtcdFront.operationsMax else {
        throw .malformed("a body may have at most \(EtcdFront.operationsMax) requests")
      }
      guard case .object = try read({ cursor throws(JSONError) in try cursor.next() }) else {
        throw .malformed("it is not a JSON object")
      }
      (output, partsLeft) = (ProtobufWriter(), partsMax)
      try members(type.schema, depth: 0)
      messages.append(output.bytes)
    }
    return messages
  }

  private mutating func read<Value>(_ step: (inout JSONCursor) throws(JSONError) -> Value)
    throws(EtcdError) -> Value
  {
    do {
      return try step(&cursor)
    } catch {
      throw .malformed("\(error)")
    }
  }

  private mutating func members(_ schema: [FieldDescription], depth: Int) throws(EtcdError) {
    var seen: [Int] = []
    while let name = try read({ cursor throws(JSONError) in try cursor.nextName() }) {
      guard let field = schema.first(where: { Self.isSpelling(name, of: $0.name) }) else {
        try read { cursor throws(JSONError) in try cursor.skip() }
        continue
      }
      if seen.contains(field.number) { throw .malformed("the field \(field.name) occurs twice") }
      seen.append(field.number)
      switch try read({ cursor throws(JSONError) in try cursor.next() }) {
      case .null: break
      case .array where field.isRepeated:
        while try read({ cursor throws(JSONError) in try cursor.hasElement() }) {
          let token: JSONCursor.Token = try read { cursor throws(JSONError) in try cursor.next() }
          try add(token, to: field, depth: depth)
        }
      case _ where field.isRepeated: throw .malformed("the field \(field.name) is not a list")
      case let token: try add(token, to: field, depth: depth)
      }
    }
  }

  /// Whether they are equal but for underscores and letter case.
  private static func isSpelling(_ name: [UInt8], of known: String) -> Bool {
    name.lazy.filter { $0 != 0x5F }.elementsEqual(known.utf8.lazy.filter { $0 != 0x5F }) {
      $0 | 0x20 == $1 | 0x20
    }
  }

  private mutating func add(_ token: JSONCursor.Token, to field: FieldDescription, depth: Int)
    throws(EtcdError)
  {
    func wrong(_ expected: String) -> EtcdError {
      .malformed("the field \(field.name) is not \(expected)")
    }
    switch (field.kind, token) {
    case (.message(let type), .object):
      guard depth < FieldCoder.depthMax, partsLeft > 0 else { throw .tooManyOperations }
      partsLeft -= 1
      let start: Int = output.begin(field.number)
      try members(type.schema, depth: depth + 1)
      output.end(start)
    case (.message, _): throw wrong("an object")
    case (.flag, .flag(let isOn)): output.varint(field.number, isOn ? 1 : 0)
    case (.flag, _): throw wrong("true or false")
    case (.text, .string(let text)): output.delimited(field.number, text)
    case (.text, _): throw wrong("a string")
    case (.bytes, _):
      guard case .string(let text) = token, let bytes = Self.bytes(text) else {
        throw wrong("a string in Base64")
      }
      output.delimited(field.number, bytes)
    case (.signed, _), (.unsigned, _):
      guard let number = Self.number(token) else { throw wrong("a whole number of 64 bits") }
      output.varint(field.number, UInt64(bitPattern: number))
    case (.choice(let names), _):
      var number: Int? = Self.number(token).map { Int($0) }
      if case .string(let name) = token, number == nil {
        number = names.firstIndex { Self.isSpelling(name, of: $0) }
      }
      guard let number, names.indices ~= number else {
        throw wrong("one of \(names.joined(separator: ", "))")
      }
      output.varint(field.number, UInt64(number))
    }
  }

  private static func number(_ token: JSONCursor.Token) -> Int64? {
    switch token {
    case .number(let digits), .string(let digits):
      let text: String = String(decoding: digits.prefix(64), as: UTF8.self)
      // Some languages write 5.0 or 1e3. From 2^53 on, such a number is not exact.
      return digits.count > 64
        ? nil : Int64(text) ?? Double(text).flatMap { abs($0) < 0x1p53 ? Int64(exactly: $0) : nil }
    default: return nil
    }
  }

  /// Base64 with either alphabet, with or without padding. `base64` breaks long lines.
  private static func bytes(_ text: [UInt8]) -> [UInt8]? {
    if let bytes = Base64.decode(text) { return bytes }
    let usual: [UInt8] = text.filter { $0 != 0x0A && $0 != 0x0D }.map {
      $0 == 0x2D ? 0x2B : $0 == 0x5F ? 0x2F : $0
    }
    return Base64.decode(usual + repeatElement(0x3D, count: -usual.count & 3))
  }
}
