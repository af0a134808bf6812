import CKVSharedBlock
import KVBasics

/// What a key contains. The numbers are part of entries in memory, snapshots and backups, and never
/// change. There are at most eight.
package enum ValueKind: UInt8, Sendable, CaseIterable {
  case string = 0
  case hash = 1
  case list = 2
  case set = 3
  case sortedSet = 4
  case stream = 5
  /// Only in backups: see ``Namespace``.
  case namespace = 6

  /// The name that TYPE answers.
  package var name: String {
    switch self {
    case .sortedSet: "zset"
    default: "\(self)"
    }
  }
}

/// The marks of a key, which are stored besides its value.
package struct EntryMarks: Hashable, Sendable {
  /// 1 for a new key, and one more after each change.
  package var version: UInt64
  /// The change number of the key's last change, which is unique in its shard: its revision.
  package var modified: UInt64
  /// The last millisecond since 1970 in which the key exists; 0: no deadline.
  package var deadline: UInt64
  package var kind: ValueKind

  package init(
    version: UInt64, modified: UInt64 = 0, deadline: UInt64 = 0, kind: ValueKind = .string
  ) {
    self.version = version
    self.modified = modified
    self.deadline = deadline
    self.kind = kind
  }

  /// The deadline; `UInt64.max` if there is none.
  @inline(__always)
  var expiry: UInt64 { deadline == 0 ? .max : deadline }

  /// Whether the key exists at time `now`, in milliseconds since 1970.
  @inline(__always)
  package func isAlive(at now: UInt64) -> Bool { deadline == 0 || now <= deadline }
}

