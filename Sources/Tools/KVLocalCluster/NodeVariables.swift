import KVSettings

/// The variables with node settings that `up` had. Nodes that other commands start later get them,
/// too, so that all nodes of a cluster have the same settings.
struct NodeVariables: Equatable, Sendable {
  static let routingName: String = "SHARDKV_REDIS_ROUTING"
  static let routings: [String] = ["redirect", "proxy"]

  /// The values by the names of their variables. None is empty.
  private(set) var values: [String: String] = [:]

  /// `nil`: the nodes use their default, or their settings file.
  var routing: String? {
    get { values[Self.routingName] }
    set { values[Self.routingName] = newValue }
  }

  /// The routing as nodes read it, unless a settings file has another.
  var effectiveRouting: String { routing?.lowercased().filter { !$0.isWhitespace } ?? "redirect" }

  init() {}

  /// Takes the node settings from an environment.
  /// - Parameter absolute: completes a relative path, because later commands may run in another
  ///   directory.
  init(environment: [String: String], absolute: (String) -> String) {
    for (name, isPath) in Self.settings {
      guard let value = environment[name], !value.isEmpty else { continue }
      values[name] = isPath ? absolute(value) : value
    }
  }

  /// Reads ``text``, and skips lines that are not node settings.
  init(_ text: String) {
    for line in text.split(separator: "\n") {
      let parts: [String] = line.split(separator: "=", maxSplits: 1).map(String.init)
      guard parts.count == 2, Self.settings[parts[0]] != nil else { continue }
      values[parts[0]] = parts[1].replacing("%0A", with: "\n").replacing("%0D", with: "\r")
        .replacing("%25", with: "%")
    }
  }

  /// One line `NAME=value` for each variable. Line ends and `%` in values are percent-encoded.
  var text: String {
    values.sorted { $0.key < $1.key }.map { name, value in
      let scalars: [String] = value.unicodeScalars.map { Self.escapes[$0] ?? String($0) }
      return "\(name)=\(scalars.joined())\n"
    }.joined()
  }

  /// The sorted names of the variables that `others` lacks.
  func names(missingIn others: NodeVariables) -> [String] {
    values.keys.filter { others.values[$0] == nil }.sorted()
  }

  /// The sorted names of the variables that `others` lacks or has with another value.
  func changes(from others: NodeVariables) -> [String] {
    values.filter { others.values[$0.key] != $0.value }.keys.sorted()
  }

  private static let escapes: [Unicode.Scalar: String] = ["%": "%25", "\n": "%0A", "\r": "%0D"]

  /// For the variable of each setting, whether its value is a path.
  private static let settings: [String: Bool] = Dictionary(
    ServerSettings.table.settings.map {
      ($0.flag.environmentName, $0.kind == .path || $0.kind == .secretFile)
    } + [(ServerSettings.fileFlag.environmentName, true)]
      + ["REDIS", "NODE", "OTHER_NODE"].map { ("SHARDKV_\($0)_PASSWORD", false) }
  ) { first, _ in first }
}
