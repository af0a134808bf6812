import KVBasics
import KVEtcdMessages
import KVJSON

/// The JSON form of messages that this program has written: bytes in Base64, numbers in quotes,
/// defaults left out.
package enum JSONResponses {
  package static func append(
    _ message: [UInt8], of type: any ProtobufMessage.Type, to text: inout [UInt8]
  ) throws(EtcdError) {
    try append(ProtobufReader(message), type.schema, to: &text)
  }

  private static func append(
    _ message: ProtobufReader, _ schema: [FieldDescription], to text: inout [UInt8]
  ) throws(EtcdError) {
    var last: FieldDescription?
    text.append(0x7B)
    try append(fields: message, schema, after: &last, to: &text)
    end(after: last, &text)
  }

  /// Ends an object after its last field.
  static func end(after last: FieldDescription?, _ text: inout [UInt8]) {
    if last?.isRepeated == true { text.append(0x5D) }
    text.append(0x7D)
  }

  /// Continues an object that has begun.
  static func append(
    fields: ProtobufReader, _ schema: [FieldDescription], after last: inout FieldDescription?,
    to text: inout [UInt8]
  ) throws(EtcdError) {
    var reader: ProtobufReader = fields
    // The elements of a list follow each other, and share their schema.
    var inner: [FieldDescription] = []
    if case .message(let type)? = last?.kind { inner = type.schema }
    while let (number, value) = try reader.next() {
      guard let field = schema.first(where: { $0.number == number }) else { continue }
      if last?.isRepeated == true, last?.number != number { text.append(0x5D) }
      if last != nil { text.append(0x2C) }
      if last?.number != number {
        text += "\"\(field.name)\":\(field.isRepeated ? "[" : "")".utf8
        if case .message(let type) = field.kind { inner = type.schema }
      }
      last = field
      switch (field.kind, value) {
      case (.message, .delimited(let range)):
        try append(ProtobufReader(reader.bytes, in: range), inner, to: &text)
      case (.bytes, .delimited(let range)):
        text.append(0x22)
        Base64.append(Array(reader.bytes[range]), to: &text)
        text.append(0x22)
      case (.text, .delimited(let range)):
        text += JSON.string(String(decoding: reader.bytes[range], as: UTF8.self)).text.utf8
      case (.signed, .varint(let number)): text += "\"\(Int64(bitPattern: number))\"".utf8
      case (.unsigned, .varint(let number)): text += "\"\(number)\"".utf8
      case (.flag, .varint(let number)): text += "\(number != 0)".utf8
      case (.choice(let names), .varint(let number)) where number < names.count:
        text += "\"\(names[Int(number)])\"".utf8
      default: throw EtcdError(.internal, "shardkv: the field \(field.name) has another type")
      }
    }
  }
}
