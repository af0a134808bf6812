import KVClerk

/// A kind of request in a benchmark.
package enum BenchOperation: String, CaseIterable, Sendable {
  case get, put, append, delete
}

/// The load of a benchmark: see `shardkv-cli bench --help`.
package struct BenchOptions: Sendable {
  package var clients = 32
  /// The open requests of each client.
  package var pipeline = 1
  package var requests: Int?
  /// Nanoseconds; `nil`: runs until all ``requests`` are done.
  package var duration: UInt64?
  /// The bytes of a value.
  package var dataSize = 256
  package var keys = 1_000
  package var mix: [(operation: BenchOperation, parts: Int)] = []
  /// Requests per second; `nil`: each client waits for its replies.
  package var rate: Int?
  package var consistency = ReadConsistency.linearizable
  /// Nanoseconds before the measurement begins.
  package var warmup: UInt64 = 0
  package var isVerifying = false
  /// The path of a file for all operations.
  package var history: String?
  package var seed: UInt64 = 1

  package init() {}
}
