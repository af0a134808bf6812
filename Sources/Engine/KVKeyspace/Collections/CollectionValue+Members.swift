import KVRESP

/// Fields of a hash and members of a set.
extension CollectionValue {
  private var names: ElementOrder { kind == .set ? .members : .fields }

  /// How many elements, and how long ones, Redis stores in its compact encoding.
  private static let (fieldsMax, fieldBytesMax, numbersMax) = (128, 64, 512)

  /// The encoding that Redis would have.
  package var encoding: String {
    switch kind {
    case .list: fitsListpack(count: .max, each: .max, bytes: 8 << 10) ? "listpack" : "quicklist"
    case .set where !isConverted: "intset"
    case .set:
      fitsListpack(count: Self.fieldsMax, each: Self.fieldBytesMax, bytes: .max)
        ? "listpack" : "hashtable"
    case .hash: isConverted ? "hashtable" : hasDeadlines ? "listpackex" : "listpack"
    case .sortedSet: isConverted ? "skiplist" : "listpack"
    case .string, .stream, .namespace: "\(kind)"
    }
  }

  /// Redis has this encoding for sets and lists from version 7.2 on.
  private func fitsListpack(count countMax: Int, each: Int, bytes: Int) -> Bool {
    guard rules.hasNewerRedis, count <= countMax else { return false }
    var room: Int = bytes
    forEach(0..<count, home) { element, _ in
      room = element.count > each ? -1 : room - element.count - 2
      return room >= 0
    }
    return room >= 0
  }

  package func contains(_ name: UnsafeRawBufferPointer) -> Bool {
    find(name, names).element != nil && !hasExpired(name)
  }

  /// The value of a field; `nil`: the hash does not have it.
  package func value(of field: UnsafeRawBufferPointer) -> RunBytes? {
    if hasExpired(field) { return nil }
    let (spot, element) = find(field, .fields)
    return element.map { spot.run.value($0) }
  }

  /// Sets a field, which loses its deadline unless `keepsDeadline`. Returns whether it is new.
  @discardableResult
  package mutating func set(
    _ field: UnsafeRawBufferPointer, to value: UnsafeRawBufferPointer, keepsDeadline: Bool = false
  ) -> Bool {
    let wasExpired: Bool = hasExpired(field)
    if hasDeadlines, wasExpired || !keepsDeadline { setDeadline(of: field, to: 0) }
    let isNew = put(field: field, value: value)
    if max(field.count, value.count) > Self.fieldBytesMax || count > Self.fieldsMax {
      isConverted = true
    }
    return isNew || wasExpired
  }

  /// Adds an element to the order of fields, or replaces its value. Returns whether it is new.
  mutating func put(field: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer) -> Bool {
    if let isNew = setInPlace(field, to: value, .fields) { return isNew }
    let (spot, element) = find(field, .fields)
    replace(
      consume spot, .fields, removing: element == nil ? 0 : 1,
      with: Run.element(field, value: value), count: 1)
    return element == nil
  }

  /// Removes an element from an order by hashes. Returns whether it was there.
  mutating func remove(named name: UnsafeRawBufferPointer, _ order: ElementOrder) -> Bool {
    if removeInPlace(name, order) { return true }
    let (spot, element) = find(name, order)
    guard element != nil else { return false }
    replace(consume spot, order, removing: 1)
    return true
  }

  /// The same as ``set(_:to:)`` in the run of a small hash.
  package static func planToSet(
    _ field: UnsafeRawBufferPointer, to value: UnsafeRawBufferPointer,
    in run: UnsafeRawBufferPointer
  ) -> (RunEdit?, isNew: Bool) {
    let old = Run.element(named: field, in: run, hasValues: true)
    let count = Run.count(run) + (old == nil ? 1 : 0)
    let converts = max(field.count, value.count) > fieldBytesMax || count > fieldsMax
    let edit = RunEdit(
      run, replacing: old, at: run.count, by: field, value: value, converts: converts)
    return (edit, old == nil)
  }

  /// The same as ``insert(_:)`` in the run of a small set.
  package static func planToInsert(
    _ member: UnsafeRawBufferPointer, in run: UnsafeRawBufferPointer
  ) -> (RunEdit?, isNew: Bool) {
    if Run.element(named: member, in: run, hasValues: false) != nil { return (nil, false) }
    let converts = Run.count(run) + 1 > numbersMax || strictInteger(member) == nil
    return (RunEdit(run, at: run.count, by: member, converts: converts), true)
  }

  /// Adds a member to a set. Returns whether it is new.
  @discardableResult
  package mutating func insert(_ member: UnsafeRawBufferPointer) -> Bool {
    if let isNew = setInPlace(member, to: nil, .members) {
      guard isNew else { return false }
    } else {
      let (spot, element) = find(member, .members)
      guard element == nil else { return false }
      replace(consume spot, .members, removing: 0, with: Run.element(member), count: 1)
    }
    if count > Self.numbersMax || strictInteger(member) == nil { isConverted = true }
    return true
  }

  /// Returns whether there was such an element.
  package mutating func remove(_ name: UnsafeRawBufferPointer) -> Bool {
    guard !hasExpired(name), remove(named: name, names) else { return false }
    if hasDeadlines { setDeadline(of: name, to: 0) }
    return true
  }

  /// Visits all fields or members until `body` returns `false`.
  package func forEach(_ body: (_ name: RunBytes, _ value: RunBytes) -> Bool) {
    forEach(0..<count, names, body)
  }

  /// All fields or members.
  package func all(_ part: ElementRange.Part) -> ElementRange {
    ElementRange(self, names, 0..<count, part)
  }

  /// The element with this number in the order in which they are stored.
  package func element(_ number: Int) -> (name: RunBytes, value: RunBytes)? {
    var found: (name: RunBytes, value: RunBytes)?
    forEach(number..<number + 1, names) { name, value in
      found = (name, value)
      return false
    }
    return found
  }

  package mutating func remove(at number: Int) { remove(number..<number + 1, names) }
}
