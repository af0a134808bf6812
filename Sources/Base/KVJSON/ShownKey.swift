/// A key in quotes, with unprintable bytes escaped, and shortened if it is long.
package func shown(_ key: [UInt8]) -> String {
  JSON.bytes(Array(key.prefix(80))).text + (key.count > 80 ? "…" : "")
}

/// The same for a key of a Redis database, which is named unless it is 0.
package func shown(_ key: (database: Int, name: [UInt8])) -> String {
  shown(key.name) + (key.database == 0 ? "" : " in database \(key.database)")
}
