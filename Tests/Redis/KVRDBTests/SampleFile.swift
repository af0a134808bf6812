import Foundation

@testable import KVRDB

/// A file that redis-server 7.0.15 has written, with values of all types in its usual encodings, a
/// library of functions, and a key in database 3.
enum SampleFile {
  static let bytes = Array(
    Data(base64Encoded: text, options: .ignoreUnknownCharacters) ?? Data())

  private static let text = """
    UkVESVMwMDEw+glyZWRpcy12ZXIGNy4wLjE1+gpyZWRpcy1iaXRzwED6BWN0aW1lwjbcKGv6CHVzZWQtbWVt
    wiDEGQD6CGFvZi1iYXNlwAD1QEIjIWx1YSBuYW1lPWwKcmVkaXMucmVnaXN0ZXJfZnVuY3Rpb24oJ2YnLCBm
    dW5jdGlvbigpIHJldHVybiAxIGVuZCn+APsKAQIDc2V0AgFhAWL8ANjDLLsDAAAABWJyaWVmAXgABm51bWJl
    csE5MBEEenNldBgYAAAABACBYgKELWluZgWBYQKDMS41BP8ABHRleHQFaGVsbG8QBGhhc2gSEgAAAAQAgWYC
    gXYCBwHf+AL/EwZzdHJlYW0BEAAAAAAAAAABAAAAAAAAAAFAQkIAAAAZAAIBAQECAYFmAoFnAgABAgEAAQAB
    gXYCgXcCBQEDAQEBAAGBeAKBeQIFAQABAgHf/wIBAYFoAoF6AgYB/wIDAAEBAgEDAQFnAQGB//////////8B
    AAAAAAAAAAEAAAAAAAAAARw1nJeiAQAAAQEBYxw1nJeiAQAAAQAAAAAAAAABAAAAAAAAAAELB251bWJlcnMU
    BAAAAAMAAAADAAAABQAAAHARAQASBGxpc3QBAhQUAAAABACBYQIBAfKQ7v4EgWIC/wAGcGFja2VkwwlAQAFh
    YeAzAAFhYf4D+wEAAAVvdGhlcgF5/2X8jUfnXt2g
    """

  /// A file without a checksum, which contains these bytes.
  static func file(_ content: [UInt8], head: String = "REDIS0012") -> [UInt8] {
    Array(head.utf8) + content + [0xFF] + [UInt8](repeating: 0, count: 8)
  }

  /// Reads a file in pieces of this size.
  static func read(_ bytes: [UInt8], pieces: Int = 7) throws(RDBError) -> [RDBFile.Item] {
    let input = RDBInput { Array(bytes.dropFirst(Int($0)).prefix(pieces)) }
    var file = try RDBFile(input)
    var items: [RDBFile.Item] = []
    while let item = try file.next() { items.append(item) }
    return items
  }
}
