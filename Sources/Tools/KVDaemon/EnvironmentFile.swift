import KVArguments

/// A file for `EnvironmentFile=` of systemd, as far as single lines go; see systemd.exec(5).
package enum EnvironmentFile {
  /// The variables by their names. Comments and lines without `=` are skipped, and a later line
  /// replaces an earlier one.
  package static func variables(in text: String) -> [String: String] {
    var variables: [String: String] = [:]
    for line in text.split(whereSeparator: \.isNewline).map({ trimmed(String($0)) })
    where !line.hasPrefix("#") && !line.hasPrefix(";") {
      guard let sign = line.firstIndex(of: "=") else { continue }
      var value = trimmed(String(line[sign...].dropFirst()))
      if value.count > 1, let quote = value.first, "'\"".contains(quote), value.last == quote {
        value = String(value.dropFirst().dropLast())
      }
      variables[trimmed(String(line[..<sign]))] = value
    }
    return variables
  }
}
