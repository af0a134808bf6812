import KVBackup
import KVBasics
import KVJSON
import KVKeyspace
import KVRDB
import KVRedisCommands
import KVShardMap

/// The keys of an RDB file.
package struct RDBKeys: RestoreSource {
  /// Returns the bytes from a position on; none at the end.
  package typealias Reader = (_ offset: Int) throws(BackupFault) -> [UInt8]

  /// Keeps why the file could not be read, which ``RDBInput`` takes for its end.
  private final class Source {
    private let reader: Reader
    private(set) var fault: BackupFault?

    init(_ reader: @escaping Reader) { self.reader = reader }

    func read(at offset: UInt64) -> [UInt8] {
      do {
        return try reader(Int(clamping: offset))
      } catch {
        fault = error
        return []
      }
    }
  }

  private let path: String
  private let size: Int
  private let source: Source
  private var file: RDBFile
  /// The further parts of the last key; the next one last.
  private var rest: [[UInt8]] = []
  /// What follows these, if the key is large: its elements, and then its deadlines of fields.
  private var slices: (elements: RDBSlices?, deadlines: RDBSlices?)
  package private(set) var isAtEnd = false
  /// The number of keys in each database.
  package private(set) var counts: [Int: Int] = [:]
  /// Function libraries.
  package private(set) var libraries: [[UInt8]] = []
  /// The first keys that cannot be stored, and the number of all.
  package private(set) var refusals: [(key: [UInt8], reason: String)] = []
  package private(set) var refusalCount = 0

  static let refusalsMax = 20

  /// - Parameters:
  ///   - path: the name of the file in errors.
  ///   - size: its size in bytes.
  package init(_ path: String, size: Int, reader: @escaping Reader) throws(BackupFault) {
    self.path = path
    self.size = size
    let source = Source(reader)
    self.source = source
    do {
      file = try RDBFile(RDBInput(more: source.read), stringBytesMax: Limits.valueBytesMax)
    } catch {
      throw BackupFault(path, error)
    }
  }

  /// The checksum, after the whole file was read.
  package var checksum: UInt64 { file.checksum }

  /// See ``RDBFile/streamDatabase``.
  package var streamDatabase: Int { file.streamDatabase }

  package var share: Double { isAtEnd ? 1 : min(1, Double(file.offset) / Double(max(1, size))) }

  /// The next key that can be stored.
  package mutating func next() throws(BackupFault) -> BackupEntry? {
    (rest, slices) = ([], (nil, nil))
    while let item = try read() {
      switch item {
      case .library(let code): libraries.append(code)
      case .key(let key):
        if let entry = try entry(key) { return entry }
      }
    }
    return nil
  }

  package mutating func nextPart() throws(BackupFault) -> [UInt8]? {
    while rest.isEmpty {
      if let parts = try nextSlice(isOfDeadlines: false) {
        // The first part of a stream has no elements.
        rest = ((parts.kind == .stream ? [] : [parts.value]) + parts.more).reversed()
      } else if let parts = try nextSlice(isOfDeadlines: true) {
        rest = parts.deadlines.reversed()
      } else {
        return nil
      }
    }
    return rest.popLast()
  }

  private mutating func nextSlice(isOfDeadlines: Bool) throws(BackupFault) -> PortableParts? {
    do throws(RDBError) {
      let slice: RDBValue? =
        isOfDeadlines ? try slices.deadlines?.next() : try slices.elements?.next()
      guard let slice else { return nil }
      if slice.isEmpty { throw RDBError("a node of a list has no elements", at: file.offset) }
      return PortableParts(slice)
    } catch {
      throw source.fault ?? BackupFault(path, error)
    }
  }

  private mutating func read() throws(BackupFault) -> RDBFile.Item? {
    if isAtEnd { return nil }
    do {
      if let item = try file.next() { return item }
    } catch {
      throw source.fault ?? BackupFault(path, error)
    }
    isAtEnd = true
    guard Int(clamping: file.offset) == size || endsWithMark else {
      throw BackupFault(
        path, at: Int(clamping: file.offset),
        "more follows after the end of the keys, as in an append-only file: let the server write "
          + "an RDB file with BGSAVE")
    }
    return nil
  }

  /// Whether only the mark of a transfer follows, which `redis-cli --rdb -` cannot remove.
  private var endsWithMark: Bool {
    let tail: [UInt8] = source.read(at: file.offset)
    return tail.count == 40 && tail.allSatisfy { Character(Unicode.Scalar($0)).isHexDigit }
  }

  private mutating func entry(_ key: RDBFile.Key) throws(BackupFault) -> BackupEntry? {
    counts[key.database, default: 0] += 1
    let name = DatabaseNames.prefix(key.database) + key.name
    let value: RDBValue
    do {
      value = try Self.usable(key, name)
    } catch {
      refusalCount += 1
      if refusals.count < Self.refusalsMax {
        refusals.append((key.name, error.text))
      }
      return nil
    }
    slices = (key.large?.slices, key.large?.hasFieldDeadlines == true ? key.large?.slices : nil)
    let parts: PortableParts
    if key.large != nil, case .stream(var outline) = value {
      outline.entries = []
      parts = PortableParts(.stream(outline))
    } else {
      parts = try nextSlice(isOfDeadlines: false) ?? PortableParts(value)
    }
    var entry = BackupEntry(
      key: name, value: parts.value, version: 1, modified: 0, deadline: key.deadline ?? 0)
    entry.kind = parts.kind
    rest = (parts.more + (key.large == nil ? parts.deadlines : [])).reversed()
    return entry
  }

  /// The value of the key. Throws if it cannot be stored under this name.
  private static func usable(_ key: RDBFile.Key, _ name: [UInt8]) throws(RDBError) -> RDBValue {
    func refused(_ text: String) -> RDBError { RDBError(text, at: key.offset) }
    if !(0..<DatabaseNames.count ~= key.database) {
      throw refused("database \(key.database): there are only \(DatabaseNames.count)")
    }
    if key.database == 0, DatabaseNames.isReserved(name) {
      throw refused("shardkv uses this name for a key of another database")
    }
    if name.count > Limits.keyBytesMax {
      throw refused("the key has \(key.name.count) bytes; the limit is \(Limits.keyBytesMax)")
    }
    let value = try key.value.get()
    if value.isEmpty { throw refused("it has no elements") }
    let longest = key.large?.longest ?? value.longest
    guard longest > Limits.valueBytesMax else { return value }
    let what = if case .string = value { "the value" } else { "an element" }
    throw refused(
      "\(what) has \(grouped(longest)) bytes; the limit is \(grouped(Limits.valueBytesMax))")
  }
}

extension BackupFault {
  fileprivate init(_ path: String, _ error: RDBError) {
    let place: String = error.key.map { "key \(shown($0)): " } ?? ""
    self.init(path, at: error.isUnsupported ? nil : Int(clamping: error.offset), place + error.text)
    isDamage = !error.isUnsupported
  }
}
