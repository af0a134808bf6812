/// A message of Protocol Buffers. Its one list of fields serves to write it, to read it, and to
/// describe it for JSON.
package protocol ProtobufMessage: Sendable {
  /// The message with the default in each field.
  init()
  /// Passes each field to the coder, in the order of their numbers.
  mutating func code(_ fields: inout FieldCoder)
}

extension ProtobufMessage {
  package var protobuf: [UInt8] {
    var fields: FieldCoder = FieldCoder(.write)
    var copy: Self = self
    copy.code(&fields)
    return fields.output.bytes
  }

  /// Skips unknown fields.
  /// - Parameter partsMax: how many nested messages it may have together.
  package init(protobuf bytes: [UInt8], partsMax: Int = .max) throws(EtcdError) {
    self.init()
    var fields: FieldCoder = FieldCoder(.read)
    (fields.input, fields.partsLeft) = (ProtobufReader(bytes), partsMax)
    fields.read(&self)
    if let error = fields.error { throw error }
  }

  package static var schema: [FieldDescription] {
    var fields: FieldCoder = FieldCoder(.describe)
    var message: Self = Self()
    message.code(&fields)
    return fields.descriptions
  }
}

/// An enumeration in a message. Its raw values are the positions of its names.
package protocol ProtobufChoice: RawRepresentable, Sendable where RawValue == Int {
  static var names: [String] { get }
}

/// A field of a message.
package struct FieldDescription: Sendable {
  package enum Kind: Sendable {
    case signed, unsigned, flag, bytes, text
    case choice(names: [String])
    case message(any ProtobufMessage.Type)
  }

  package let number: Int
  package let name: String
  package let kind: Kind
  package let isRepeated: Bool
}

/// A message without fields.
package struct EmptyMessage: ProtobufMessage {
  package init() {}
  package mutating func code(_ fields: inout FieldCoder) {}
}
