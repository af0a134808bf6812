/// Compiled code of Lua 5.1, in the form in which `lua_dump` writes it on this machine.
///
/// `return redis.call(…)` is a tail call: Lua forgets who called, and an error could not name its
/// line. So tail calls of the server's functions become ordinary ones, which are recognized by
/// their names. Others stay, since a script may use them as loops.
struct LuaCode {
  private enum Instruction {
    static let getGlobal: UInt32 = 5
    static let getTable: UInt32 = 6
    static let getMethod: UInt32 = 11
    static let call: UInt32 = 28
    static let tailCall: UInt32 = 29

    static func operation(_ code: UInt32) -> UInt32 { code & 63 }
    static func register(_ code: UInt32) -> UInt32 { code >> 6 & 255 }
    /// The constant by which a table is read; `nil`: it is no constant.
    static func constant(_ code: UInt32) -> Int? {
      code >> 22 & 1 == 1 ? Int(code >> 14 & 255) : nil
    }
  }

  private(set) var bytes: [UInt8]
  private var place = 12

  /// The names of the server's functions; `nil`: all tail calls become ordinary ones.
  private let names: Set<[UInt8]>?

  /// The code with the other calls; `nil`: it has another form than expected.
  /// - Parameter names: those of the functions whose tail calls become ordinary ones; `nil`: all.
  static func withoutTailCalls(_ bytes: [UInt8], of names: Set<[UInt8]>?) -> [UInt8]? {
    // Version 5.1, lowest byte first, and the sizes of integers, sizes, instructions and numbers.
    guard bytes.starts(with: [27, 0x4C, 0x75, 0x61, 0x51, 0, 1, 4, 8, 4, 8, 0]) else { return nil }
    var code = LuaCode(bytes: bytes, names: names)
    return code.changeFunction() ? code.bytes : nil
  }

  private init(bytes: [UInt8], names: Set<[UInt8]>?) {
    self.bytes = bytes
    self.names = names
  }

  private mutating func number(_ size: Int) -> Int? {
    guard bytes.count - place >= size else { return nil }
    defer { place += size }
    return (0..<size).reversed().reduce(0) { $0 << 8 | Int(bytes[place + $1]) }
  }

  private mutating func skip(_ count: Int?) -> Bool {
    guard let count, 0...bytes.count - place ~= count else { return false }
    place += count
    return true
  }

  private mutating func skipText() -> Bool { skip(number(8)) }

  private mutating func changeFunction() -> Bool {
    guard skipText(), skip(12), let count = number(4), bytes.count - place >= 4 * count else {
      return false
    }
    let start = place
    guard skip(4 * count), let constants = constants() else { return false }
    changeCalls(start, count, constants)
    guard let functions = number(4) else { return false }
    for _ in 0..<functions { guard changeFunction() else { return false } }
    guard let lines = number(4), skip(4 * lines), let variables = number(4) else { return false }
    for _ in 0..<variables { guard skipText(), skip(8) else { return false } }
    guard let captured = number(4) else { return false }
    for _ in 0..<captured { guard skipText() else { return false } }
    return true
  }

  /// Where the text of a constant is.
  private typealias Constant = Range<Int>

  /// The constants of a function; `nil`: they have another form than expected.
  private mutating func constants() -> [Constant]? {
    guard let count = number(4) else { return nil }
    var constants: [Constant] = []
    for _ in 0..<count {
      var text = place..<place
      switch number(1) {
      case 0: break
      case 1: guard skip(1) else { return nil }
      case 3: guard skip(8) else { return nil }
      case 4:
        let start = place + 8
        guard skipText() else { return nil }
        // It ends with a zero.
        text = start..<max(start, place - 1)
      default: return nil
      }
      constants.append(text)
    }
    return constants
  }

  /// Whether this instruction has read one of the server's functions.
  private func isOfServer(_ source: UInt32?, _ constants: [Constant]) -> Bool {
    guard let names else { return true }
    guard let source else { return false }
    switch Instruction.operation(source) {
    // Scripts cannot have global functions of their own.
    case Instruction.getGlobal: return true
    case Instruction.getTable, Instruction.getMethod:
      guard let place = Instruction.constant(source), place < constants.count else { return false }
      return names.contains(Array(bytes[constants[place]]))
    default: return false
    }
  }

  private mutating func changeCalls(_ start: Int, _ count: Int, _ constants: [Constant]) {
    func instruction(_ index: Int) -> UInt32 {
      (0..<4).reversed().reduce(0) { $0 << 8 | UInt32(bytes[start + 4 * index + $1]) }
    }
    for index in 0..<count {
      let code = instruction(index)
      guard Instruction.operation(code) == Instruction.tailCall else { continue }
      // Where the called function came from.
      let source = (0..<index).last { earlier in
        Instruction.register(instruction(earlier)) == Instruction.register(code)
      }.map(instruction)
      if isOfServer(source, constants) {
        bytes[start + 4 * index] = UInt8(truncatingIfNeeded: code & ~63 | Instruction.call)
      }
    }
  }
}
