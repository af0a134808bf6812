/// The elements of a collection that a command returns, one after the other.
package struct ElementRange: Sendable {
  /// What is returned of each element.
  package enum Part: Sendable {
    case name, value, both
    /// Of a name that begins with a score, the rest.
    case member
  }

  package let collection: CollectionValue
  package let order: ElementOrder
  /// The elements that are left.
  package private(set) var numbers: Range<Int>
  package var isReversed = false
  var part = Part.name

  package init(
    _ collection: CollectionValue, _ order: ElementOrder, _ numbers: Range<Int>,
    isReversed: Bool = false, _ part: Part = .name
  ) {
    self.collection = collection
    self.order = order
    self.numbers = numbers
    self.isReversed = isReversed
    self.part = part
  }

  /// Takes elements until `body`, which gets their names and values, returns `false`.
  package mutating func takeElements(while body: (RunBytes, RunBytes) -> Bool) {
    var taken = 0
    collection.forEach(numbers, order, isReversed: isReversed) { name, value in
      taken += 1
      return body(name, value)
    }
    numbers = isReversed ? numbers.dropLast(taken) : numbers.dropFirst(taken)
  }

  /// Takes whole elements until `body`, which gets their texts, returns `false`.
  package mutating func take(while body: (RunBytes) -> Bool) {
    takeElements { [part] name, value in
      switch part {
      case .name: return body(name)
      case .value: return body(value)
      case .both:
        let goesOn = body(name)
        return body(value) && goesOn
      case .member: return body(name.dropFirst(Score.byteCount))
      }
    }
  }
}
