import RedisCommands
import RESP

/// The elements of a collection that a command returns, one after the other.
struct ElementRange: Sendable {
  /// What is returned of each element.
  enum Part: Sendable {
    case name, value, both
    /// Of a name that begins with a score, the rest.
    case member
  }

  let collection: CollectionValue
  let order: ElementOrder
  /// The elements that are left.
  private(set) var numbers: Range<Int>
  var isReversed = false
  var part = Part.name

  init(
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
  mutating func takeElements(while body: (RunBytes, RunBytes) -> Bool) {
    var taken = 0
    collection.forEach(numbers, order, isReversed: isReversed) { name, value in
      taken += 1
      return body(name, value)
    }
    numbers = isReversed ? numbers.dropLast(taken) : numbers.dropFirst(taken)
  }

  /// The texts with these indices, which belong to the element that was taken last.
  func texts(ofLastTaken ranges: [Range<Int>]) -> [StoredText] {
    let spot = collection.spot(isReversed ? numbers.upperBound : numbers.lowerBound - 1, order)
    return ranges.map { collection.text($0, at: spot) }
  }

  /// Takes whole elements until `body`, which gets their texts, returns `false`.
  mutating func take(while body: (RunBytes) -> Bool) {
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

extension CommandCall {
  /// Answers with elements; `nil`: there is no collection.
  mutating func answer(
    with elements: ElementRange?, as form: LongText.Form = .array
  ) -> RESPReply {
    if wantsLongAnswer {
      if let elements { longAnswer = .found(.texts(elements, form)) }
      return .null
    }
    var reply = LongText(self)
    if var elements { elements.take { reply.add($0) } }
    return reply.finish(&self, as: form)
  }

  /// Answers with one element, which is only copied if the reply has room for it.
  mutating func answer(withElement element: RunBytes?) -> RESPReply {
    guard let element else { return .null }
    return element.count > replyBytesMax ? refuseReply() : .bulk(Array(element))
  }

  /// Content for a ``StreamedReply``.
  enum LongElements {
    case unwanted, wanted
    case found(StreamedReply.Content)
  }
}
