import KVBasics
import KVRedisCommands

/// The runs of all large collections of a shard. Their keys are the number of the collection, the
/// order, and a place in it, which is at most as high as the first element.
package struct RunStore: Sendable {
  /// A change that ``Lending`` must know.
  struct Note: Sendable {
    let key: [UInt8]
    let number: UInt64
    /// The number of the run's previous change; 0: it is new.
    let old: UInt64
    let isRemoval: Bool
  }

  package private(set) var map = ByteMap(isWeighted: true)
  /// The number of the shard's last change, while a collection is being changed.
  package var changes: UInt64 = 0
  /// `nil`: nobody copies the shard.
  var notes: [Note]?
  /// Of the run from which RPOP has taken the latest element.
  var starts = ElementStarts()

  package init() {}

  package mutating func put(_ key: [UInt8], _ run: Run) {
    changes += 1
    let update = ByteMap.Update(version: 1, modified: changes)
    let changed = key.withUnsafeBytes { key in
      run.bytes.withUnsafeBytes { map.put(key, $0, update) }
    }
    notes?.append(Note(key: key, number: changes, old: changed.oldModified, isRemoval: false))
  }

  /// Changes one element of a run.
  /// - Parameters:
  ///   - key: may be in the run's own entry.
  ///   - spareMax: the most bytes that are allocated for later growth.
  mutating func edit(_ key: UnsafeRawBufferPointer, _ edit: RunEdit, spareMax: Int = .max) {
    changes += 1
    let noted = notes == nil ? [] : Array(key)
    let update = ByteMap.Update(version: 1, modified: changes)
    let changed = map.resize(
      key, to: edit.newBytes, weight: edit.countAdded, spareMax: spareMax, update
    ) { edit.apply(to: $0) }
    notes?.append(Note(key: noted, number: changes, old: changed.oldModified, isRemoval: false))
  }

  mutating func makeTemporary() { map.isTemporary = true }

  mutating func compact(at key: inout [UInt8]) -> CompactionCursor.Step { map.compact(at: &key) }

  package mutating func remove(_ key: [UInt8]) {
    guard let old = map.remove(key) else { return }
    changes += 1
    notes?.append(Note(key: key, number: changes, old: old.modified, isRemoval: true))
  }

  // For runs that arrive from another replica or group, with the numbers that they have there.

  package mutating func put(_ key: [UInt8], _ run: [UInt8], _ update: ByteMap.Update)
    -> ByteMap.Changed
  {
    starts.modified = 0
    return map.put(key, run, update)
  }

  package mutating func append(
    _ key: [UInt8], _ part: [UInt8], _ update: ByteMap.Update
  ) -> ByteMap.Changed {
    starts.modified = 0
    return map.append(key, part, update)
  }

  /// Removes a run, and returns the number of its last change; 0: there was none.
  package mutating func take(_ key: [UInt8]) -> UInt64 { map.remove(key)?.modified ?? 0 }

  /// The size of all runs of a collection in bytes.
  package func bytes(of number: UInt64) -> Int {
    max(0, bytes(below: Self.key(number &+ 1)) - bytes(below: Self.key(number)))
  }

  /// The size of all runs whose keys are lower, in bytes.
  func bytes(below key: [UInt8]) -> Int { key.withUnsafeBytes { map.bytes(below: $0) } }

  /// The key of a run. Number 0 is that of ``waste``.
  static func key(_ number: UInt64, _ order: UInt8? = nil, _ place: [UInt8] = []) -> [UInt8] {
    var key: [UInt8] = []
    key.reserveCapacity(prefixBytes + place.count)
    withUnsafeBytes(of: number.bigEndian) { key.append(contentsOf: $0) }
    if let order { key.append(order) }
    key.append(contentsOf: place)
    return key
  }

  package static let prefixBytes = 9

  // Collections that are gone. Their runs are removed step by step, so that no command takes long.

  /// Gives up all runs of a collection.
  mutating func discard(_ number: UInt64) {
    let mark = Self.key(0) + Self.key(number)
    var run = Run(hasValues: false)
    run.replace(at: Run.headBytes, removing: 0, with: Run.element([UInt8]()), count: 1)
    put(mark, run)
  }

  /// Gives up the runs of all collections, but not the rows of namespaces.
  package mutating func discardCollections() {
    var cursor: [UInt8]? = Self.key(1)
    while let after = cursor.take() {
      var number: UInt64 = .max
      map.forEach(after: after) { element in
        number = keyWord(element.key, at: 0)
        return false
      }
      guard number >> 56 != NamespaceLayout.mark else { return }
      discard(number)
      cursor = Self.key(number + 1)
    }
  }

  /// The number of a collection whose runs are not all removed yet.
  private var waste: UInt64? {
    var found: UInt64?
    map.forEach { element in
      guard element.key.count == 16, element.key.prefix(8).allSatisfy({ $0 == 0 }) else {
        return false
      }
      found = UInt64(bigEndian: element.key.loadUnaligned(fromByteOffset: 8, as: UInt64.self))
      return false
    }
    return found
  }

  /// Whether this is the key of a collection that is gone.
  package static func isWaste(_ key: [UInt8]) -> Bool {
    key.count == 16 && key.prefix(8).allSatisfy { $0 == 0 }
  }

  package var hasWaste: Bool { !map.isEmpty && waste != nil }

  /// Removes up to `max` runs of collections that are gone.
  mutating func removeWaste(max: Int) {
    var room = max
    while room > 0, let number = waste {
      let prefix = Self.key(number)
      var keys: [[UInt8]] = []
      map.forEach(after: prefix) { element in
        guard keys.count < room, element.key.starts(with: prefix) else { return false }
        keys.append(Array(element.key))
        return true
      }
      for key in keys { remove(key) }
      if keys.count < room { remove(Self.key(0) + prefix) }
      room -= keys.count + 1
    }
  }
}
