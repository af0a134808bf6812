import KVArguments
import KVBasics
import KVClerk
import KVJSON
import KVLoadGenerator
import KVShardMap

extension BenchOptions {
  init(_ parsed: ParsedCommand) throws {
    self.init()
    clients = try parsed.integer("clients", in: 1...10_000) ?? clients
    pipeline = try parsed.integer("pipeline", in: 1...256) ?? pipeline
    requests = try parsed.integer("requests", in: 1...1_000_000_000)
    duration = try parsed.nanoseconds("seconds", in: 0...1e7)
    if requests == nil, duration == nil { duration = 10_000_000_000 }
    isVerifying = parsed.isOn("verify")
    dataSize =
      try parsed.integer("data-size", in: 0...Limits.valueBytesMax) ?? (isVerifying ? 0 : dataSize)
    keys = try parsed.integer("keys", in: 1...10_000_000) ?? keys
    rate = try parsed.integer("rate", in: 1...10_000_000)
    warmup = try parsed.nanoseconds("warmup", in: 0...1e7) ?? 0
    history = parsed["history"]
    seed = UInt64(try parsed.integer("seed") ?? 1)
    mix = try Self.mix(parsed["mix"] ?? "")
    consistency = try ReadConsistency(parsed)
    if consistency == .stale, isVerifying || history != nil {
      throw UsageError(
        "--stale may read old values, which --verify and --history would report as errors")
    }
    if isVerifying {
      if !parsed.isGiven("mix") { mix = [(.append, 100)] }
      guard mix.allSatisfy({ $0.operation == .append || $0.operation == .get }) else {
        throw UsageError("--verify works only with append and get, such as --mix append=50,get=50")
      }
    }
  }

  static func mix(_ text: String) throws(UsageError) -> [(operation: BenchOperation, parts: Int)] {
    var mix: [(operation: BenchOperation, parts: Int)] = []
    for part in text.split(separator: ",") {
      let sides = part.split(separator: "=", maxSplits: 1).map(String.init)
      guard let operation = BenchOperation(rawValue: sides[0]),
        let parts = sides.count == 2 ? Int(sides[1]) : 100, 0...1_000_000 ~= parts
      else {
        throw UsageError(
          "--mix contains '\(part)', which is invalid: give shares of get, put, append and delete, "
            + "such as get=90,put=10")
      }
      if parts > 0 { mix.append((operation, parts)) }
    }
    guard !mix.isEmpty else { throw UsageError("--mix contains no operation") }
    return mix
  }

  var mixText: String { mix.map { "\($0.operation.rawValue)=\($0.parts)" }.joined(separator: ",") }

  /// The first line of the report.
  var summary: String {
    let depth = pipeline == 1 ? "1 request" : "\(pipeline) requests"
    let loop = rate.map { "open loop of \(grouped($0)) requests/s" } ?? "closed loop"
    let reads =
      switch consistency {
      case .linearizable: ""
      case .linearizableAnywhere: " from any replica"
      case .stale: " with stale reads"
      }
    let size = isVerifying && dataSize == 0 ? "tokens as values" : "\(dataSize)-byte values"
    return "\(clients) clients with \(depth) in flight each, \(mixText)\(reads), \(size), "
      + "\(grouped(keys)) keys, \(loop)"
  }

  var json: JSON {
    JSON.fields([
      "clients": .integer(clients), "pipeline": .integer(pipeline),
      "requests": requests.map { .integer($0) } ?? .null,
      "seconds": duration.map { .number(Double($0) / 1e9) } ?? .null,
      "dataSize": .integer(dataSize), "keys": .integer(keys), "mix": .string(mixText),
      "rate": rate.map { .integer($0) } ?? .null, "warmup": .number(Double(warmup) / 1e9),
      "fromAny": .bool(consistency == .linearizableAnywhere),
      "stale": .bool(consistency == .stale),
      "verify": .bool(isVerifying), "history": history.map { .string($0) } ?? .null,
      "seed": .count(seed),
    ])
  }
}

extension ParsedCommand {
  /// A time in seconds, or a duration with a unit.
  func nanoseconds(_ name: String, in range: ClosedRange<Double>) throws(UsageError) -> UInt64? {
    guard let text = self[name].map(trimmed) else { return nil }
    let seconds = Double(text) ?? (try? Quantity.milliseconds(text)).map { Double($0) / 1_000 }
    guard let seconds, range.contains(seconds) else {
      let bounds = "\(fixed(range.lowerBound, 1)) to \(fixed(range.upperBound, 0))"
      throw UsageError("--\(name): '\(text)' is not a number of seconds from \(bounds)")
    }
    return UInt64(seconds * 1e9)
  }
}
