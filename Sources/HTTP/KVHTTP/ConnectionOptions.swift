/// What the field `Connection` of a message says.
struct ConnectionOptions: OptionSet, Sendable {
  let rawValue: UInt8

  static let close = ConnectionOptions(rawValue: 1)
  static let keepAlive = ConnectionOptions(rawValue: 2)
  /// Anything else, such as the names of fields.
  static let others = ConnectionOptions(rawValue: 4)
}

extension HTTPFields {
  var connectionOptions: ConnectionOptions {
    guard contains(.connection) else { return [] }
    var options: ConnectionOptions = []
    bytes.withUnsafeBufferPointer { bytes in
      for line in lines where line.field == .connection {
        let value = UnsafeBufferPointer(rebasing: bytes[line.value])
        // Mostly it is one of these two words.
        if value.isSame("keep-alive") {
          options.insert(.keepAlive)
        } else if value.isSame("close") {
          options.insert(.close)
        } else {
          options.insert(.others)
          if hasElement(in: line.value, "close") { options.insert(.close) }
          if hasElement(in: line.value, "keep-alive") { options.insert(.keepAlive) }
        }
      }
    }
    return options
  }

  private func hasElement(in range: Range<Int>, _ word: String) -> Bool {
    hasElement(in: range) { $0.isEqual(ignoringCase: word.utf8) }
  }

  /// Whether the connection can be used after this message (RFC 9112, section 9.3).
  func keepAlive(_ version: HTTPVersion) -> Bool {
    let options = connectionOptions
    return !options.contains(.close) && (version == .http11 || options.contains(.keepAlive))
  }
}
