/// Keys that arrive from another replica, or from the previous owner of the shard.
extension Keyspace {
  /// Sets a key with all its marks.
  package mutating func restore(_ key: [UInt8], _ value: [UInt8], _ marks: EntryMarks) {
    raiseChanges(to: marks.modified)
    let changed = map.put(key, value, ByteMap.Update(marks))
    key.withUnsafeBytes { note(changed, of: $0) }
    if marks.kind == .hash { value.withUnsafeBytes { noteFields(of: key, in: $0) } }
  }

  /// Appends the part of a value that begins at `offset`. `false`: this is not the next part of
  /// this key, and nothing was changed.
  package mutating func restorePart(
    _ key: EntryKey, at offset: Int, _ part: [UInt8], _ marks: EntryMarks
  ) -> Bool {
    let present = withEntry(of: key) { ($0.value.count, $0.marks) }
    // The first part has the kind, and the deadline by the clock of this group.
    let first = present?.1 ?? marks
    guard offset == present?.0 ?? 0, first.version == marks.version,
      first.modified == marks.modified
    else { return false }
    raiseChanges(to: marks.modified)
    if key.isRun {
      noteRun(runs.append(key.bytes, part, ByteMap.Update(first)), key)
    } else {
      let changed = map.append(key.bytes, part, ByteMap.Update(first))
      key.bytes.withUnsafeBytes { note(changed, of: $0) }
    }
    return true
  }

  /// Sets a run of a collection with all its marks.
  package mutating func restoreRun(_ key: [UInt8], _ value: [UInt8], _ marks: EntryMarks) {
    raiseChanges(to: marks.modified)
    noteRun(runs.put(key, value, ByteMap.Update(marks)), EntryKey(key, isRun: true))
    if RunStore.isWaste(key) { hasWaste = true }
  }

  private mutating func noteRun(_ changed: ByteMap.Changed, _ key: EntryKey) {
    if key.bytes.first == NamespaceLayout.mark { noteNamespace() }
    if key.bytes.first == RestoreRecord.mark { noteRestores() }
    lending?.note(
      key.bytes, changed.marks.modified, after: changed.oldModified, isRemoval: false,
      isRun: key.isRun)
  }

  /// Removes a key, if it exists, as the change with this number did.
  package mutating func restoreRemoval(of key: EntryKey, _ number: UInt64) {
    raiseChanges(to: number)
    guard key.isRun else {
      return key.bytes.withUnsafeBytes { noteRemoval(of: $0, number, after: map.remove($0)) }
    }
    let old = runs.take(key.bytes)
    if key.bytes.first == RestoreRecord.mark { noteRestores() }
    lending?.note(key.bytes, number, after: old, isRemoval: true, isRun: true)
  }

  /// Restores a lending. Call this before the changed keys are restored.
  package mutating func restore(_ lending: Lending) { self.lending = lending }

  /// Flips a bit of a value and changes nothing else; false if the key has no such bit.
  package mutating func flipBit(_ bit: Int, ofValueOf key: [UInt8]) -> Bool {
    guard let (old, marks) = map.withElement(of: key, { (Array($0.value), $0.marks) }),
      bit >= 0, bit / 8 < old.count
    else { return false }
    var value = old
    value[bit / 8] ^= 1 << UInt8(bit % 8)
    restore(key, value, marks)
    return true
  }

  /// Sets the change number, unless the present one is higher.
  package mutating func raiseChanges(to number: UInt64) { changes = max(changes, number) }
}
