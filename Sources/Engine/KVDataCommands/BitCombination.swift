import KVRedisCommands

/// BITOP, which combines the bits of several values, one after the other.
struct BitCombination {
  private enum Operation: String {
    case and, or, xor, not
  }

  private let operation: Operation
  /// The result so far, as long as the longest value.
  private(set) var bytes: [UInt8] = []
  private var isFirst = true

  init(_ call: CommandCall) throws(CommandError) {
    guard let operation = Operation(rawValue: call.option(1)) else { throw .syntax }
    guard operation != .not || call.count == 4 else {
      throw CommandError("ERR BITOP NOT must be called with a single source key.")
    }
    self.operation = operation
  }

  /// Adds a value. A shorter value is extended by zeros, and a missing key counts as an empty
  /// value.
  mutating func add(_ value: UnsafeRawBufferPointer) {
    defer { isFirst = false }
    if isFirst {
      bytes = operation == .not ? value.map { ~$0 } : Array(value)
      return
    }
    let common = 0..<min(bytes.count, value.count)
    switch operation {
    case .and:
      for place in common { bytes[place] &= value[place] }
      for place in common.upperBound..<bytes.count { bytes[place] = 0 }
      bytes += repeatElement(0, count: value.count - common.upperBound)
    case .or:
      for place in common { bytes[place] |= value[place] }
      bytes += value[common.upperBound...]
    case .xor:
      for place in common { bytes[place] ^= value[place] }
      bytes += value[common.upperBound...]
    // There is exactly one value.
    case .not: break
    }
  }
}
