import KVHTTP

/// The answer to `GET /metrics`.
package struct MetricsPage: Sendable {
  package enum Format: CaseIterable, Sendable {
    /// Prometheus' text format 0.0.4.
    case prometheus
    /// OpenMetrics 1.0.0.
    case openMetrics

    /// Without parameters, as clients name it in `Accept`.
    package var mediaType: String {
      switch self {
      case .prometheus: "text/plain"
      case .openMetrics: "application/openmetrics-text"
      }
    }

    /// The one that a client likes best, or Prometheus' own.
    package init(acceptedBy fields: HTTPFields) {
      let wanted = fields.preferredMediaType(of: Self.allCases.map(\.mediaType))
      self = Self.allCases.first { $0.mediaType == wanted } ?? .prometheus
    }

    package var contentType: String {
      switch self {
      case .prometheus: "\(mediaType); version=0.0.4; charset=utf-8"
      case .openMetrics: "\(mediaType); version=1.0.0; charset=utf-8"
      }
    }
  }

  /// ASCII, and UTF-8 where a label has more.
  package private(set) var bytes: [UInt8] = []
  private let format: Format
  private let common: (name: String, value: String)?
  private let labelsProcess: Bool

  /// All metrics of a table that there is a value for.
  ///
  /// - Parameters:
  ///   - common: a label that all of them have first.
  ///   - labelsProcess: whether the metrics of the process have it too.
  package init<Reading: Sendable>(
    _ reading: Reading, _ metrics: [Metric<Reading>], common: (name: String, value: String)? = nil,
    labelsProcess: Bool = false, _ format: Format
  ) {
    self.labelsProcess = labelsProcess
    self.format = format
    self.common = common
    for metric in metrics {
      let samples = metric.samples(reading)
      if samples.isEmpty { continue }
      writeHead(of: metric)
      for sample in samples { write(sample, of: metric) }
    }
    if format == .openMetrics { write("# EOF\n") }
  }

  /// One page with the samples of several. Both formats want the samples of a metric together,
  /// below a single description.
  package static func merge(_ pages: [[UInt8]], _ format: Format) -> [UInt8] {
    var families: [[UInt8]] = []
    var places: [ArraySlice<UInt8>: Int] = [:]
    for page in pages {
      var (place, isNew) = (Int?.none, false)
      for line in page.split(separator: 0x0A) where !line.elementsEqual("# EOF".utf8) {
        if line.starts(with: "# HELP ".utf8) {
          isNew = places[line] == nil
          if isNew {
            places[line] = families.count
            families.append([])
          }
          place = places[line]
        }
        if let place, isNew || line.first != UInt8(ascii: "#") { families[place] += line + [0x0A] }
      }
    }
    return families.joined() + Array((format == .openMetrics ? "# EOF\n" : "").utf8)
  }

  /// OpenMetrics names a family without the ending of its samples.
  private mutating func writeHead<Reading>(of metric: Metric<Reading>) {
    var name = metric.name
    var kind = metric.kind.rawValue
    if format == .openMetrics {
      if metric.kind == .counter { name.removeLast("_total".count) }
      if metric.name.hasSuffix("_info") {
        name.removeLast("_info".count)
        kind = "info"
      }
    }
    write("# HELP \(name) \(metric.help)\n# TYPE \(name) \(kind)\n")
    if format == .openMetrics, let unit = metric.unit { write("# UNIT \(name) \(unit)\n") }
  }

  private mutating func write<Reading>(_ sample: Sample, of metric: Metric<Reading>) {
    switch sample.value {
    case .number(let number): writeLine(metric, "", sample.labels, Self.text(of: number))
    case .histogram(let histogram):
      let counts = histogram.cumulativeCounts
      for (bucket, count) in counts.enumerated() {
        let isLast = bucket == LatencyHistogram.boundCount
        let bound = isLast ? "+Inf" : Self.seconds(LatencyHistogram.bound(bucket))
        writeLine(metric, "_bucket", sample.labels, bound: bound, "\(count)")
      }
      writeLine(metric, "_sum", sample.labels, Self.seconds(histogram.sum))
      writeLine(metric, "_count", sample.labels, "\(counts.last ?? 0)")
    }
  }

  private mutating func writeLine<Reading>(
    _ metric: Metric<Reading>, _ ending: String, _ labels: [String], bound: String? = nil,
    _ value: String
  ) {
    write(metric.name)
    write(ending)
    var opening = "{"
    func add(_ label: String, _ value: String) {
      write(opening)
      write(label)
      write("=\"")
      write(value)
      write("\"")
      opening = ","
    }
    if labelsProcess || !metric.isOfProcess, let common { add(common.name, common.value) }
    for (name, value) in zip(metric.labels, labels) { add(name, Self.escaped(value)) }
    if let bound { add("le", bound) }
    write(opening == "," ? "} " : " ")
    write(value)
    write("\n")
  }

  private mutating func write(_ text: String) { bytes += text.utf8 }

  private static func seconds(_ nanoseconds: UInt64) -> String {
    text(of: Double(nanoseconds) / 1e9)
  }

  private static func text(of number: Double) -> String {
    Int(exactly: number).map { "\($0)" } ?? "\(number)"
  }

  private static func escaped(_ value: String) -> String {
    guard value.utf8.contains(where: { $0 == 0x22 || $0 == 0x5C || $0 == 0x0A }) else {
      return value
    }
    return value.reduce(into: "") { text, character in
      switch character {
      case "\"": text += "\\\""
      case "\\": text += "\\\\"
      case "\n": text += "\\n"
      default: text.append(character)
      }
    }
  }
}
