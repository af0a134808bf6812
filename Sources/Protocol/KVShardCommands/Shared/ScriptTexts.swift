import KVBasics
import KVRedisCommands

/// The scripts that clients may run by their SHA-1. They are part of a group's state, so that a
/// client need not send them again after a change of leader. If there are too many, the oldest ones
/// are forgotten. From feature level 7 on, those that EVAL has left displace only each other.
package struct ScriptTexts: Sendable {
  /// The limits for loaded scripts.
  package static let countMax = 1_024
  package static let bytesMax = 8 << 20
  /// How many scripts of EVAL, and how many bytes, may exceed those limits. The latest one always
  /// may.
  package static let evaluatedExcess = (count: 128, bytes: 1 << 20)

  package struct Item: Sendable {
    package let digest: SHA1
    package let text: [UInt8]
    /// When it was loaded, as the time of a ``SharedVersion``; 0 below feature level 7.
    package var time: UInt64

    /// Whether EVAL has left it, and nobody has loaded it; `false` below feature level 7.
    package var isEvaluated: Bool

    package init(_ text: [UInt8], time: UInt64, isEvaluated: Bool = false) {
      (digest, self.text, self.time, self.isEvaluated) = (SHA1(of: text), text, time, isEvaluated)
    }
  }

  /// In the order in which they were added.
  package private(set) var items: [Item] = []
  private var byDigest: [SHA1: [UInt8]] = [:]
  package private(set) var bytes = 0

  /// Libraries of functions, by their names. They are never forgotten.
  package private(set) var libraries: [FunctionLibrary] = []
  /// Where each function is, by its name in lower case.
  private var functions: [String: (library: Int, place: Int)] = [:]

  var count: Int { items.count }
  package var isEmpty: Bool { items.isEmpty && libraries.isEmpty }
  /// The oldest first, and then the libraries.
  package var texts: [[UInt8]] { items.map(\.text) + libraries.map(\.stored) }

  /// The library with this function, and the function.
  package func function(_ name: [UInt8]) -> (FunctionLibrary, FunctionLibrary.Function)? {
    functions[option(name)].map {
      (libraries[$0.library], libraries[$0.library].functions[$0.place])
    }
  }

  private mutating func indexFunctions() {
    functions = [:]
    // Libraries of groups below feature level 7 may have the same function; the first one counts.
    for (library, found) in libraries.enumerated().reversed() {
      for (place, function) in found.functions.enumerated().reversed() {
        functions[option(function.name)] = (library, place)
      }
    }
  }

  /// Removes a library, or with `nil` all of them. Returns whether there was one.
  package mutating func removeLibrary(_ name: [UInt8]?) -> Bool {
    let count = libraries.count
    libraries.removeAll { library in name.map { option($0) == option(library.name) } ?? true }
    indexFunctions()
    return libraries.count < count
  }

  package func text(of digest: SHA1) -> [UInt8]? {
    byDigest[digest]
  }

  package func contains(_ digest: SHA1) -> Bool { byDigest[digest] != nil }

  /// Adds a script, unless it is known or longer than all of them may be together.
  /// - Returns: whether anything has changed.
  @discardableResult
  package mutating func add(_ text: [UInt8], time: UInt64 = 0, isEvaluated: Bool = false) -> Bool {
    guard let library = FunctionLibrary(stored: text) else {
      return add(Item(text, time: time, isEvaluated: isEvaluated))
    }
    add(library)
    return true
  }

  /// Adds a library, in the place of one with the same name.
  package mutating func add(_ library: FunctionLibrary) {
    _ = removeLibrary(library.name)
    libraries.append(library)
    libraries.sort { $0.name.lexicographicallyPrecedes($1.name) }
    indexFunctions()
  }

  @discardableResult
  private mutating func add(_ item: Item) -> Bool {
    guard !contains(item.digest) else {
      guard !item.isEvaluated,
        let place = items.firstIndex(where: { $0.isEvaluated && $0.digest == item.digest })
      else { return false }
      items[place].isEvaluated = false
      forgetOldest()
      return true
    }
    guard item.text.count <= Self.bytesMax else { return false }
    append(item)
    forgetOldest()
    return true
  }

  private mutating func append(_ item: Item) {
    byDigest[item.digest] = item.text
    items.append(item)
    bytes += item.text.count
  }

  private mutating func forgetOldest() {
    guard count > Self.countMax || bytes > Self.bytesMax else { return }
    var loaded = items.filter { !$0.isEvaluated }[...]
    var loadedBytes = loaded.reduce(0) { $0 + $1.text.count }
    while loaded.count > Self.countMax || loadedBytes > Self.bytesMax,
      let oldest = loaded.popFirst()
    {
      loadedBytes -= oldest.text.count
      remove(oldest)
    }
    for oldest in items.filter(\.isEvaluated).dropLast() {
      guard
        count > Self.countMax + Self.evaluatedExcess.count
          || bytes > Self.bytesMax + Self.evaluatedExcess.bytes
      else { return }
      remove(oldest)
    }
  }

  private mutating func remove(_ item: Item) {
    items.removeAll { $0.digest == item.digest }
    byDigest[item.digest] = nil
    bytes -= item.text.count
  }

  /// Removes all scripts, but not the libraries.
  package mutating func removeAll() {
    (items, byDigest, bytes) = ([], [:], 0)
  }

  /// Removes the scripts that were loaded before this time.
  package mutating func removeAll(before time: UInt64) {
    let kept = items.filter { $0.time >= time }
    removeAll()
    for item in kept { append(item) }
  }

  /// Reads the time and origin of each script, which ``encoded()`` does not contain.
  package mutating func readTimes(from reader: inout ByteReader) throws(ByteError) {
    for place in items.indices {
      items[place].time = try reader.varint("time of a script")
      items[place].isEvaluated = try reader.count("origin of a script", limit: 1) == 1
    }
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
      let text = try reader.blob("script")
      // Nothing is forgotten here, because the origins of the scripts are read later.
      if let library = FunctionLibrary(stored: text) {
        add(library)
      } else if case let item = Item(text, time: 0), !contains(item.digest) {
        append(item)
      }
    }
    try reader.finish("scripts")
  }
}
