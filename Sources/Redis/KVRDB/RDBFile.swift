/// Reads an RDB file of Redis or Valkey key by key.
package struct RDBFile {
  package struct Key {
    package let database: Int
    package let name: [UInt8]
    /// Or why only Redis can have it. Of a ``large`` one it has only the last elements.
    package let value: Result<RDBValue, RDBError>
    /// `nil`: ``value`` is all of it.
    package let large: Large?
    /// The last millisecond since 1970 in which the key exists; `nil`: it has no deadline.
    package let deadline: UInt64?
    /// Where the key begins in the file.
    package let offset: UInt64
  }

  /// A collection that is not kept in memory.
  package struct Large {
    /// All its elements.
    package let slices: RDBSlices
    /// See ``RDBValue/longest``.
    package var longest: Int = 0
    package var hasFieldDeadlines: Bool = false
  }

  package enum Item {
    case key(Key)
    /// The code of a library of functions.
    case library([UInt8])
  }

  private var input: RDBInput
  private var database = 0
  private let stringBytesMax: Int
  /// The database that was selected in the stream of changes that continues this file.
  package private(set) var streamDatabase: Int = 0
  /// The version of the format.
  package let version: Int

  /// - Parameter stringBytesMax: a key with a longer string is not read, and counts as foreign.
  package init(_ input: RDBInput, stringBytesMax: Int = .max) throws(RDBError) {
    self.stringBytesMax = stringBytesMax
    var input = input
    let head = String(decoding: try input.raw(9), as: UTF8.self)
    guard let name = Self.names.first(where: { head.hasPrefix($0) }),
      let version = Int(head.dropFirst(name.count))
    else { throw RDBError("this is not an RDB file", at: 0) }
    input.isOfValkey = name != Self.names[0]
    guard input.isOfValkey ? version == RDBInput.valkeyVersion : 1...RDBInput.versionMax ~= version
    else {
      throw version < 1 ? RDBError("this is not an RDB file", at: 0) : .tooNew("the file", version)
    }
    self.version = version
    self.input = input
  }

  /// The first bytes of a file.
  private static let names = ["REDIS", "VALKEY"]

  /// Whether a file begins like this.
  package static func isOne(_ head: [UInt8]) -> Bool {
    names.contains { head.starts(with: $0.utf8) }
  }

  /// The checksum of the file, once its end was read.
  package private(set) var checksum: UInt64 = 0

  /// The position behind everything that was read.
  package var offset: UInt64 { input.offset }

  /// The next key or library; `nil`: the file ends there, and is whole.
  package mutating func next() throws(RDBError) -> Item? {
    var deadline: UInt64?
    while true {
      let start = input.offset
      switch try input.byte() {
      case 0xFF:
        try checkEnd()
        return nil
      case 0xFE: database = try input.count()
      case 0xFD: deadline = try input.little(4) * 1_000
      case 0xFC: deadline = try input.little(8)
      case 0xFB:
        _ = try input.length()
        _ = try input.length()
      case 0xFA:
        let (name, text): ([UInt8], [UInt8]) = (try input.string(), try input.string())
        if name.elementsEqual("repl-stream-db".utf8) {
          streamDatabase = max(0, Int(String(decoding: text, as: UTF8.self)) ?? 0)
        }
      case 0xF2 where !input.isOfValkey: throw .hashTemplates(at: start)
      case 0xF3:
        throw .unsupported(
          input.isOfValkey ? "the server was importing slots" : "a key has metadata of a module",
          at: start)
      case 0xF9: _ = try input.byte()
      case 0xF8: _ = try input.length()
      case 0xF7: try input.skipModule()
      case 0xF5: return .library(try input.string())
      case 0xF4:
        for _ in 0..<3 { _ = try input.length() }
      case let type:
        let name = try input.string()
        var large: Large?
        let found: Result<RDBValue, RDBError>
        do {
          found = .success(try value(type, &large))
        } catch {
          guard error.isForeign else { throw error.at(key: name) }
          found = .failure(error)
        }
        return .key(
          Key(
            database: database, name: name, value: found, large: large, deadline: deadline,
            offset: start))
      }
    }
  }

  private mutating func value(_ type: UInt8, _ large: inout Large?) throws(RDBError) -> RDBValue {
    if type == 0, let size = try input.skipString(above: stringBytesMax) {
      throw input.foreign("the value has \(size) bytes; the limit is \(stringBytesMax)")
    }
    guard var rest = try input.beginElements(of: type) else { return try input.compactValue(type) }
    var found: Large = Large(slices: RDBSlices(input: input, rest: rest))
    while true {
      let slice: RDBValue = try input.slice(&rest, bytesMax: RDBSlices.bytesMax)
      if rest.left > 0 || large != nil {
        found.longest = max(found.longest, slice.longest)
        found.hasFieldDeadlines = found.hasFieldDeadlines || slice.hasFieldDeadlines
        large = found
      }
      if rest.left == 0 { return try input.completed(slice, rest) }
    }
  }

  private mutating func checkEnd() throws(RDBError) {
    checksum = input.checksum()
    guard version >= 5 else { return }
    let found = try input.little(8)
    // 0: the server was told to write none.
    guard found == 0 || found == checksum else {
      throw input.fault("the checksum is wrong, so the file is damaged")
    }
  }
}
