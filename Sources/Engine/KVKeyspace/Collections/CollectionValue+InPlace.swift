/// Single elements of a large collection, which are read and changed where their run is stored. A
/// change has the same effect as ``replace(_:_:removing:with:count:)``, which copies the run, and
/// is needed if that must be divided or joined.
extension CollectionValue {
  /// A run grows by one element at a time and not for long, so more would only waste memory.
  private static let spareBytesMax = 64

  /// The run that has, or would have, an element; `nil`: the collection is small, or has no run
  /// before that place. It is valid until the collection is changed.
  /// - Parameter isSortKey: whether `name` is what the order sorts by, not an element's name.
  func storedRun(of name: UnsafeRawBufferPointer, _ order: ElementOrder, isSortKey: Bool = false)
    -> KeyEntry?
  {
    guard isLarge else { return nil }
    let (prefix, isHashed) = (RunStore.prefixBytes, order.kind == .hashed && !isSortKey)
    let (start, number, map) = (prefix + (isHashed ? 8 : 0), number, store.map)
    let found = withUnsafeTemporaryAllocation(byteCount: start + name.count, alignment: 8) { key in
      key.storeBytes(of: number.bigEndian, as: UInt64.self)
      key[8] = order.number
      if isHashed {
        key.storeBytes(of: ElementOrder.hash(name).bigEndian, toByteOffset: prefix, as: UInt64.self)
      }
      UnsafeMutableRawBufferPointer(rebasing: key[start...]).copyMemory(from: name)
      return map.find(atMost: UnsafeRawBufferPointer(key))
    }
    guard let key = found?.key, key.count >= prefix, keyWord(key, at: 0) == number,
      key[8] == order.number
    else { return nil }
    return found
  }

  /// Adds an element to an order by hashes, or replaces its value.
  /// - Returns: whether it is new; `nil`: nothing was done.
  mutating func setInPlace(
    _ name: UnsafeRawBufferPointer, to value: UnsafeRawBufferPointer?, _ order: ElementOrder
  ) -> Bool? {
    guard let run = storedRun(of: name, order) else { return nil }
    let old = Run.element(named: name, in: run.value, hasValues: order.hasValues)
    if old != nil, !order.hasValues { return false }
    let edit = RunEdit(run.value, replacing: old, at: run.value.count, by: name, value: value)
    return apply(edit, to: run, order) ? old == nil : nil
  }

  /// Adds an element that an order by names does not have; `false`: nothing was done.
  mutating func insertInPlace(_ name: UnsafeRawBufferPointer, _ order: ElementOrder) -> Bool {
    guard let run = storedRun(of: name, order) else { return false }
    let place = Run.lowerBound(name, in: run.value, hasValues: false).place
    return apply(RunEdit(run.value, at: place, by: name), to: run, order)
  }

  /// Removes an element; `false`: nothing was done.
  mutating func removeInPlace(_ name: UnsafeRawBufferPointer, _ order: ElementOrder) -> Bool {
    guard let run = storedRun(of: name, order),
      let old = Run.element(named: name, in: run.value, hasValues: order.hasValues)
    else { return false }
    return apply(RunEdit(run.value, replacing: old), to: run, order)
  }

  private mutating func apply(_ edit: RunEdit, to run: KeyEntry, _ order: ElementOrder) -> Bool {
    // A run that has shrunk much gets less memory.
    guard rules.editsRunsInPlace, edit.fits(least: Run.bytesMin),
      run.valueCapacity <= edit.newBytes * 3 / 2
    else { return false }
    store.edit(run.key, edit, spareMax: Self.spareBytesMax)
    hasChanged = true
    if order == home { count = max(0, count + edit.countAdded) }
    return true
  }
}
