/// A first-in, first-out queue in one array.
package struct Queue<Element: Sendable>: Sendable {
  private var elements: [Element?] = []
  /// The elements before this index were removed, and are `nil` so that their memory is freed.
  private var head = 0

  package init() {}

  package var isEmpty: Bool { head == elements.count }
  package var count: Int { elements.count - head }
  package var first: Element? { isEmpty ? nil : elements[head] }

  package func contains(where isMeant: (Element) -> Bool) -> Bool {
    elements[head...].contains { $0.map(isMeant) ?? false }
  }

  package mutating func append(_ element: Element) { elements.append(element) }

  package mutating func append(contentsOf others: [Element]) {
    for element in others { elements.append(element) }
  }

  package mutating func popFirst() -> Element? {
    guard !isEmpty else { return nil }
    let element = elements[head].take()
    head += 1
    // The elements are moved only after as many steps as there are elements.
    if head > 64, head > elements.count / 2 {
      elements.removeSubrange(..<head)
      head = 0
    }
    return element
  }

  package mutating func removeAll() -> [Element] {
    let all = elements[head...].compactMap { $0 }
    elements = []
    head = 0
    return all
  }
}
