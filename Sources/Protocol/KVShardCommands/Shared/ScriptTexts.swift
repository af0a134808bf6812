import KVBasics
import KVRedisCommands

/// The scripts that clients may run by their SHA-1. They are part of a group's state, so that a
/// client need not send them again after a change of leader. If there are too many, the ones that
/// were added first are forgotten.
package struct ScriptTexts: Sendable {
  package static let countMax = 1_024
  package static let bytesMax = 8 << 20

  package struct Item: Sendable {
    package let digest: SHA1
    package let text: [UInt8]
    /// When it was loaded, as the time of a ``SharedVersion``; 0 below feature level 7.
    package var time: UInt64

    package init(_ text: [UInt8], time: UInt64) {
      (digest, self.text, self.time) = (SHA1(of: text), text, time)
    }
  }

  /// In the order in which they were added.
  package private(set) var items: [Item] = []
  /// The number of each script: its position in `items` plus `removed`.
  private var numbers: [SHA1: Int] = [:]
  private var removed = 0
  package private(set) var bytes = 0

  /// Libraries of functions, by their names. They are never forgotten.
  package private(set) var libraries: [FunctionLibrary] = []

  var count: Int { items.count }
  package var isEmpty: Bool { items.isEmpty && libraries.isEmpty }
  /// The oldest first, and then the libraries.
  package var texts: [[UInt8]] { items.map(\.text) + libraries.map(\.stored) }

  /// The library with this function, and the function.
  package func function(_ name: [UInt8]) -> (FunctionLibrary, FunctionLibrary.Function)? {
    for library in libraries {
      if let function = library.functions.first(where: { option($0.name) == option(name) }) {
        return (library, function)
      }
    }
    return nil
  }

  /// Removes a library, or with `nil` all of them. Returns whether there was one.
  package mutating func removeLibrary(_ name: [UInt8]?) -> Bool {
    let count = libraries.count
    libraries.removeAll { library in name.map { option($0) == option(library.name) } ?? true }
    return libraries.count < count
  }

  package func text(of digest: SHA1) -> [UInt8]? {
    numbers[digest].map { items[$0 - removed].text }
  }

  package func contains(_ digest: SHA1) -> Bool { numbers[digest] != nil }

  /// Adds a script, unless it is known or longer than all of them may be together.
  package mutating func add(_ text: [UInt8], time: UInt64 = 0) {
    if let library = FunctionLibrary(stored: text) { return add(library) }
    add(Item(text, time: time))
  }

  /// Adds a library, in the place of one with the same name.
  package mutating func add(_ library: FunctionLibrary) {
    _ = removeLibrary(library.name)
    libraries.append(library)
    libraries.sort { $0.name.lexicographicallyPrecedes($1.name) }
  }

  private mutating func add(_ item: Item) {
    let (digest, text) = (item.digest, item.text)
    guard numbers[digest] == nil, text.count <= Self.bytesMax else { return }
    while items.count >= Self.countMax || bytes + text.count > Self.bytesMax { removeFirst() }
    numbers[digest] = removed + items.count
    items.append(item)
    bytes += text.count
  }

  private mutating func removeFirst() {
    let first = items.removeFirst()
    numbers[first.digest] = nil
    removed += 1
    bytes -= first.text.count
  }

  /// Removes all scripts, but not the libraries.
  package mutating func removeAll() {
    let kept = libraries
    self = ScriptTexts()
    libraries = kept
  }

  /// Removes the scripts that were loaded before this time.
  package mutating func removeAll(before time: UInt64) {
    let kept = items.filter { $0.time >= time }
    removeAll()
    for item in kept { add(item) }
  }

  /// Reads the time of each script, which ``encoded()`` does not contain.
  package mutating func readTimes(from reader: inout ByteReader) throws(ByteError) {
    for place in items.indices { items[place].time = try reader.varint("time of a script") }
  }

  /// The form in snapshots.
  package func encoded() -> [UInt8] {
    var writer = ByteWriter(reserving: bytes + items.count * 4 + 8)
    let texts = texts
    writer.varint(texts.count)
    for text in texts { writer.blob(text) }
    return writer.bytes
  }

  package init() {}

  package init(encoded bytes: [UInt8]) throws(ByteError) {
    var reader = ByteReader(bytes)
    for _ in 0..<(try reader.count("scripts", limit: reader.remaining)) {
      add(try reader.blob("script"))
    }
    try reader.finish("scripts")
  }
}
