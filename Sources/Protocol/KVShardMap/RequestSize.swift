import KVBasics

/// The largest request that a group or a node accepts, in bytes.
package struct SizeLimits: Hashable, Sendable {
  /// See ``Limits/valueBytesMax``.
  package var valueBytesMax: Int
  /// See ``Limits/commandBytesMax``.
  package var commandBytesMax: Int

  /// The limits of a group of this feature level.
  package init(at level: FeatureLevel) {
    valueBytesMax = Limits.valueBytesMax(at: level)
    commandBytesMax = Limits.commandBytesMax(at: level)
  }
}

/// The size of a command or transaction, as ``SizeLimits`` count it.
package struct RequestSize: Hashable, Sendable {
  /// The bytes of all arguments.
  package private(set) var bytes = 0
  /// The bytes of the longest one that is a value.
  package private(set) var longest = 0

  package init(_ conditions: [KeyCondition] = []) {
    for condition in conditions {
      add(other: condition.key.count)
      if case .value(let value) = condition.state { add(value: value.count) }
    }
  }

  package init(_ operation: WriteOperation) {
    switch operation {
    case .put(let value), .append(let value): add(value: value.count)
    case .delete: break
    case .compareAndSet(let expected, let value):
      add(value: expected?.count ?? 0)
      add(value: value.count)
    }
  }

  /// Adds an argument of so many bytes.
  package mutating func add(value count: Int) {
    bytes += count
    longest = max(longest, count)
  }

  /// Adds bytes to which the limit for values does not apply.
  package mutating func add(other count: Int) { bytes += count }

  /// Which limit the request exceeds; `nil`: none.
  package func problem(_ limits: SizeLimits) -> String? {
    if longest > limits.valueBytesMax {
      return "a value of \(longest) bytes: the limit is \(limits.valueBytesMax)"
    }
    return bytes > limits.commandBytesMax
      ? "a transaction of \(bytes) bytes: the limit is \(limits.commandBytesMax)" : nil
  }

  /// Whether groups below feature level 5 refuse the request.
  package var needsLargeValues: Bool {
    longest > Limits.valueBytesMax(at: .smallValues)
      || bytes > Limits.commandBytesMax(at: .smallValues)
  }
}
