import Glibc

/// A value of a script, with everything in it.
enum LuaValue: Equatable, Sendable {
  case null
  case boolean(Bool)
  case number(Double)
  case text([UInt8])
  /// In the order in which Lua lists them.
  case table([Pair])
  /// `cjson.null`, since a table cannot contain `null`.
  case jsonNull
  /// A value of a type that cannot leave a script.
  case other(String)

  struct Pair: Equatable, Sendable {
    var key: LuaValue
    var value: LuaValue
  }

  static func text(_ string: String) -> LuaValue { .text(Array(string.utf8)) }

  /// A table with these elements from index 1 on.
  static func list(_ elements: [LuaValue]) -> LuaValue {
    .table(elements.enumerated().map { Pair(key: .number(Double($0 + 1)), value: $1) })
  }

  /// The name of the type in Lua.
  var type: String {
    switch self {
    case .null: "nil"
    case .boolean: "boolean"
    case .number: "number"
    case .text: "string"
    case .table: "table"
    case .jsonNull: "userdata"
    case .other(let name): name
    }
  }
}

/// An error in a function that Swift provides for scripts. Lua raises it, at the caller's line.
struct LuaError: Error, Equatable, Sendable {
  let text: String
  init(_ text: String) { self.text = text }
}

/// Writes a number with this many significant digits, as C's `%.*g`.
func numberText(_ number: Double, digits: Int) -> [UInt8] {
  if let whole = Int64(exactly: number), abs(whole) < 100_000_000_000_000, digits >= 14,
    whole != 0 || number.sign == .plus
  {
    return Array("\(whole)".utf8)
  }
  return withUnsafeTemporaryAllocation(of: CChar.self, capacity: 64) { buffer in
    let count = withVaList([Int32(digits), number]) {
      vsnprintf(buffer.baseAddress, buffer.count, "%.*g", $0)
    }
    return buffer.prefix(max(0, min(Int(count), buffer.count - 1))).map { UInt8(bitPattern: $0) }
  }
}
