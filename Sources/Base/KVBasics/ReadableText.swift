// Keys, numbers, sizes and durations in readable form.

/// `45 ms`, `12.3 s`, `3 min 20 s`
package func lasting(milliseconds: UInt64) -> String {
  switch milliseconds {
  case ..<1_000: "\(milliseconds) ms"
  case ..<60_000: "\(fixed(Double(milliseconds / 100) / 10, 1)) s"
  default: lasting(seconds: Int(clamping: milliseconds / 1_000))
  }
}

/// `12 s`, `3 min 20 s`, `2 h 5 min`
package func lasting(seconds: Int) -> String {
  switch seconds {
  case ..<60: "\(seconds) s"
  case ..<3_600: "\(seconds / 60) min \(seconds % 60) s"
  default: "\(grouped(seconds / 3_600)) h \(seconds / 60 % 60) min"
  }
}

/// `1,234,567`
package func grouped(_ number: some BinaryInteger) -> String {
  var out: [Character] = []
  for (index, digit) in String(number.magnitude).reversed().enumerated() {
    if index > 0, index.isMultiple(of: 3) { out.append(",") }
    out.append(digit)
  }
  return (number < 0 ? "-" : "") + String(out.reversed())
}

/// `3.4 MiB`
package func sized(_ bytes: some BinaryInteger) -> String {
  var value = Double(bytes)
  for unit in ["B", "KiB", "MiB", "GiB"] {
    if value < 1_024 { return "\(unit == "B" ? String(bytes) : fixed(value, 1)) \(unit)" }
    value /= 1_024
  }
  return "\(fixed(value, 1)) TiB"
}

/// A number with this many decimal places.
package func fixed(_ value: Double, _ digits: Int) -> String {
  guard value.isFinite, abs(value) < 1e15 else { return "\(value)" }
  var factor = 1.0
  for _ in 0..<digits { factor *= 10 }
  let scaled = Int((abs(value) * factor).rounded())
  let sign = value < 0 && scaled > 0 ? "-" : ""
  if digits == 0 { return sign + String(scaled) }
  return sign + "\(scaled / Int(factor))." + padded("\(scaled % Int(factor))", to: digits)
}

/// `0-31 40 42-63`
package func ranges(_ numbers: [Int]) -> String {
  var parts: [String] = []
  var rest = numbers.sorted()[...]
  while let first = rest.popFirst() {
    var last = first
    while rest.first == last + 1 { last = rest.removeFirst() }
    parts.append(first == last ? "\(first)" : "\(first)-\(last)")
  }
  return parts.isEmpty ? "none" : parts.joined(separator: " ")
}

/// Columns as wide as their widest cell. The last one is not padded.
/// - Parameter right: columns that are aligned to the right.
package func table(_ header: [String], _ rows: [[String]], right: Set<Int> = []) -> [String] {
  var widths = header.map(\.count)
  for row in rows {
    for (column, cell) in row.enumerated() where column < widths.count {
      widths[column] = max(widths[column], cell.count)
    }
  }
  return ([header] + rows).map { row in
    var line = ""
    for (column, cell) in row.enumerated() {
      let padding = String(repeating: " ", count: max(0, widths[column] - cell.count))
      if right.contains(column) {
        line += padding + cell
      } else {
        line += column == row.count - 1 ? cell : cell + padding
      }
      if column < row.count - 1 { line += "  " }
    }
    return line
  }
}

/// A number with zeros before it: `007`
package func padded(_ digits: String, to width: Int) -> String {
  String(repeating: "0", count: max(0, width - digits.count)) + digits
}

/// `1 key`, `1,234 keys`
package func counted(_ keys: Int) -> String { keys == 1 ? "1 key" : "\(grouped(keys)) keys" }

/// `shard 3`, `shards 0-31 40`
package func named(shards numbers: [Int]) -> String {
  "\(numbers.count == 1 ? "shard" : "shards") \(ranges(numbers))"
}
