/// A key in quotes, with unprintable bytes escaped, and shortened if it is long.
package func shown(_ key: [UInt8]) -> String {
  JSON.bytes(Array(key.prefix(80))).text + (key.count > 80 ? "…" : "")
}
