/// Where the elements of one run of a list begin. Lengths stand only before their elements, so each
/// RPOP would otherwise read the whole last run. This is a cache: replicas need not agree on it.
struct ElementStarts: Sendable {
  /// The number of the run's last change, which no other run of the shard has; 0: nothing is known.
  var modified: UInt64 = 0
  private var starts: [UInt32] = []

  /// The last element of a run that has some. It is forgotten, as the caller removes it.
  mutating func popLast(of run: ByteMap.Element) -> Run.Element {
    let bytes = run.value
    if modified == 0 || modified != run.marks.modified || starts.isEmpty {
      starts.removeAll(keepingCapacity: true)
      var place = Run.headBytes
      repeat {
        starts.append(UInt32(truncatingIfNeeded: place))
        place = Run.listElement(at: place, of: bytes).end
      } while place < bytes.count
    }
    return Run.listElement(at: Int(starts.removeLast()), of: bytes)
  }
}
