/// The elements of a collection in an RDB file, a few at a time, so that its size does not matter.
/// A copy starts again where the original was.
package struct RDBSlices {
  /// About how many bytes of the file, and how many elements, make a slice.
  static let bytesMax: Int = 256 << 10
  fileprivate static let elementsMax: Int = 8_192

  var input: RDBInput
  var rest: RDBInput.Elements

  /// The next elements as a value of their own; `nil`: there are no more. Of a stream they have
  /// only entries.
  package mutating func next() throws(RDBError) -> RDBValue? {
    rest.left > 0 ? try input.slice(&rest, bytesMax: Self.bytesMax) : nil
  }
}

/// Values that are stored as a count and so many items. An item is an element, or a node with some.
extension RDBInput {
  /// How far such a value was read.
  struct Elements {
    let type: UInt8
    /// The number of items that follow.
    var left: Int
    /// The deadline from which those of fields are counted.
    let base: UInt64
    /// The number of entries of a stream so far.
    var entries: Int = 0
  }

  /// `nil`: values of this type are stored in one piece, and nothing was read.
  mutating func beginElements(of type: UInt8) throws(RDBError) -> Elements? {
    switch type {
    case 1...5, 14, 15, 18, 19, 21, 24: break
    case 22 where isOfValkey: break
    case 26...27 where readsNewerTypes && !isOfValkey: break
    default: return nil
    }
    let base: UInt64 = type == 24 ? try little(8) : 0
    return Elements(type: type, left: try count(), base: base)
  }

  /// Reads items until they have about `bytesMax` bytes in the file; with `Int.max` all of them.
  mutating func slice(_ rest: inout Elements, bytesMax: Int) throws(RDBError) -> RDBValue {
    let (type, base): (UInt8, UInt64) = (rest.type, rest.base)
    func items<Item>(_ read: (inout RDBInput, inout [Item]) throws(RDBError) -> Void)
      throws(RDBError) -> [Item]
    {
      var found: [Item] = []
      let start: UInt64 = offset
      while rest.left > 0,
        bytesMax == .max || offset - start < bytesMax && found.count < RDBSlices.elementsMax
      {
        try read(&self, &found)
        rest.left -= 1
      }
      return found
    }
    switch type {
    case 1:
      return .list(try items { input, found throws(RDBError) in found.append(try input.string()) })
    case 2:
      return .set(try items { input, found throws(RDBError) in found.append(try input.string()) })
    case 3, 5:
      return .sortedSet(
        try items { input, found throws(RDBError) in
          found.append(try input.member(hasText: type == 3))
        })
    case 4, 22, 24:
      return .hash(
        try items { input, found throws(RDBError) in found.append(try input.field(type, base: base))
        })
    case 14, 18:
      return .list(try items { input, found throws(RDBError) in found += try input.listNode(type) })
    default:
      var stream: RDBStream = RDBStream()
      stream.entries = try items { input, found throws(RDBError) in found += try input.streamNode()
      }
      rest.entries += stream.entries.count
      return .stream(stream)
    }
  }

  /// The last slice, with what follows the items.
  mutating func completed(_ slice: RDBValue, _ rest: Elements) throws(RDBError) -> RDBValue {
    guard case .stream(let last) = slice else { return slice }
    var stream: RDBStream = try streamEnd(rest.type, entries: rest.entries)
    stream.entries = last.entries
    return .stream(stream)
  }

  private mutating func listNode(_ type: UInt8) throws(RDBError) -> [[UInt8]] {
    if type == 14 { return try packed(PackedElements.ziplist) }
    return try length() == 1 ? [try string()] : try packed(PackedElements.listpack)
  }

  /// Redis writes a deadline before its field, as 1 more than its distance from `base`. Valkey
  /// writes it after the field, and -1 for none.
  private mutating func field(_ type: UInt8, base: UInt64) throws(RDBError) -> RDBValue.Field {
    var deadline: UInt64 = 0
    if type == 24, case let distance = try length(), distance != 0 {
      deadline = max(1, base &+ (distance - 1))
    }
    let (name, value): ([UInt8], [UInt8]) = (try string(), try string())
    if type == 22, case let time = try little(8), time <= Int64.max { deadline = max(1, time) }
    return try field(name, value, deadline: deadline)
  }
}
