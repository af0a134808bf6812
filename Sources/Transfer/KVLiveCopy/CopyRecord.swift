/// A point in a master's stream of changes.
package struct StreamPosition: Equatable, Sendable {
  /// The number of bytes before it, as the master counts them.
  package var offset: UInt64
  /// The database that is selected there.
  package var database: Int

  package init(offset: UInt64, database: Int = 0) {
    (self.offset, self.database) = (offset, database)
  }
}

/// How far a live copy has got. It is the value of a key in the cluster, which each batch of
/// changes checks and replaces in its own transaction. So a change is applied once, whatever fails.
package struct CopyRecord: Equatable, Sendable {
  /// What the cluster has of one master.
  package struct Stream: Equatable, Sendable {
    /// See ``SourceMaster/slots``.
    package let slots: UInt64
    /// The master's replication ID.
    package var history: String
    package var position: StreamPosition
    /// Whether all keys of its RDB file are stored.
    package var isLoaded: Bool = false

    package init(slots: UInt64, history: String, position: StreamPosition) {
      (self.slots, self.history, self.position) = (slots, history, position)
    }
  }

  /// A random number for each write of the record, so that no value repeats.
  package var stamp: UInt64 = 0
  /// See ``SourceURL/name``.
  package var source: String
  /// Empty: the cluster may have keys of an earlier attempt, which must be deleted.
  package var streams: [Stream] = []
  /// The recoveries of the cluster's groups before the copy began. A later one may lose writes.
  package var recoveries: UInt64 = 0

  package init(source: String) { self.source = source }

  package var isLoaded: Bool { !streams.isEmpty && streams.allSatisfy(\.isLoaded) }

  /// Lines of text, so that an operator can read them.
  package var bytes: [UInt8] {
    let lines: [String] = streams.map { stream in
      "\(stream.slots) \(stream.history) \(stream.position.offset) \(stream.position.database) "
        + (stream.isLoaded ? "loaded" : "loading")
    }
    let last = recoveries > 0 ? ["recoveries \(recoveries)"] : []
    return Array((["\(stamp)", source] + lines + last).joined(separator: "\n").utf8)
  }

  /// `nil`: these are not the ``bytes`` of a record.
  package init?(_ bytes: [UInt8]) {
    let lines: [Substring] = String(decoding: bytes, as: UTF8.self).split(separator: "\n")
    guard lines.count >= 2, let stamp = UInt64(lines[0]) else { return nil }
    (self.stamp, source) = (stamp, String(lines[1]))
    for line in lines.dropFirst(2) {
      let words: [Substring] = line.split(separator: " ")
      if words.count == 2, words[0] == "recoveries", let count = UInt64(words[1]) {
        recoveries = count
        continue
      }
      guard words.count == 5, let slots = UInt64(words[0]), let offset = UInt64(words[2]),
        offset <= Int64.max, let database = Int(words[3])
      else { return nil }
      var stream: Stream = Stream(
        slots: slots, history: String(words[1]),
        position: StreamPosition(offset: offset, database: database))
      stream.isLoaded = words[4] == "loaded"
      streams.append(stream)
    }
  }
}
