import KVRESP
import KVRedisCommands

extension CommandFunction {
  /// Commands that compare a string with a value, or with the digest of one.
  static let conditionalDeletes = [
    CommandFunction("delex") { call in
      guard call.count == 2 || call.count == 4 else { throw CommandError.arity("delex") }
      guard let kind = call.read(1, { $0.marks.kind }) else { return .integer(0) }
      if call.count == 4 {
        guard kind == .string else {
          throw CommandError("ERR Key should be of string type if conditions are specified")
        }
        guard let condition = ValueCondition(call.option(2), at: 3) else {
          throw CommandError("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE")
        }
        guard try condition.holds(call) else { return .integer(0) }
      }
      return .integer(call.remove(1) ? 1 : 0)
    },
    CommandFunction("delifeq") { call in
      let isEqual = try call.readString(1) { $0.elementsEqual(call[2]) } == true
      return .integer(isEqual && call.remove(1) ? 1 : 0)
    },
    CommandFunction("digest") { call in
      try call.readString(1) { .bulk(ValueCondition.digest(of: $0)) } ?? .null
    },
  ]
}

/// IFEQ, IFNE, IFDEQ or IFDNE: a condition on the string of a command's first key.
struct ValueCondition {
  /// The option in lower case.
  let name: String
  /// The position of the value or digest among the arguments.
  private let place: Int

  /// `nil`: the option is no such condition.
  init?(_ name: String, at place: Int) {
    guard ["ifeq", "ifne", "ifdeq", "ifdne"].contains(name) else { return nil }
    (self.name, self.place) = (name, place)
  }

  /// A missing key differs from every value. Throws if the key contains something else, or the
  /// digest has another length.
  func holds(_ call: CommandCall) throws(CommandError) -> Bool {
    let (given, isDigest) = (call[place], name.hasPrefix("ifd"))
    let isEqual = try call.readString(1) { value in
      isDigest
        ? Self.digest(of: value).utf8.elementsEqual(given.lazy.map(asciiLowercased))
        : value.elementsEqual(given)
    }
    if isDigest, isEqual != nil, given.count != 16 {
      throw CommandError("ERR must be exactly 16 hexadecimal characters")
    }
    return (isEqual == true) == name.hasSuffix("eq")
  }

  /// 16 hexadecimal digits in lower case.
  static func digest(of value: UnsafeRawBufferPointer) -> String {
    let digits = String(XXH3.hash(value), radix: 16)
    return String(repeating: "0", count: 16 - digits.utf8.count) + digits
  }
}
