import KVShardMap

/// How long the latest moves took, by the configuration that each has created.
struct FinishedMoves: Sendable {
  /// How many of the latest moves are kept.
  static let kept = 1_000

  /// In ascending order of their numbers.
  private(set) var all: [FinishedMove] = []

  subscript(number: ConfigNumber) -> FinishedMove? {
    let place = position(number)
    return place < all.count && all[place].number == number ? all[place] : nil
  }

  /// Whether ``add(_:)`` would keep this move. Only the first report of a move counts.
  func isNews(_ number: ConfigNumber) -> Bool {
    guard self[number] == nil else { return false }
    return all.count < Self.kept || position(number) > 0
  }

  mutating func add(_ move: FinishedMove) {
    guard isNews(move.number) else { return }
    all.insert(move, at: position(move.number))
    if all.count > Self.kept { all.removeFirst() }
  }

  /// The position of this configuration's move, or the one at which it would be inserted.
  private func position(_ number: ConfigNumber) -> Int {
    var low = 0
    var high = all.count
    while low < high {
      let middle = low + (high - low) / 2
      if all[middle].number < number { low = middle + 1 } else { high = middle }
    }
    return low
  }
}
