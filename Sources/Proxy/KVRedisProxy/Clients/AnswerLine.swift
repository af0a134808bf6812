/// The unanswered requests of one client in their order, and its answers. An answer that arrives
/// early waits for those before it.
struct AnswerLine: Sendable {
  private struct Place: Sendable {
    /// Where the answer is among the waiting ones; -1: it has not arrived.
    var start = -1
    var count: UInt32 = 0
    /// The slot of the request's keys, or ``AnswerLine/severalSlots``.
    let slot: UInt16
  }

  /// Stands for the slot of a request that goes to several nodes, or may do so.
  static let severalSlots = UInt16.max

  private var places = Line<Place>()
  /// The number of the first unanswered request.
  private(set) var first: UInt32 = 0
  /// Answers that have arrived too early.
  private var parked: [UInt8] = []
  private var parkedCount = 0
  /// How many bytes of these still wait.
  private(set) var parkedBytes = 0
  /// Bytes that are ready for the client.
  var output: [UInt8] = []

  var count: Int { places.count }
  var isEmpty: Bool { places.isEmpty }
  /// The number that the next request will get.
  var next: UInt32 { first &+ UInt32(truncatingIfNeeded: places.count) }

  /// Adds a request, and returns its number.
  mutating func open(slot: UInt16 = severalSlots) -> UInt32 {
    places.append(Place(slot: slot))
    return next &- 1
  }

  /// Whether any request for this slot is unanswered; `nil`: for any slot.
  func awaits(slot: UInt16?) -> Bool {
    awaits(slot: slot ?? Self.severalSlots, before: places.count)
  }

  /// Whether an earlier request is unanswered, for the same slot or for any.
  func isBehindOthers(_ request: UInt32, ofAnySlot: Bool) -> Bool {
    let index = Int(request &- first)
    guard index < places.count else { return false }
    return awaits(slot: ofAnySlot ? Self.severalSlots : places[index].slot, before: index)
  }

  private func awaits(slot: UInt16, before end: Int) -> Bool {
    for index in 0..<end where places[index].start < 0 {
      let other = places[index].slot
      if other == slot || other == Self.severalSlots || slot == Self.severalSlots { return true }
    }
    return false
  }

  /// Takes the answer of a request. Each request gets only one.
  mutating func answer(_ request: UInt32, _ bytes: [UInt8], _ range: Range<Int>) {
    let index = Int(request &- first)
    guard index < places.count, places[index].start < 0 else { return }
    if index == 0 {
      bytes.withUnsafeBytes { output.append(contentsOf: $0[range]) }
      places.removeFirst()
      first &+= 1
      if parkedCount > 0 { takeParked() }
      return
    }
    places[index].start = parked.count
    places[index].count = UInt32(clamping: range.count)
    bytes.withUnsafeBytes { parked.append(contentsOf: $0[range]) }
    parkedCount += 1
    parkedBytes += range.count
  }

  private mutating func takeParked() {
    while !places.isEmpty, places[0].start >= 0 {
      let range = places[0].start..<places[0].start + Int(places[0].count)
      parked.withUnsafeBytes { output.append(contentsOf: $0[range]) }
      parkedBytes -= range.count
      parkedCount -= 1
      places.removeFirst()
      first &+= 1
    }
    if parkedCount == 0 {
      parked.removeAll(keepingCapacity: parked.count <= Self.bytesKept)
    } else if parked.count > Self.bytesKept, parkedBytes < parked.count / 2 {
      compact()
    }
  }

  /// Removes answers from the waiting ones that have been sent.
  private mutating func compact() {
    var kept: [UInt8] = []
    kept.reserveCapacity(parkedBytes)
    for index in 0..<places.count where places[index].start >= 0 {
      let range = places[index].start..<places[index].start + Int(places[index].count)
      places[index].start = kept.count
      kept += parked[range]
    }
    parked = kept
  }

  private static let bytesKept = 16 << 10
}
