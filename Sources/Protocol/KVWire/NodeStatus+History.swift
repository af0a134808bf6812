import KVJSON

extension NodeStatus {
  /// The last hour of a node, as far as its process has been running.
  package struct History: Hashable, Sendable {
    /// What happened in a period of time.
    package struct Sample: Hashable, Sendable {
      /// Requests of clients that this node answered, and how many of them failed. A redirection to
      /// another node is not a failure.
      package var requests: UInt32 = 0
      package var errors: UInt32 = 0
      /// Commands that the replica applied, which are all writes of the group.
      package var writes: UInt32 = 0
      /// The median duration of requests, and the 99th percentile, in microseconds; 0 without
      /// requests.
      package var median: UInt32 = 0
      package var slow: UInt32 = 0

      package init() {}
    }

    /// Consecutive samples, oldest first.
    package struct Series: Hashable, Sendable {
      /// The length of each sample.
      package var seconds: Int
      /// The end of the last sample, in milliseconds since 1970.
      package var end: UInt64
      package var samples: [Sample]

      package init(seconds: Int, end: UInt64, samples: [Sample]) {
        self.seconds = seconds
        self.end = end
        self.samples = samples
      }
    }

    package struct Event: Hashable, Sendable {
      package enum Kind: String, Sendable {
        /// Another replica has become the leader of the group.
        case leader
        /// The cluster or its settings were changed.
        case change
        /// Another line of the node's log.
        case log
      }

      /// Milliseconds since 1970.
      package var time: UInt64
      package var kind: Kind
      /// A description in words, without the name of the node.
      package var text: String

      package init(at time: UInt64, _ kind: Kind, _ text: String) {
        self.time = time
        self.kind = kind
        self.text = text
      }
    }

    /// Series of different resolutions, the finest last. They end at about the same time.
    package var series: [Series] = []
    /// Events, oldest first.
    package var events: [Event] = []

    package init() {}

    /// The most samples in a frame; more are refused.
    static let samplesMax = 4_096
  }
}

// The JSON form of `/history`.
extension NodeStatus.History {
  package var json: JSON {
    JSON.fields([
      "series": .array(
        series.map { series in
          func column(_ value: (Sample) -> UInt32) -> JSON {
            .array(series.samples.map { .integer(Int(value($0))) })
          }
          return JSON.fields([
            "seconds": .integer(series.seconds), "end": .count(series.end),
            "requests": column(\.requests), "errors": column(\.errors), "writes": column(\.writes),
            "medianMicroseconds": column(\.median), "slowMicroseconds": column(\.slow),
          ])
        }),
      "events": .array(
        events.map {
          JSON.fields([
            "time": .count($0.time), "kind": .string($0.kind.rawValue), "text": .string($0.text),
          ])
        }),
    ])
  }
}

extension FrameWriter {
  mutating func history(_ history: NodeStatus.History) {
    object("history") { writer in
      writer.array("series", history.series) { writer, series in
        writer.object { writer in
          writer.number("seconds", series.seconds)
          writer.wide("end", series.end)
          writer.array("requests", series.samples) { $0.number($1.requests) }
          writer.array("errors", series.samples) { $0.number($1.errors) }
          writer.array("writes", series.samples) { $0.number($1.writes) }
          writer.array("median", series.samples) { $0.number($1.median) }
          writer.array("slow", series.samples) { $0.number($1.slow) }
        }
      }
      writer.array("events", history.events) { writer, event in
        writer.object { writer in
          writer.wide("time", event.time)
          writer.text("kind", event.kind.rawValue)
          writer.text("text", event.text)
        }
      }
    }
  }
}

extension NodeStatus.History {
  init(_ object: JSONObject) throws(JSONError) {
    var list = try object.list("series")
    while let series = try list.object() { self.series.append(try Series(series)) }
    list = try object.list("events")
    while let event = try list.object() {
      // Kinds that this program does not know count as ordinary lines of the log.
      let kind = Event.Kind(rawValue: try event.text("kind")) ?? .log
      events.append(Event(at: try event.wide("time"), kind, try event.text("text")))
    }
  }
}

extension NodeStatus.History.Series {
  fileprivate init(_ object: JSONObject) throws(JSONError) {
    let columns = [
      try Self.column(object.list("requests")), try Self.column(object.list("errors")),
      try Self.column(object.list("writes")), try Self.column(object.list("median")),
      try Self.column(object.list("slow")),
    ]
    guard Set(columns.map(\.count)).count == 1 else {
      throw .badField("series", problem: "has columns of different lengths")
    }
    let samples = columns[0].indices.map { place in
      var sample = NodeStatus.History.Sample()
      sample.requests = columns[0][place]
      sample.errors = columns[1][place]
      sample.writes = columns[2][place]
      sample.median = columns[3][place]
      sample.slow = columns[4][place]
      return sample
    }
    self.init(
      seconds: try object.int("seconds", max: 86_400), end: try object.wide("end"),
      samples: samples)
  }

  private static func column(_ list: consuming JSONList) throws(JSONError) -> [UInt32] {
    var values: [UInt32] = []
    while let value = try list.integer() {
      guard values.count < NodeStatus.History.samplesMax else {
        throw .badField("series", problem: "has more than \(NodeStatus.History.samplesMax) samples")
      }
      values.append(UInt32(clamping: value))
    }
    return values
  }
}
