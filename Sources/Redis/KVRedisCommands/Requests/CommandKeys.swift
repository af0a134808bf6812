import KVRESP
import KVShardMap

/// The keys of a request, in the order of its arguments. This is a view of the arguments.
package struct CommandKeys: RandomAccessCollection, Sendable {
  /// The whole request, beginning with the command's name.
  package let arguments: RESPRequest
  /// The positions of the keys among the arguments.
  package let places: KeyPlaces
  package let slots: KeySlots

  init(_ arguments: RESPRequest, _ places: KeyPlaces, _ slots: KeySlots) {
    self.arguments = arguments
    self.places = places
    self.slots = slots
  }

  package var startIndex: Int { 0 }
  package var endIndex: Int { places.count }
  package subscript(place: Int) -> [UInt8] { arguments[places[place]] }

  /// Where a key is in the bytes of ``arguments``.
  package func range(_ place: Int) -> Range<Int> { arguments.range(places[place]) }

  /// A key with the arguments up to the next key: for MSET the key and its value.
  package func arguments(ofKey place: Int) -> Slice<RESPRequest> {
    arguments[places[place]..<places.next(after: place, end: arguments.count)]
  }

  /// The size of ``arguments(ofKey:)``.
  package func bytes(ofKey place: Int) -> Int {
    (places[place]..<places.next(after: place, end: arguments.count)).reduce(0) {
      $0 + arguments.range($1).count
    }
  }

  /// Whether the last key lacks an argument that the others have, as in MSET without a value.
  package var isUneven: Bool {
    guard count > 1, let first = places.first, let last = places.last else { return false }
    let step = (last - first) / (count - 1)
    // What follows neighbouring keys is no part of them, such as the time in BLPOP.
    return step > 1 && arguments.count - last != step
  }
}

/// The slots of a request's keys.
package enum KeySlots: Hashable, Sendable {
  /// The request has no keys.
  case none
  case one(Int)
  /// The keys are in several slots; this is the slot of the first key.
  case several(first: Int)

  package init(of keys: [[UInt8]]) {
    self = .none
    for key in keys { key.withUnsafeBytes { add($0) } }
  }

  /// - Parameters:
  ///   - start: the position of the command's name in `all`.
  ///   - keys: the positions of the keys, counted from there.
  @inline(__always)
  init(
    _ bytes: UnsafeRawBufferPointer, _ all: UnsafeBufferPointer<RESPRequest.Place>, from start: Int,
    _ keys: KeyPlaces
  ) {
    self = .none
    for index in 0..<keys.count {
      add(UnsafeRawBufferPointer(rebasing: bytes[all[start + keys[index]].range]))
    }
  }

  @inline(__always)
  private mutating func add(_ key: UnsafeRawBufferPointer) {
    switch self {
    case .none: self = .one(ShardLayout.slot(of: key))
    case .one(let slot): if ShardLayout.slot(of: key) != slot { self = .several(first: slot) }
    case .several: break
    }
  }
}

extension CommandDescription {
  /// The keys of a request whose number of arguments is valid.
  package func keys(in arguments: RESPRequest) -> CommandKeys {
    let places = keyPlaces(in: arguments)
    let slots = arguments.withMemory {
      KeySlots($0, $1, from: arguments.positions.lowerBound, places)
    }
    return CommandKeys(arguments, places, slots)
  }
}

extension ShardLayout {
  /// The shard of these keys; `nil`: they are in several shards. Without keys it is any shard.
  @inline(__always)
  package func shard(of keys: CommandKeys) -> ShardID? {
    if mapping == .slots, case .one(let slot) = keys.slots { return shard(ofSlot: slot) }
    let first = keys.isEmpty ? ShardID(0) : shard(ofKey: 0, in: keys)
    return keys.indices.dropFirst().allSatisfy { shard(ofKey: $0, in: keys) == first } ? first : nil
  }

  /// The shard of one of these keys.
  package func shard(ofKey place: Int, in keys: CommandKeys) -> ShardID {
    shard(of: keys.arguments.bytes, in: keys.range(place))
  }

  /// The shard of these keys; `nil`: they are in several shards. Without keys it is any shard.
  package func shard(ofAll keys: some Collection<[UInt8]>) -> ShardID? {
    guard let first = keys.first else { return ShardID(0) }
    let shard = shard(of: first)
    return keys.dropFirst().allSatisfy { self.shard(of: $0) == shard } ? shard : nil
  }
}
