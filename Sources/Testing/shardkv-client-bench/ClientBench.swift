import Glibc
import KVClient

/// Loads a cluster through one `KVClient`, as an application would: each task waits for an answer
/// before its next request. Prints the requests per second. `bench/run swift-client` starts it.
@main
struct ClientBench: Sendable {
  /// As the other load generators have them.
  private static let keyCount = 1_000
  private static let valueBytes = 256

  private let client: KVClient
  /// `nil`: the tasks read.
  private let value: [UInt8]?

  static func main() async throws {
    let words = CommandLine.arguments.dropFirst().map(\.self)
    guard words.count == 5, let tasks = Int(words[3]), let seconds = Double(words[4]),
      tasks > 0, seconds > 0, seconds < 1e6, ["get", "set"].contains(words[1]),
      ["text", "binary"].contains(words[2])
    else {
      print("Usage: shardkv-client-bench ADDRESS get|set text|binary TASKS SECONDS")
      exit(64)
    }
    let client = KVClient(endpoints: [words[0]])
    let value = (0..<valueBytes).map { words[2] == "text" ? UInt8(ascii: "v") : UInt8($0 % 256) }
    try await withThrowingDiscardingTaskGroup { group in
      for key in 0..<keyCount { group.addTask { try await client.put("bench:\(key)", value) } }
    }
    let bench = ClientBench(client: client, value: words[1] == "set" ? value : nil)
    let start = ContinuousClock.now
    let count = try await bench.run(tasks: tasks, until: start + .seconds(seconds))
    print(Double(count) / ((.now - start) / .seconds(1)))
  }

  /// Returns the number of requests.
  private func run(tasks: Int, until end: ContinuousClock.Instant) async throws -> Int {
    try await withThrowingTaskGroup(of: Int.self) { group in
      for task in 0..<tasks { group.addTask { try await work(from: task, until: end) } }
      return try await group.reduce(0, +)
    }
  }

  private func work(from first: Int, until end: ContinuousClock.Instant) async throws -> Int {
    var count = 0
    while .now < end {
      let key = "bench:\((first + count * 7) % Self.keyCount)"
      if let value { try await client.put(key, value) } else { _ = try await client.get(key) }
      count += 1
    }
    return count
  }
}
