/// A change of one element of a run, which is made where the run is. Names and values are valid
/// only while their command is carried out.
package struct RunEdit {
  /// The size of the run before.
  private let oldBytes: Int
  /// Where the element begins, and the size of the one that it replaces.
  private let (place, removed): (Int, Int)
  private let name: UnsafeRawBufferPointer?
  private let value: UnsafeRawBufferPointer?
  /// How many more elements the run has afterwards.
  let countAdded: Int
  /// Whether Redis would change the encoding.
  private let converts: Bool

  /// - Parameters:
  ///   - old: an element that is removed.
  ///   - place: where the new element begins, if there is no old one.
  ///   - name: `nil`: there is no new element.
  package init(
    _ run: UnsafeRawBufferPointer, replacing old: Run.Element? = nil, at place: Int = 0,
    by name: UnsafeRawBufferPointer? = nil, value: UnsafeRawBufferPointer? = nil,
    converts: Bool = false
  ) {
    oldBytes = run.count
    (self.place, removed) = old.map { ($0.start, $0.end - $0.start) } ?? (place, 0)
    self.name = name
    self.value = value
    countAdded = (name == nil ? 0 : 1) - (old == nil ? 0 : 1)
    self.converts = converts
  }

  private var added: Int { (name.map(Self.size) ?? 0) + (value.map(Self.size) ?? 0) }

  private static func size(_ part: UnsafeRawBufferPointer) -> Int {
    part.count + (part.count < 0x80 ? 1 : part.count < 0x4000 ? 2 : 3)
  }

  /// The size of the run afterwards.
  var newBytes: Int { oldBytes - removed + added }

  /// Whether the run can be changed in place: it stays a run of usual size, without much unused
  /// memory behind it.
  /// - Parameter least: the lowest size.
  func fits(least: Int) -> Bool {
    least...Run.bytesMax ~= newBytes && 2 * newBytes > oldBytes
  }

  /// - Parameter run: has the bytes from before, and room for ``newBytes``.
  func apply(to run: UnsafeMutableRawBufferPointer) {
    guard let base = run.baseAddress else { return }
    let behind = place + removed
    if added != removed {
      (base + place + added).copyMemory(from: base + behind, byteCount: oldBytes - behind)
    }
    var next = base + place
    for part in [name, value] {
      guard let part else { continue }
      next = Self.write(part, to: next)
    }
    let count = Run.count(UnsafeRawBufferPointer(run)) + countAdded
    run[1] = UInt8(truncatingIfNeeded: count)
    run[2] = UInt8(truncatingIfNeeded: count >> 8)
    if converts { run[0] |= CollectionValue.Flag.isConverted }
  }

  private static func write(
    _ part: UnsafeRawBufferPointer, to start: UnsafeMutableRawPointer
  ) -> UnsafeMutableRawPointer {
    var (next, length) = (start, part.count)
    while length >= 0x80 {
      next.storeBytes(of: UInt8(truncatingIfNeeded: length) | 0x80, as: UInt8.self)
      length >>= 7
      next += 1
    }
    next.storeBytes(of: UInt8(length), as: UInt8.self)
    next += 1
    if let bytes = part.baseAddress { next.copyMemory(from: bytes, byteCount: part.count) }
    return next + part.count
  }
}
