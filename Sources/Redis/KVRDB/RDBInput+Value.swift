/// Values by the numbers of their types in RDB files.
extension RDBInput {
  /// The newest version of the format that can be read, that of Redis 8.10.
  package static let versionMax = 15
  /// The same at feature level 6, that of Redis 8.8.
  package static let levelSixVersionMax: Int = 14
  /// The same below feature level 6, that of Redis 7.4 and 8.0.
  package static let formerVersionMax: Int = 12
  /// The version of Valkey 9. Older ones have Redis' versions.
  static let valkeyVersion = 80

  /// Reads a value of a type. Throws an error that ``RDBError/isForeign`` after a value that only
  /// Redis can have.
  package mutating func value(_ type: UInt8) throws(RDBError) -> RDBValue {
    guard var rest = try beginElements(of: type) else { return try compactValue(type) }
    return try completed(try slice(&rest, bytesMax: .max), rest)
  }

  /// Reads a value that is stored in one piece.
  mutating func compactValue(_ type: UInt8) throws(RDBError) -> RDBValue {
    switch type {
    case 0: return .string(try string())
    case 9: return .hash(try fields(PackedElements.zipmap))
    case 10: return .list(try packed(PackedElements.ziplist))
    case 11: return .set(try packed(PackedElements.intset))
    case 12: return .sortedSet(try members(PackedElements.ziplist))
    case 13: return .hash(try fields(PackedElements.ziplist))
    case 16: return .hash(try fields(PackedElements.listpack))
    case 17: return .sortedSet(try members(PackedElements.listpack))
    case 20: return .set(try packed(PackedElements.listpack))
    case 7:
      try skipModule()
      throw foreign("it is a value of a module of Redis")
    case 25: return .hash(try packedFieldsWithDeadlines())
    case 28:
      throw .unsupported(
        "it is an array of Redis 8.8, which cannot be stored or skipped", at: offset)
    case 29...32 where !isOfValkey: throw .hashTemplates(at: offset)
    default: throw fault("a value has the unknown type \(type)")
    }
  }

  mutating func packed(
    _ decode: ([UInt8]) -> [[UInt8]]?
  ) throws(RDBError) -> [[UInt8]] {
    guard let elements = decode(try string()) else { throw fault("packed elements are damaged") }
    return elements
  }

  private mutating func fields(
    _ decode: ([UInt8]) -> [[UInt8]]?
  ) throws(RDBError) -> [RDBValue.Field] {
    let elements = try packed(decode)
    guard elements.count % 2 == 0 else { throw fault("a field has no value") }
    return stride(from: 0, to: elements.count, by: 2).map { .init(elements[$0], elements[$0 + 1]) }
  }

  func foreign(_ text: String) -> RDBError {
    RDBError(text, at: offset, isForeign: true)
  }

  /// Reads past the data of a module, whose parts say what they are.
  mutating func skipModule() throws(RDBError) {
    _ = try length()
    while true {
      switch try length() {
      case 0: return
      case 1, 2: _ = try length()
      case 3: _ = try little(4)
      case 4: _ = try little(8)
      case 5: _ = try string()
      case let kind: throw fault("the data of a module has a part of the unknown kind \(kind)")
      }
    }
  }

  private mutating func packedFieldsWithDeadlines() throws(RDBError) -> [RDBValue.Field] {
    // The first deadline.
    _ = try little(8)
    let elements: [[UInt8]] = try packed(PackedElements.listpack)
    guard elements.count % 3 == 0 else { throw fault("a field has no value or deadline") }
    var fields: [RDBValue.Field] = []
    for place in stride(from: 0, to: elements.count, by: 3) {
      let text: String = String(decoding: elements[place + 2], as: UTF8.self)
      guard let deadline = UInt64(text), deadline != 0 || text == "0" else {
        throw fault("the deadline of a field is no number")
      }
      fields.append(try field(elements[place], elements[place + 1], deadline: deadline))
    }
    return fields
  }

  /// - Parameter deadline: 0: none.
  func field(_ name: [UInt8], _ value: [UInt8], deadline: UInt64) throws(RDBError) -> RDBValue.Field
  {
    guard deadline == 0 || readsNewerTypes else { throw foreign("it has fields with deadlines") }
    guard deadline <= Int64.max else { throw fault("the deadline of a field is too late") }
    return RDBValue.Field(name, value, deadline: deadline)
  }

  private mutating func members(
    _ decode: ([UInt8]) -> [[UInt8]]?
  ) throws(RDBError) -> [RDBValue.Member] {
    var members: [RDBValue.Member] = []
    for field in try fields(decode) {
      guard let score = Double(String(decoding: field.value, as: UTF8.self)), !score.isNaN else {
        throw fault("a score is not a number")
      }
      members.append(.init(field.name, score))
    }
    return members
  }

  mutating func member(hasText: Bool) throws(RDBError) -> RDBValue.Member {
    let name: [UInt8] = try string()
    let score: Double = hasText ? try textScore() : Double(bitPattern: try little(8))
    if score.isNaN { throw fault("a score is not a number") }
    return RDBValue.Member(name, score)
  }

  private mutating func textScore() throws(RDBError) -> Double {
    switch try byte() {
    case 253: return .nan
    case 254: return .infinity
    case 255: return -.infinity
    case let count: return Double(String(decoding: try raw(Int(count)), as: UTF8.self)) ?? .nan
    }
  }
}
