import KVBasics

/// Everything about a key, for another one.
package struct KeyContent {
  package let value: [UInt8]
  package let marks: EntryMarks
  /// The runs of a large collection, with their keys behind its number.
  package let runs: [(place: [UInt8], run: Run)]

  /// Whether this is a collection with runs of its own, or a stream, which may have none yet.
  package var isLarge: Bool {
    marks.kind != .string && value.withUnsafeBytes { CollectionValue.number(ofLarge: $0) } != nil
  }
}

extension Keyspace {
  /// `nil`: the key does not exist at `now`.
  package func content(of key: UnsafeRawBufferPointer, now: UInt64) -> KeyContent? {
    read(key, now: now) { element in
      KeyContent(
        value: Array(element.value), marks: element.marks,
        runs: element.marks.kind == .string
          ? [] : CollectionValue.number(ofLarge: element.value).map(runs.runs) ?? [])
    }
  }

  /// Sets a key to what another one contained, with its deadline.
  /// - Parameter rules: see ``ShardGroupMachine/rules``.
  package mutating func put(
    _ key: UnsafeRawBufferPointer, _ content: KeyContent, now: UInt64, rules: FeatureLevel
  ) {
    var value = content.value
    // A stream without entries has no runs yet, but a number under which it will have them.
    if !content.runs.isEmpty || content.isLarge && rules.correctsCommands {
      let number = changes + 1
      changeRuns { store in
        for (place, run) in content.runs { store.put(RunStore.key(number) + place, run) }
      }
      value = CollectionValue.head(value, withNumber: number)
    }
    value.withUnsafeBytes {
      _ = put(key, $0, deadline: content.marks.deadline, kind: content.marks.kind, now: now)
    }
  }

  /// Renames a key that exists at `now`. A large collection keeps its runs.
  package mutating func rename(
    _ old: UnsafeRawBufferPointer, to new: UnsafeRawBufferPointer, now: UInt64
  ) {
    let found = read(old, now: now) { (Array($0.value), $0.marks) }
    guard let (value, marks) = found else { return }
    value.withUnsafeBytes {
      _ = put(new, $0, deadline: marks.deadline, kind: marks.kind, now: now)
    }
    removeEntry(Array(old))
  }
}

extension Keyspace {
  /// Adds elements from a backup to a collection that was just restored. Does nothing if clients
  /// have changed it since.
  package mutating func restore(
    more elements: UnsafeRawBufferPointer, of key: UnsafeRawBufferPointer, _ kind: ValueKind,
    version: UInt64, before: Int, now: UInt64, rules: FeatureLevel
  ) {
    // Fields may expire between the parts with their deadlines.
    let mayShrink: Bool =
      kind == .hash && rules.hasNewerRedis && CollectionValue.hasDeadlines(part: elements)
    let isWhole = read(key, now: now) { element in
      let count: Int = CollectionValue.count(element.value)
      return element.marks.kind == kind && element.marks.version == version
        && (count == before || mayShrink && count < before)
    }
    guard isWhole == true else { return }
    _ = try? change(key, kind, now: now, version: version, rules: rules) { collection in
      collection.add(part: elements)
    }
  }
}

extension RunStore {
  /// All runs of a collection, with their keys behind its number.
  func runs(_ number: UInt64) -> [(place: [UInt8], run: Run)] {
    let prefix = Self.key(number)
    var found: [(place: [UInt8], run: Run)] = []
    map.forEach(after: prefix) { element in
      guard element.key.starts(with: prefix) else { return false }
      // Runs are copied as they are, whatever their elements look like.
      found.append(
        (Array(element.key.dropFirst(prefix.count)), Run(stored: element, hasValues: false)))
      return true
    }
    return found
  }
}

extension Keyspace {
  /// The size of an entry's value in bytes, with the elements that are stored apart from it.
  /// These are counted one run after the other, and only until there are more than `max`.
  package func valueBytes(of entry: KeyEntry, max: Int = .max) -> Int {
    let number = entry.marks.kind == .string ? nil : CollectionValue.number(ofLarge: entry.value)
    return entry.value.count + (number.map { runs.bytes(of: $0, max: max) } ?? 0)
  }
}
