import KVBasics

/// Parts of a large collection, for backups.
extension CollectionValue {
  /// The elements from a number on, as the value of a small collection: about `bytesMax` bytes, but
  /// at least one element.
  /// - Returns: also the number of the first element after them; `nil`: there is none.
  package func part(from first: Int, bytesMax: Int) -> (value: [UInt8], next: Int?) {
    if kind == .stream { return streamPart(from: first, bytesMax: bytesMax) }
    if hasDeadlines, first >= count { return deadlinePart(from: first - count, bytesMax: bytesMax) }
    var part = Run(hasValues: home.hasValues)
    part.flags = isConverted ? Flag.isConverted : 0
    var number = first
    forEach(first..<count, home) { name, value in
      guard number == first || part.bytes.count + name.count + value.count <= bytesMax,
        part.count < Run.countMax
      else { return false }
      let element = home.hasValues ? Run.element(name, value: value) : Run.element(name)
      part.replace(at: part.bytes.count, removing: 0, with: element, count: 1)
      number += 1
      return true
    }
    return (part.bytes.asArray, (number < count || hasDeadlines) && number > first ? number : nil)
  }

  /// The deadlines of a hash follow all its fields, in parts that have the number of their order
  /// in their flags.
  private func deadlinePart(from first: Int, bytesMax: Int) -> (value: [UInt8], next: Int?) {
    let part: Run = part(of: .deadlines, from: first, bytesMax: bytesMax)
    let end: Int = first + part.count
    return (part.bytes.asArray, part.count > 0 && end < size(.deadlines) ? count + end : nil)
  }

  /// Whether this part of a hash has deadlines instead of fields.
  package static func hasDeadlines(part: some Collection<UInt8>) -> Bool {
    part.first == ElementOrder.deadlines.number
  }

  /// Parts of a stream have elements of one order, whose number is in their flags. The first part
  /// is the value of an empty stream.
  private func streamPart(from first: Int, bytesMax: Int) -> (value: [UInt8], next: Int?) {
    guard first > 0 else {
      var empty = self
      (empty.count, empty.hasConsumerIndex) = (0, false)
      return (empty.takeHead(), streamPlace(0, 0))
    }
    let (index, start) = ((first - 1) >> Self.placeBits, (first - 1) & (1 << Self.placeBits - 1))
    let order = ElementOrder.ofStream[min(index, ElementOrder.ofStream.count - 1)]
    let part: Run = part(of: order, from: start, bytesMax: bytesMax)
    return (part.bytes.asArray, part.count == 0 ? nil : streamPlace(index, start + part.count))
  }

  private func part(of order: ElementOrder, from start: Int, bytesMax: Int) -> Run {
    var part = Run(hasValues: true)
    part.flags = order.number
    forEach(start..<size(order), order) { name, value in
      guard part.count == 0 || part.bytes.count + name.count + value.count <= bytesMax,
        part.count < Run.countMax
      else { return false }
      let element = Run.element(name, value: value)
      part.replace(at: part.bytes.count, removing: 0, with: element, count: 1)
      return true
    }
    return part
  }

  /// The number of the next part, which begins with this element of an order, or with the next
  /// order.
  private func streamPlace(_ index: Int, _ element: Int) -> Int? {
    var element = element
    for (place, order) in ElementOrder.ofStream.enumerated().dropFirst(index) {
      if element < size(order) { return place << Self.placeBits + element + 1 }
      element = 0
    }
    return nil
  }

  private static let placeBits = 40

  /// Whether these bytes can be the first part, which becomes the value of a key as it is.
  package static func isFirstPart(_ value: UnsafeRawBufferPointer, _ kind: ValueKind) -> Bool {
    switch kind {
    case .string: return true
    case .namespace: return NamespaceLayout.isFirstPart(value)
    case .stream:
      return number(ofLarge: value) != nil && count(value) == 0
        && value.count == headBytes + StreamState.byteCount
    case .list: return isSmall(value) && Run.isWhole(value, hasValues: false) { _ in true }
    case .hash, .set:
      var names: Set<UInt64> = []
      return isSmall(value)
        && Run.isWhole(value, hasValues: kind == .hash) {
          names.insert(ElementOrder.hash($0)).inserted
        }
    case .sortedSet:
      var members: Set<UInt64> = []
      var last: UnsafeRawBufferPointer?
      return isSmall(value)
        && Run.isWhole(value, hasValues: false) { name in
          defer { last = name }
          return name.count >= Score.byteCount && !Score.value(name).isNaN
            && last.map { compareKeys($0, name, from: 0) < 0 } ?? true
            && members.insert(
              ElementOrder.hash(UnsafeRawBufferPointer(rebasing: name.dropFirst(Score.byteCount)))
            ).inserted
        }
    }
  }

  private static func isSmall(_ value: UnsafeRawBufferPointer) -> Bool {
    number(ofLarge: value) == nil && Run.count(value) > 0
  }

  /// The number of elements in a part that the collection counts.
  package static func counted(_ part: UnsafeRawBufferPointer) -> Int {
    let others = ElementOrder.groups.number...ElementOrder.deadlines.number
    return others ~= part.first ?? 0 ? 0 : Run.count(part)
  }

  /// Adds the elements of a part.
  package mutating func add(part: UnsafeRawBufferPointer) {
    if kind == .stream {
      let run = Run(Array(part), hasValues: true)
      guard let order = ElementOrder.ofStream.first(where: { $0.number == run.flags }) else {
        return
      }
      for element in run.elements {
        if order == .pending {
          restoreDelivery(run.name(element), run.value(element))
        } else {
          set(Array(run.name(element)), to: Array(run.value(element)), order)
        }
      }
      return
    }
    let run = Run(Array(part), hasValues: home.hasValues)
    if kind == .hash, rules.hasNewerRedis, Self.hasDeadlines(part: part) {
      for element in run.elements where run.name(element).withUnsafeBytes({ contains($0) }) {
        setDeadline(of: run.name(element), to: StreamState.number(run.value(element)))
      }
      return
    }
    run.bytes.withUnsafeBytes { bytes in
      for element in run.elements {
        let name = UnsafeRawBufferPointer(rebasing: bytes[element.name])
        switch kind {
        case .hash: set(name, to: UnsafeRawBufferPointer(rebasing: bytes[element.value]))
        case .set: insert(name)
        case .list: push(name, at: .right)
        case .sortedSet:
          set(
            UnsafeRawBufferPointer(rebasing: name.dropFirst(Score.byteCount)),
            to: Score.value(name))
        case .string, .stream, .namespace: break
        }
      }
    }
    if run.flags & Flag.isConverted != 0 { isConverted = true }
  }
}
