/// The changes of a shard while another group copies it, so that the copy can follow.
///
/// Each change of a shard has its own number, and this type stores for each changed key the number
/// of its last change. A copy that has all changes up to a number needs only the later ones.
package struct Lending: Sendable {
  /// Chosen by the group that copies. A copy can only continue with the lending that has its
  /// ticket.
  package let ticket: UInt64
  /// The change number of the shard at the beginning.
  package let since: UInt64
  /// The replicated clock at the beginning.
  package let began: UInt64
  /// A place (``place(of:number:)``) for each changed key. It is derived from the shard's keys and
  /// from `gone`, and is not in snapshots.
  private(set) var changed = ByteMap()
  /// Keys that were removed, marked with the number of their removal.
  package private(set) var gone = ByteMap()
  /// Runs of collections that were removed, marked in the same way.
  package private(set) var goneRuns = ByteMap()

  package init(ticket: UInt64, since: UInt64, began: UInt64) {
    self.ticket = ticket
    self.since = since
    self.began = began
  }

  /// Records a change.
  /// - Parameters:
  ///   - old: the number of the key's previous change; 0: the key did not exist.
  ///   - isRun: whether this is the key of a run of a collection.
  package mutating func note(
    _ key: [UInt8], _ number: UInt64, after old: UInt64, isRemoval: Bool, isRun: Bool = false
  ) {
    var last = old
    if old == 0, let removal = isRun ? goneRuns.remove(key) : gone.remove(key) {
      last = removal.modified
    }
    if last > since { _ = changed.remove(Self.place(of: key, number: last, isRun: isRun)) }
    guard number > since else { return }
    changed.put(Self.place(of: key, number: number, isRun: isRun), [])
    guard isRemoval else { return }
    let update = ByteMap.Update(modified: number)
    if isRun { goneRuns.put(key, [], update) } else { gone.put(key, [], update) }
  }

  /// Visits the keys that changed after this number, in the order of their changes, until `body`
  /// returns `false`.
  package func forEach(after number: UInt64, _ body: (UInt64, EntryKey) -> Bool) {
    changed.forEach(after: Self.end(of: number)) { element in
      body(
        UInt64(bigEndian: element.key.loadUnaligned(as: UInt64.self)),
        EntryKey(
          Array(element.key.dropFirst(Self.placeBytes)),
          isRun: element.key[Self.placeBytes - 1] == Self.runByte))
    }
  }

  /// The maps with the changes, because freeing them takes long.
  var maps: [ByteMap] { [changed, gone, goneRuns].filter { !$0.isEmpty } }

  private static let placeBytes = 9

  private static let keyByte: UInt8 = 1
  private static let runByte: UInt8 = 2

  /// The number with its highest byte first, a byte for the kind, then the key.
  private static func place(of key: [UInt8], number: UInt64, isRun: Bool) -> [UInt8] {
    var place: [UInt8] = []
    place.reserveCapacity(placeBytes + key.count)
    withUnsafeBytes(of: number.bigEndian) { place.append(contentsOf: $0) }
    place.append(isRun ? runByte : keyByte)
    place.append(contentsOf: key)
    return place
  }

  /// A bound above all places with this number, and below those with later ones.
  private static func end(of number: UInt64) -> [UInt8] {
    withUnsafeBytes(of: number.bigEndian) { Array($0) } + [runByte + 1]
  }
}
