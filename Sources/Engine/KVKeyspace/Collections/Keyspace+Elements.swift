import KVRedisCommands

/// Changes of one element, which are made where it is. They have the same effect as
/// ``change(_:_:now:version:rules:_:)``, which copies the run, and is for everything else.
extension Keyspace {
  /// Changes a small collection, as `plan` says when it sees the run. It gives no edit if nothing
  /// changes.
  /// - Returns: what `plan` returned; `nil`: nothing was done, because the key does not exist, or
  ///   the collection is large, or would become large or empty.
  package mutating func edit<Result>(
    _ key: UnsafeRawBufferPointer, _ kind: ValueKind, now: UInt64,
    _ plan: (_ run: UnsafeRawBufferPointer) -> (RunEdit?, Result)
  ) throws(CommandError) -> Result? {
    let found = map.withElement(of: key) { element -> (isKind: Bool, plan: (RunEdit?, Result)?) in
      guard element.marks.isAlive(at: now) else { return (true, nil) }
      guard element.marks.kind == kind else { return (false, nil) }
      guard CollectionValue.number(ofLarge: element.value) == nil,
        element.value.count > Run.headBytes
      else { return (true, nil) }
      return (true, plan(element.value))
    }
    guard let found else { return nil }
    guard found.isKind else { throw .wrongType }
    guard let (edit, result) = found.plan else { return nil }
    guard let edit else { return result }
    guard edit.fits(least: Run.headBytes + 1) else { return nil }
    changes += 1
    let update = ByteMap.Update(modified: changes, deadline: nil, kind: nil, now: now)
    note(map.resize(key, to: edit.newBytes, update) { edit.apply(to: $0) }, of: key)
    return result
  }

  /// Changes an end of a large list, as `plan` says when it sees the run there.
  /// - Returns: what `plan` returned, and the length of the list afterwards; `nil`: nothing was
  ///   done, because there is no such list, or its runs must be divided or joined.
  package mutating func editEnd<Result>(
    of key: UnsafeRawBufferPointer, _ end: CollectionValue.End, now: UInt64,
    _ plan: (_ run: ByteMap.Element) -> (RunEdit, Result)
  ) -> (result: Result, count: Int)? {
    let head = map.withElement(of: key) { element -> (number: UInt64, count: Int)? in
      guard element.marks.kind == .list, element.marks.isAlive(at: now),
        let number = CollectionValue.number(ofLarge: element.value)
      else { return nil }
      return (number, CollectionValue.count(element.value))
    }
    guard let (number, count) = head ?? nil else { return nil }
    let prefix = RunStore.key(number, ElementOrder.list.number)
    let found = runs.map.withEnd(of: prefix, end) { element -> ([UInt8], RunEdit, Result)? in
      guard !ListPlace.isAtEdge(element.key, after: RunStore.prefixBytes) else { return nil }
      let (edit, result) = plan(element)
      return (Array(element.key), edit, result)
    }
    guard let (run, edit, result) = found ?? nil, edit.fits(least: Run.headBytes + 1),
      end == .right || edit.newBytes >= Run.bytesMin || !canJoin(edit.newBytes, run, prefix)
    else { return nil }
    changeRuns { store in run.withUnsafeBytes { store.edit($0, edit) } }
    changes += 1
    let update = ByteMap.Update(modified: changes, deadline: nil, kind: nil, now: now)
    let newCount = count + edit.countAdded
    let changed = map.resize(key, to: CollectionValue.headBytes, update) {
      $0.storeBytes(of: UInt64(newCount).littleEndian, toByteOffset: 1, as: UInt64.self)
    }
    note(changed, of: key)
    return (result, newCount)
  }

  /// Removes the last element of a large list; `nil`: see ``editEnd(of:_:now:_:)``.
  package mutating func popLast(of key: UnsafeRawBufferPointer, now: UInt64) -> [UInt8]? {
    var starts = ElementStarts()
    swap(&starts, &runs.starts)
    let popped = editEnd(of: key, .right, now: now) { run in
      let element = starts.popLast(of: run)
      return (RunEdit(run.value, replacing: element), Array(run.value[element.name]))
    }
    starts.modified = popped == nil ? 0 : runs.changes
    runs.starts = starts
    return popped?.result
  }
}

extension Keyspace {
  /// Whether a run that becomes so short is joined with the next one.
  private func canJoin(_ bytes: Int, _ run: [UInt8], _ prefix: [UInt8]) -> Bool {
    var isJoined = false
    runs.map.forEach(after: run) { next in
      isJoined = next.key.starts(with: prefix) && bytes + next.value.count <= Run.joinedMax
      return false
    }
    return isJoined
  }
}

extension ByteMap {
  /// Reads the first or the last entry whose key begins with `prefix`, which is no key itself and
  /// does not end with the highest byte; `nil`: there may be none.
  func withEnd<Result>(
    of prefix: [UInt8], _ end: CollectionValue.End, _ body: (Element) -> Result
  ) -> Result? {
    guard let root else { return nil }
    var bound = prefix
    if end == .right { bound[bound.count - 1] += 1 }
    return bound.withUnsafeBytes { bound in
      var node = root
      while !node.isLeaf {
        node = node.child(node.childIndex(bound))
      }
      // The neighbour may be in the next leaf, which is rare.
      let index = node.locate(bound).index - (end == .right ? 1 : 0)
      guard 0..<node.count ~= index, node.key(index).key.starts(with: prefix) else { return nil }
      return body(Element(node.key(index)))
    }
  }
}
