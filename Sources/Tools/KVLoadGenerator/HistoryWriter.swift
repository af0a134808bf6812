import Glibc
import KVBasics
import KVClerk
import KVJSON
import KVWire

/// Writes one JSON line per operation of a benchmark, for a consistency checker.
struct HistoryWriter: ~Copyable {
  private let descriptor: Int32
  private let path: String
  private var buffer: [UInt8] = []

  init(path: String) throws(Failure) {
    self.path = path
    descriptor = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o644)
    guard descriptor >= 0 else {
      throw Failure(.usage, "cannot write \(path): \(String(cString: strerror(errno)))")
    }
  }

  deinit { close(descriptor) }

  /// Times are in nanoseconds of one clock.
  mutating func write(
    client: Int, operation: BenchOperation, key: [UInt8], value: [UInt8]?, call: UInt64,
    end: UInt64, result: String, answer: ClerkOutcome
  ) throws(Failure) {
    let (output, version, applied) = Self.fields(answer)
    let line = JSON.fields([
      "client": .integer(client), "op": .string(operation.rawValue), "key": .bytes(key),
      "value": value.map { .bytes($0) } ?? .null, "call": .count(call), "return": .count(end),
      "result": .string(result), "output": output, "version": version, "applied": applied,
    ])
    buffer += Array(line.text.utf8)
    buffer.append(UInt8(ascii: "\n"))
    if buffer.count > 1 << 20 { try flush() }
  }

  /// The value that was read, the key's version, and whether the condition of a write was met.
  static func fields(_ answer: ClerkOutcome) -> (output: JSON, version: JSON, applied: JSON) {
    switch answer {
    case .reply(.value(let value, let version, _)): (.bytes(value), .count(version), .null)
    case .reply(.written(.written(let version))): (.null, .count(version), .bool(true))
    case .reply(.written): (.null, .null, .bool(false))
    default: (.null, .null, .null)
    }
  }

  mutating func flush() throws(Failure) {
    var rest = buffer[...]
    while !rest.isEmpty {
      let count = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
      guard count >= 0 || errno == EINTR else {
        throw Failure(.internalError, "cannot write \(path): \(String(cString: strerror(errno)))")
      }
      rest = rest.dropFirst(max(0, count))
    }
    buffer.removeAll(keepingCapacity: true)
  }
}
