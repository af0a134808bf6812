import KVEtcdMessages
import KVKeyspace

/// A key of a namespace, where it is stored. Valid while the namespace is not changed.
package struct KeyRecord {
  package let key: UnsafeRawBufferPointer
  /// Four numbers and the value; empty if the key does not exist.
  package let content: UnsafeRawBufferPointer

  package init(key: UnsafeRawBufferPointer, content: UnsafeRawBufferPointer) {
    self.key = key
    self.content = content
  }

  var exists: Bool { !content.isEmpty }
  var created: Int64 { content.number(at: 0) }
  var modified: Int64 { content.number(at: 8) }
  var version: Int64 { content.number(at: 16) }
  package var lease: Int64 { content.number(at: 24) }
  var value: UnsafeRawBufferPointer { content.after(32) }
  /// About how many bytes its deletion adds to the history.
  var historyBytes: Int { 2 * (key.count + Namespace.rowBytes) + content.count }
  /// About its size in an answer.
  func bytes(withValue: Bool = true) -> Int { key.count + (withValue ? content.count : 32) + 16 }

  package static var missing: UnsafeRawBufferPointer {
    UnsafeRawBufferPointer(start: nil, count: 0)
  }

  func message(withValue: Bool = true) -> KeyValue {
    var message: KeyValue = KeyValue()
    (message.key, message.value) = (Array(key), withValue ? Array(value) : [])
    (message.created, message.modified) = (created, modified)
    (message.version, message.lease) = (version, lease)
    return message
  }

  static func content(of message: KeyValue) -> [UInt8] {
    let numbers: (Int64, Int64, Int64, Int64) = (
      message.created.bigEndian, message.modified.bigEndian, message.version.bigEndian,
      message.lease.bigEndian
    )
    var content: [UInt8] = []
    content.reserveCapacity(32 + message.value.count)
    withUnsafeBytes(of: numbers) { content += $0 }
    return content + message.value
  }
}

/// The keys of a namespace, now and at earlier revisions.
extension Namespace {
  func bounds(of span: KeySpan) -> (start: [UInt8], end: [UInt8]) {
    (row(.keys, span.start), span.end.map { row(.keys, $0) } ?? end(of: .keys))
  }

  /// Visits the keys of a range in their order, until `body` returns `false`.
  /// - Parameter earlier: a revision before the present one.
  func forEachKey(in span: KeySpan, at earlier: Int64? = nil, _ body: (KeyRecord) -> Bool) {
    if let earlier { return forEachEarlierKey(in: span, at: earlier, body) }
    let (start, end): ([UInt8], [UInt8]) = bounds(of: span)
    forEachRow(from: start, below: end) { $1.isEmpty || body(KeyRecord(key: $0, content: $1)) }
  }

  func keyCount(in span: KeySpan) -> Int {
    let (start, end): ([UInt8], [UInt8]) = bounds(of: span)
    return span.isSingle
      ? (content(of: start) == nil ? 0 : 1) : max(0, position(of: end) - position(of: start))
  }

  /// The number of changes from a revision on, in logarithmic time.
  func changeCount(from start: Int64) -> Int {
    position(of: end(of: .changes)) - position(of: row(.changes, max(0, start).orderedBytes))
  }

  /// A row of the table `past`. The key's length comes first, so that its rows stand together.
  func pastRow(of key: some Collection<UInt8>, at revision: Int64) -> [UInt8] {
    var place: [UInt8] = row(
      .past, [UInt8(truncatingIfNeeded: key.count >> 8), UInt8(truncatingIfNeeded: key.count)])
    place += key
    withUnsafeBytes(of: revision.bigEndian) { place += $0 }
    return place
  }

  func changeRow(at revision: Int64, number: Int64) -> [UInt8] {
    row(.changes, revision.orderedBytes + number.orderedBytes.suffix(4))
  }

  /// What a key was at a revision; `nil`: it has not changed since.
  func record(of key: some Collection<UInt8>, beforeChangeAfter revision: Int64) -> KeyRecord? {
    guard key.count <= EtcdLimits.keyBytesMax else { return nil }
    var found: KeyRecord?
    forEachRow(from: pastRow(of: key, at: revision &+ 1), below: pastRow(of: key, at: .max)) {
      found = KeyRecord(key: UnsafeRawBufferPointer(rebasing: $0.after(2).dropLast(8)), content: $1)
      return false
    }
    return found
  }

  /// The present state of a key; `nil`: it does not exist.
  package func message(of key: [UInt8]) -> KeyValue? {
    key.withUnsafeBytes { name in
      content(of: row(.keys, key)).map { KeyRecord(key: name, content: $0).message() }
    }
  }

  /// Sets a key, or with `nil` deletes it, as a change of the next revision.
  /// - Parameter number: how many changes that revision has before this one; `nil`: this one is not
  ///   recorded in the history.
  mutating func change(_ key: [UInt8], to new: KeyValue?, number: Int?) {
    let place: [UInt8] = row(.keys, key)
    let old: [UInt8] = content(of: place).map { Array($0) } ?? []
    let revision: Int64 = head.revision &+ 1
    if let number {
      set(pastRow(of: key, at: revision), to: old)
      set(changeRow(at: revision, number: Int64(number)), to: key)
    } else {
      lacksHistory = true
    }
    set(place, to: new.map(KeyRecord.content))
    let leases: (old: Int64, new: Int64) = (
      old.withUnsafeBytes { $0.number(at: 24) }, new?.lease ?? 0
    )
    guard leases.old != leases.new else { return }
    if leases.old != 0 { remove(row(.attached, leases.old.orderedBytes + key)) }
    if leases.new != 0 { set(row(.attached, leases.new.orderedBytes + key), to: []) }
  }
}
