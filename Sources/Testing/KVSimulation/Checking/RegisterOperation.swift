/// One operation of one client on one key, with its begin and end by the simulator's clock.
package struct RegisterOperation: Hashable, Sendable, CustomStringConvertible {
  package enum Input: Hashable, Sendable {
    case get
    case put([UInt8])
    case append([UInt8])
    case delete
    /// If `expected` is `nil`, the key must be absent.
    case compareAndSet(expected: [UInt8]?, value: [UInt8])
  }

  package enum Output: Hashable, Sendable {
    /// The value (`nil`: the key is absent), and its version if the server reported it.
    case value([UInt8]?, version: UInt64?)
    /// The write succeeded. `version` is the key's new version if the server reported it.
    case written(version: UInt64?)
    /// The key to be deleted did not exist.
    case missing
    /// The key did not hold the expected value.
    case compareFailed
  }

  /// The return time of an operation that never returned.
  package static let never = UInt64.max

  package var client: Int
  package var call: UInt64
  /// The time of the return. ``never``: the outcome is unknown, and the operation may take effect
  /// at any time after `call`.
  package var `return`: UInt64
  package var input: Input
  /// The result; `nil` only if the outcome is unknown.
  package var output: Output?

  package init(
    client: Int, call: UInt64, return: UInt64 = RegisterOperation.never, input: Input,
    output: Output? = nil
  ) {
    self.client = client
    self.call = call
    self.return = output == nil ? Self.never : `return`
    self.input = input
    self.output = output
  }

  package var isRead: Bool { input == .get }

  package var description: String {
    let end = self.return == Self.never ? "never" : String(self.return)
    return "[\(call), \(end)] client \(client): \(inputText) -> \(outputText)"
  }

  /// The request as readable text.
  package var inputText: String {
    switch input {
    case .get: "get"
    case .put(let value): "put \(Self.text(value))"
    case .append(let value): "append \(Self.text(value))"
    case .delete: "delete"
    case .compareAndSet(let expected, let value):
      "compare-and-set \(expected.map(Self.text) ?? "absent") to \(Self.text(value))"
    }
  }

  /// The result as readable text.
  package var outputText: String {
    func versionText(_ version: UInt64?) -> String { version.map { " (version \($0))" } ?? "" }
    return switch output {
    case nil: "unknown"
    case .value(nil, let version): "absent" + versionText(version)
    case .value(let value?, let version): Self.text(value) + versionText(version)
    case .written(let version): "written" + versionText(version)
    case .missing: "missing"
    case .compareFailed: "compare failed"
    }
  }

  /// The value in quotes. Of a long value only the end is shown, because appended values differ
  /// there.
  static func text(_ value: [UInt8]) -> String {
    let shown = value.suffix(40)
    let head = shown.count < value.count ? "…(\(value.count) B)" : ""
    return "\"" + head + String(decoding: shown, as: UTF8.self) + "\""
  }
}

extension RegisterOperation {
  /// This operation without its version. Each valid order with versions is valid without them, too.
  var withoutVersion: RegisterOperation {
    var operation = self
    switch output {
    case .value(let value, _): operation.output = .value(value, version: nil)
    case .written: operation.output = .written(version: nil)
    case .missing, .compareFailed, nil: break
    }
    return operation
  }

  /// The version that the server reported.
  var version: UInt64? {
    switch output {
    case .value(_, let version), .written(let version): version
    case .missing, .compareFailed, nil: nil
    }
  }
}

/// The value and version of a key.
package struct RegisterValue: Hashable, Sendable {
  /// `nil`: the key is absent.
  package var value: [UInt8]?
  /// The number of writes since the key was last absent.
  package var version: UInt64

  package static let absent = RegisterValue(value: nil, version: 0)

  package init(value: [UInt8]?, version: UInt64) {
    self.value = value
    self.version = version
  }

  /// Applies a request to the key.
  package mutating func apply(_ input: RegisterOperation.Input) {
    switch input {
    case .get: return
    case .put(let new): value = new
    case .append(let more): value = (value ?? []) + more
    case .delete:
      self = .absent
      return
    case .compareAndSet(let expected, let new):
      guard value == expected else { return }
      value = new
    }
    version += 1
  }
}
