/// Why bytes are not a value or file of Redis.
package struct RDBError: Error, Hashable, Sendable {
  /// What is wrong, for a person.
  package let text: String
  /// The position of the fault in the file or payload.
  package let offset: UInt64
  /// Whether only this value cannot be used: it was read completely, and the next one can be.
  package let isForeign: Bool
  /// Whether the bytes may be whole, and this program only does not know their form.
  package private(set) var isUnsupported: Bool = false
  /// The key whose value cannot be read.
  package private(set) var key: [UInt8]?

  package init(_ text: String, at offset: UInt64, isForeign: Bool = false) {
    self.text = text
    self.offset = offset
    self.isForeign = isForeign
  }

  /// - Parameters:
  ///   - subject: such as `the file`.
  ///   - versionMax: the newest version that the reader accepts.
  package static func tooNew(
    _ subject: String, _ version: Int, versionMax: Int = RDBInput.versionMax
  ) -> RDBError {
    let release = versionMax == RDBInput.levelSixVersionMax ? "8.8" : "8.10"
    return unsupported(
      "\(subject) has version \(version) of the RDB format, which is too new: this program reads "
        + "up to \(versionMax) (Redis \(release)), and \(RDBInput.valkeyVersion) (Valkey 9)",
      at: 0)
  }

  static func hashTemplates(at offset: UInt64) -> RDBError {
    unsupported("it uses hash templates of Redis 8.10, which cannot be read or skipped", at: offset)
  }

  static func unsupported(_ text: String, at offset: UInt64) -> RDBError {
    var error: RDBError = RDBError(text, at: offset)
    error.isUnsupported = true
    return error
  }

  func at(key: [UInt8]) -> RDBError {
    var error: RDBError = self
    error.key = key
    return error
  }
}
