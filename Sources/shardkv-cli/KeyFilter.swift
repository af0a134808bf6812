import KVJSON

/// The values of `--prefix` and `--database`.
struct KeyFilter: CustomStringConvertible {
  let prefix: [UInt8]
  /// `nil`: database 0 if there is a prefix, and otherwise all databases.
  let database: Int?

  /// Whether all keys match.
  var isEmpty: Bool { prefix.isEmpty && database == nil }

  /// For example, `with the prefix "user:" in database 0`. Only for a filter that is not empty.
  var description: String {
    (prefix.isEmpty ? "" : "with the prefix \(JSON.bytes(prefix).text) ")
      + "in database \(database ?? 0)"
  }
}
