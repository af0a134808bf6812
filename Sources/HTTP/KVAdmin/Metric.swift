/// One row of a program's table of metrics: what it is called, what it means, and how it is read
/// from all that is known at one moment.
package struct Metric<Reading: Sendable>: Sendable {
  package enum Kind: String, Sendable {
    /// Only grows, from 0 at the start of the process.
    case counter
    case gauge
    /// Seconds, in the buckets of ``LatencyHistogram``.
    case histogram
  }

  /// With the unit, and `total` for counters, as Prometheus has it.
  package let name: String
  package let kind: Kind
  /// One sentence.
  package let help: String
  /// Names of the labels, in the order in which each sample has their values.
  package let labels: [String]
  let samples: @Sendable (Reading) -> [Sample]

  package init(
    _ name: String, _ kind: Kind, _ help: String, labels: [String],
    samples: @escaping @Sendable (Reading) -> [Sample]
  ) {
    self.name = name
    self.kind = kind
    self.help = help
    self.labels = labels
    self.samples = samples
  }

  /// With one sample, or with none where the value is not known.
  package init(
    _ name: String, _ kind: Kind, _ help: String,
    value: @escaping @Sendable (Reading) -> Double?
  ) {
    self.init(name, kind, help, labels: []) { reading in
      value(reading).map { [Sample($0)] } ?? []
    }
  }

  /// In seconds or bytes; `nil`: it counts something.
  package var unit: String? {
    let words = name.split(separator: "_").map(String.init)
    let last = kind == .counter ? words.dropLast().last : words.last
    return last.flatMap { ["seconds", "bytes"].contains($0) ? $0 : nil }
  }

  /// What every process has, whatever program it runs, under names that dashboards know.
  var isOfProcess: Bool { name.hasPrefix("process_") }
}

/// A value of a metric, with a value for each label.
package struct Sample: Sendable {
  package enum Value: Sendable {
    case number(Double)
    case histogram(LatencyHistogram)
  }

  package var value: Value
  package var labels: [String]

  package init(_ number: Double, _ labels: String...) {
    value = .number(number)
    self.labels = labels
  }

  package init(_ histogram: LatencyHistogram, _ labels: String...) {
    value = .histogram(histogram)
    self.labels = labels
  }
}

/// Metrics about one thing.
package struct MetricsSection<Reading: Sendable>: Sendable {
  package let title: String
  package let metrics: [Metric<Reading>]

  package init(title: String, metrics: [Metric<Reading>]) {
    self.title = title
    self.metrics = metrics
  }

  /// What a process uses; none of it where that was not measured.
  package static func process(
    _ process: @escaping @Sendable (Reading) -> ProcessReading?
  ) -> MetricsSection {
    MetricsSection(
      title: "Process",
      metrics: [
        Metric(
          "process_cpu_seconds_total", .counter,
          "Processor time that the process has used, in user and system mode."
        ) { process($0)?.processorSeconds },
        Metric("process_resident_memory_bytes", .gauge, "Resident memory of the process.") {
          process($0).map { Double($0.residentBytes) }
        },
        Metric("process_open_fds", .gauge, "Open files and connections of the process.") {
          process($0).map { Double($0.openFiles) }
        },
        Metric("process_max_fds", .gauge, "Limit of open files and connections.") {
          process($0).map { Double($0.openFilesMax) }
        },
        Metric("process_start_time_seconds", .gauge, "Start time of the process, since 1970.") {
          process($0)?.startedSeconds
        },
      ])
  }
}