/// A key with its marks and its value in one allocation, or, without a value, the bound between two
/// nodes. This is a pointer: whoever creates an entry owns a reference to it, and must pass it on
/// or release it.
///
/// It is not a Swift object, whose header alone takes 16 bytes, and it has no space for marks that
/// most keys lack. This saves 16 bytes per key. After the ``Header`` come the version if it is
/// large, the deadline if there is one, the key, and the value or a ``KeptValue``.
///
/// A map changes only entries that no other map shares.
package struct KeyEntry {
  private let base: UnsafeMutableRawPointer

  @inline(__always)
  func prefetch() { shardkv_block_prefetch(base) }

  /// The first bytes of the block.
  private struct Header {
    /// Managed by the block itself; never set here.
    private let references: UInt32 = 1
    /// The length of the value; ``kept`` for a ``KeptValue``.
    var valueCount: UInt32
    var modified: UInt64
    /// 0: the version is large, and follows the header.
    var version: UInt16
    /// When the key was last used, by the ``UseClock``, or its ``UseFrequency``; 0: unknown. It is
    /// the only part that changes while other maps share the entry, and only the node's own thread
    /// decides by it.
    var lastUse: UInt16 = 0
    /// The length of the key. The highest bit is set if there is a deadline, and the next three are
    /// the kind.
    var keyCountAndFlags: UInt32

    static let kept = UInt32.max
    static let flag: UInt32 = 1 << 31
    static let kindShift: UInt32 = 28
    static let countMask: UInt32 = 1 << kindShift - 1

    init(_ marks: EntryMarks, keyCount: Int, valueCount: Int) {
      self.valueCount = UInt32(valueCount)
      modified = marks.modified
      version = UInt16(exactly: marks.version) ?? 0
      let count = UInt32(keyCount)
      invariant(count <= Self.countMask, "a key of \(keyCount) bytes")
      let kind = UInt32(marks.kind.rawValue) << Self.kindShift
      keyCountAndFlags = count | kind | (marks.deadline == 0 ? 0 : Self.flag)
    }

    @inline(__always)
    var isWide: Bool { version == 0 }
    @inline(__always)
    var hasDeadline: Bool { keyCountAndFlags & Self.flag != 0 }
    @inline(__always)
    var keyCount: Int { Int(keyCountAndFlags & Self.countMask) }
    /// There are no other bits than those of a kind.
    @inline(__always)
    var kind: ValueKind {
      ValueKind(rawValue: UInt8(truncatingIfNeeded: keyCountAndFlags >> Self.kindShift & 7))
        ?? .string
    }
    /// The position of the deadline.
    @inline(__always)
    var deadlineOffset: Int { MemoryLayout<Self>.size &+ (isWide ? 8 : 0) }
    /// The beginning of the key.
    @inline(__always)
    var keyOffset: Int { deadlineOffset &+ (hasDeadline ? 8 : 0) }
    /// The beginning of the value.
    @inline(__always)
    var valueOffset: Int { keyOffset &+ keyCount }
  }

  @inline(__always)
  private var header: UnsafeMutablePointer<Header> { base.assumingMemoryBound(to: Header.self) }

  /// Creates an entry with one reference and space for a longer value. The parts of the value are
  /// joined, and followed by so many zeros.
  static func make(
    key: UnsafeRawBufferPointer, marks: EntryMarks, value: UnsafeRawBufferPointer,
    suffix: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0), zeros: Int = 0,
    spare: Int = 0
  ) -> KeyEntry {
    let valueCount = value.count + suffix.count + zeros
    let header = Header(marks, keyCount: key.count, valueCount: valueCount)
    let offset = header.valueOffset
    guard let base = shardkv_block_make(offset + valueCount + spare) else {
      fatalError("no memory for an entry of \(offset + valueCount + spare) bytes")
    }
    let entry = KeyEntry(base: base)
    base.bindMemory(to: Header.self, capacity: 1).initialize(to: header)
    entry.storeMarks(marks)
    copyBytes(key, to: base + offset - key.count)
    copyBytes(value, to: base + offset)
    copyBytes(suffix, to: base + offset + value.count)
    clear(base + offset + value.count + suffix.count, zeros)
    return entry
  }

  @inline(__always)
  @discardableResult
  func retain() -> KeyEntry {
    if isKept { retainBuffer() }
    shardkv_block_retain(base)
    return self
  }

  /// Releases a reference, and frees the entry with its last one.
  @inline(__always)
  func release() {
    if isKept { releaseBuffer() }
    if shardkv_block_release(base) { shardkv_block_free(base) }
  }

  /// A copy in another place of the memory, with one reference.
  func copy() -> KeyEntry {
    guard let copy = shardkv_block_copy(base) else { fatalError("no memory for an entry") }
    if isKept { retainBuffer() }
    return KeyEntry(base: copy)
  }

  /// Whether there is more than one reference.
  var isShared: Bool { !shardkv_block_is_unique(base) }

  /// Whether the value may be changed in place, because nothing else refers to it.
  @inline(__always)
  var isUnique: Bool { !isKept && shardkv_block_is_unique(base) }

  /// Whether the value is in a buffer, which each reference to the entry retains.
  @inline(__always)
  package var isKept: Bool { header.pointee.valueCount == Header.kept }

  var keptValue: KeptValue? { isKept ? storedValue : nil }

  @inline(__always)
  private var storedValue: KeptValue {
    base.loadUnaligned(fromByteOffset: header.pointee.valueOffset, as: KeptValue.self)
  }

  /// Declares that the value is a ``KeptValue``. Only for an entry that no other map shares.
  func markAsKept() {
    header.pointee.valueCount = Header.kept
    retainBuffer()
  }

  @inline(never)
  private func retainBuffer() { _ = storedValue.buffer.retain() }

  @inline(never)
  private func releaseBuffer() { storedValue.buffer.release() }

  @inline(__always)
  package var marks: EntryMarks {
    let (version, modified) = (header.pointee.version, header.pointee.modified)
    let wide = base + MemoryLayout<Header>.size
    return EntryMarks(
      version: header.pointee.isWide ? wide.load(as: UInt64.self) : UInt64(version),
      modified: modified,
      deadline: header.pointee.hasDeadline
        ? (base + header.pointee.deadlineOffset).load(as: UInt64.self) : 0,
      kind: header.pointee.kind)
  }

  /// The deadline; `UInt64.max` if there is none.
  @inline(__always)
  var expiry: UInt64 {
    header.pointee.hasDeadline ? (base + header.pointee.deadlineOffset).load(as: UInt64.self) : .max
  }

  /// Whether the entry has space for these marks, and none that they do not need.
  @inline(__always)
  private func fits(_ marks: EntryMarks) -> Bool {
    header.pointee.hasDeadline == (marks.deadline != 0) && header.pointee.kind == marks.kind
      && header.pointee.isWide == (UInt16(exactly: marks.version) ?? 0 == 0)
  }

  private func storeMarks(_ marks: EntryMarks) {
    header.pointee.modified = marks.modified
    if header.pointee.isWide {
      (base + MemoryLayout<Header>.size).storeBytes(of: marks.version, as: UInt64.self)
    } else {
      header.pointee.version = UInt16(marks.version)
    }
    if header.pointee.hasDeadline {
      (base + header.pointee.deadlineOffset).storeBytes(of: marks.deadline, as: UInt64.self)
    }
  }

  /// See ``Header/lastUse``.
  package var lastUse: UInt16 {
    get { header.pointee.lastUse }
    nonmutating set { header.pointee.lastUse = newValue }
  }

  /// Valid while the entry exists and is not changed.
  @inline(__always)
  package var key: UnsafeRawBufferPointer {
    UnsafeRawBufferPointer(start: base + header.pointee.keyOffset, count: header.pointee.keyCount)
  }

  /// Valid while the entry exists and is not changed.
  @inline(__always)
  package var value: UnsafeRawBufferPointer {
    if isKept { return storedValue.bytes }
    return UnsafeRawBufferPointer(
      start: base + header.pointee.valueOffset, count: Int(header.pointee.valueCount))
  }

  /// Replaces the value; `false` if there is too little space, or so much that it would be wasted.
  func replaceValue(with value: UnsafeRawBufferPointer, marks: EntryMarks) -> Bool {
    let offset = header.pointee.valueOffset
    let needed = offset + value.count
    let room = shardkv_block_size(base)
    guard needed <= room, room - needed <= 64 + needed / 2, fits(marks) else { return false }
    storeMarks(marks)
    copyBytes(value, to: base + offset)
    header.pointee.valueCount = UInt32(value.count)
    return true
  }

  /// The length up to which the value can grow in place.
  package var valueCapacity: Int {
    isUnique ? shardkv_block_size(base) - header.pointee.valueOffset : 0
  }

  /// Appends bytes and then so many zeros to the value; `false` if there is too little space.
  @inline(__always)
  func extendValue(by suffix: UnsafeRawBufferPointer, zeros: Int, marks: EntryMarks) -> Bool {
    let end = header.pointee.valueOffset + Int(header.pointee.valueCount)
    let added = suffix.count + zeros
    guard added == 0 || end + added <= shardkv_block_size(base), fits(marks) else { return false }
    storeMarks(marks)
    if added == 0 { return true }
    copyBytes(suffix, to: base + end)
    clear(base + end + suffix.count, zeros)
    header.pointee.valueCount += UInt32(added)
    return true
  }

  /// Shortens the value.
  func truncate(to count: Int) { header.pointee.valueCount = UInt32(count) }

  /// The value, to be changed in place. Only for an entry that no other map shares.
  @inline(__always)
  var mutableValue: UnsafeMutableRawBufferPointer {
    UnsafeMutableRawBufferPointer(
      start: base + header.pointee.valueOffset, count: Int(header.pointee.valueCount))
  }
}

private func copyBytes(_ source: UnsafeRawBufferPointer, to target: UnsafeMutableRawPointer) {
  guard let base = source.baseAddress, source.count > 0 else { return }
  target.copyMemory(from: base, byteCount: source.count)
}

private func clear(_ target: UnsafeMutableRawPointer, _ count: Int) {
  if count > 0 { target.initializeMemory(as: UInt8.self, repeating: 0, count: count) }
}
