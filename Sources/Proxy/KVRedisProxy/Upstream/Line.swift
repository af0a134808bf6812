/// A queue whose elements can be accessed by position.
struct Line<Element: Sendable>: Sendable {
  private var elements: [Element] = []
  /// The elements before this position have been removed.
  private var head = 0

  var isEmpty: Bool { head == elements.count }
  var count: Int { elements.count - head }

  /// Positions count from the first remaining element.
  subscript(place: Int) -> Element {
    get { elements[head + place] }
    _modify { yield &elements[head + place] }
  }

  mutating func append(_ element: Element) { elements.append(element) }

  /// Removes the first element, which must exist.
  mutating func removeFirst() {
    head += 1
    if head == elements.count {
      elements.removeAll(keepingCapacity: head <= Self.placesKept)
      head = 0
    } else if head > Self.placesKept, head > elements.count / 2 {
      elements.removeSubrange(..<head)
      head = 0
    }
  }

  mutating func removeAll() -> [Element] {
    let all = Array(elements[head...])
    elements = []
    head = 0
    return all
  }

  private static var placesKept: Int { 64 }
}
