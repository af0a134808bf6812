import KVAccess
import KVBasics

/// The counters that are added up over the replicas of a machine. Memory and replication stay those
/// of one replica, as does its limit.
extension InfoFacts {
  private static var counts: [WritableKeyPath<Self, Int>] {
    [
      \.connectedClients, \.transactionClients, \.watchingClients, \.blockedClients,
      \.trackingClients, \.subscribers,
    ]
  }

  private static var names: [WritableKeyPath<Self, Int>] {
    [\.blockingKeys, \.channels, \.patterns]
  }

  private static var totals: [WritableKeyPath<Self, Int64>] {
    [
      \.connectionsReceived, \.connectionsRejected, \.commandsProcessed, \.commandsPerSecond,
      \.bytesIn, \.bytesOut, \.expiredKeys, \.expiredFields, \.evictedKeys, \.keyHits, \.keyMisses,
      \.errorReplies, \.protocolErrors,
    ] + Denial.Cause.allCases.map { \.[denied: $0] }
  }

  /// How many requests were refused for this cause.
  package subscript(denied cause: Denial.Cause) -> Int64 {
    get { denials[cause] ?? 0 }
    set { denials[cause] = newValue == 0 ? nil : newValue }
  }

  private static var fractions: [WritableKeyPath<Self, Double>] {
    [
      \.kilobytesInPerSecond, \.kilobytesOutPerSecond, \.process.systemSeconds,
      \.process.userSeconds,
    ]
  }

  /// For ``add(counters:)`` at another replica.
  package var counters: [UInt8] {
    var writer = ByteWriter()
    for path in Self.counts { writer.varint(self[keyPath: path]) }
    for path in Self.totals { writer.varint(Int(self[keyPath: path])) }
    for path in Self.fractions { writer.varint(Int(max(0, self[keyPath: path] * 1e6))) }
    writer.varint(Int(max(0, uptimeSeconds)))
    for hashes in nameHashes {
      writer.varint(hashes.count)
      for hash in hashes.sorted() { writer.u64(hash) }
    }
    writer.varint(commands.count)
    for command in commands {
      writer.text(command.name)
      for count in [command.calls, command.microseconds, command.rejected, command.failed] {
        writer.varint(Int(count))
      }
    }
    writer.varint(errors.count)
    for error in errors {
      writer.text(error.word)
      writer.varint(Int(error.count))
    }
    return writer.bytes
  }

  /// Adds the ``counters`` of another replica. If this throws, only some were added.
  package mutating func add(counters bytes: [UInt8]) throws(ByteError) {
    var reader = ByteReader(bytes)
    // No machine has so many replicas that sums of these overflow.
    func next() throws(ByteError) -> Int64 { Int64(try reader.count("counter", limit: 1 << 55)) }
    for path in Self.counts { self[keyPath: path] += Int(try next()) }
    for path in Self.totals { self[keyPath: path] += try next() }
    for path in Self.fractions { self[keyPath: path] += Double(try next()) / 1e6 }
    // The sums fall when a replica restarts, and monitors tell that from the uptime.
    uptimeSeconds = min(uptimeSeconds, try next())
    for (place, path) in Self.names.enumerated() {
      for _ in 0..<(try next()) { nameHashes[place].insert(try reader.u64("name")) }
      self[keyPath: path] = nameHashes[place].count
    }
    for _ in 0..<(try reader.count("commands", limit: 1 << 12)) {
      let name = try reader.text("command")
      let place = commands.firstIndex { $0.name >= name } ?? commands.count
      if place == commands.count || commands[place].name != name {
        commands.insert(Command(name: name, calls: 0, microseconds: 0), at: place)
      }
      for path in [\Command.calls, \.microseconds, \.rejected, \.failed] {
        commands[place][keyPath: path] = commands[place][keyPath: path].addingClamped(try next())
      }
    }
    for _ in 0..<(try reader.count("errors", limit: 1 << 12)) {
      let word = try reader.text("error")
      let place = errors.firstIndex { $0.word >= word } ?? errors.count
      let known =
        place < errors.count && errors[place].word == word ? errors.remove(at: place).count : 0
      errors.insert(ErrorCount(word: word, count: known.addingClamped(try next())), at: place)
    }
  }
}
