import KVBasics

/// Writes tar archives of regular files (POSIX.1-1988, "ustar"). ``TarContents`` reads them.
package enum Tar {
  package static let blockBytes = 512

  /// The header of a file, whose name has at most 100 bytes. Only the user who extracts the file
  /// can read it.
  /// - Parameter modified: in seconds since 1970.
  package static func head(name: String, bytes: Int, modified: UInt64) -> [UInt8] {
    var head = [UInt8](repeating: 0, count: blockBytes)
    func put(_ text: String, at offset: Int) {
      for (index, byte) in text.utf8.enumerated() { head[offset + index] = byte }
    }
    put(String(name.prefix(100)), at: 0)
    put("0000600", at: 100)
    put("0000000", at: 108)
    put("0000000", at: 116)
    put(octal(UInt64(bytes), digits: 11), at: 124)
    put(octal(modified, digits: 11), at: 136)
    put("        0", at: 148)
    put("ustar", at: 257)
    put("00", at: 263)
    let sum = head.reduce(UInt64(0)) { $0 + UInt64($1) }
    put(octal(sum, digits: 6) + "\0", at: 148)
    return head
  }

  /// Fills the last block of a file.
  package static func padding(after bytes: Int) -> [UInt8] {
    [UInt8](repeating: 0, count: (blockBytes - bytes % blockBytes) % blockBytes)
  }

  /// Follows the last file.
  package static let end = [UInt8](repeating: 0, count: 2 * blockBytes)

  private static func octal(_ number: UInt64, digits: Int) -> String {
    padded(String(number, radix: 8), to: digits)
  }
}
