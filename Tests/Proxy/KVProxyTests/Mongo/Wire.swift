import KVChecksums

/// Messages of MongoDB as bytes, written apart from the code that is tested.
enum Wire {
  static func string(_ name: String, _ text: String) -> [UInt8] {
    field(0x02, name, little(UInt32(text.utf8.count + 1)) + Array(text.utf8) + [0])
  }

  static func boolean(_ name: String, _ value: Bool) -> [UInt8] {
    field(0x08, name, [value ? 1 : 0])
  }
  static func int32(_ name: String, _ value: UInt32) -> [UInt8] { field(0x10, name, little(value)) }
  /// 1.0 as a double.
  static func one(_ name: String) -> [UInt8] { field(0x01, name, [0, 0, 0, 0, 0, 0, 0xF0, 0x3F]) }
  static func document(_ name: String, _ fields: [UInt8]...) -> [UInt8] {
    field(0x03, name, document(fields.flatMap { $0 }))
  }

  static func field(_ kind: UInt8, _ name: String, _ value: [UInt8]) -> [UInt8] {
    [kind] + Array(name.utf8) + [0] + value
  }

  static func document(_ fields: [UInt8]) -> [UInt8] {
    little(UInt32(fields.count + 5)) + fields + [0]
  }

  /// OP_MSG with these fields.
  static func message(_ fields: [UInt8]..., isChecked: Bool = false) -> [UInt8] {
    let body = little(isChecked ? 1 : 0) + [0] + document(fields.flatMap { $0 })
    let bytes = header(2013, bodyBytes: body.count + (isChecked ? 4 : 0)) + body
    return isChecked ? bytes + little(CRC32C.checksum(bytes)) : bytes
  }

  /// OP_QUERY, as older drivers greet.
  static func query(_ fields: [UInt8]...) -> [UInt8] {
    let body =
      little(0) + Array("admin.$cmd\0".utf8) + little(0) + little(0xFFFF_FFFF)
      + document(fields.flatMap { $0 })
    return header(2004, bodyBytes: body.count) + body
  }

  /// OP_REPLY.
  static func reply(_ fields: [UInt8]...) -> [UInt8] {
    let body = [UInt8](repeating: 0, count: 16) + little(1) + document(fields.flatMap { $0 })
    return header(1, bodyBytes: body.count) + body
  }

  private static func header(_ operation: UInt32, bodyBytes: Int) -> [UInt8] {
    little(UInt32(bodyBytes + 16)) + little(7) + little(0) + little(operation)
  }

  static func little(_ number: UInt32) -> [UInt8] {
    [0, 8, 16, 24].map { UInt8(truncatingIfNeeded: number >> $0) }
  }

  /// As a driver greets.
  static func hello(isLoadBalanced: Bool = false, application: String = "") -> [UInt8] {
    message(
      int32("hello", 1), isLoadBalanced ? boolean("loadBalanced", true) : [],
      document(
        "client", document("application", string("name", application)),
        document("driver", string("name", "test"))),
      string("$db", "admin"))
  }

  static let well = message(boolean("isWritablePrimary", true), one("ok"))
}
