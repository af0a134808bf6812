import KVRESP

/// Commands that name several queues.
extension KeyedCommand {
  /// Whether it takes from those of its keys that have elements.
  package var choosesQueue: Bool {
    isBlocking ? isWrite && !growsData : description.name.hasSuffix("mpop")
  }

  /// Whether it takes only from the first of them.
  package var popsFirstQueue: Bool { choosesQueue && description.group != .stream }

  /// The positions of a pop's keys among its arguments.
  private var queuePlaces: Range<Int> {
    facts.keyPlaces[0]..<facts.keyPlaces[0] + facts.keyPlaces.count
  }

  /// Whether the other pop has the same options, and as many keys.
  package func differsOnlyInKeys(from other: KeyedCommand) -> Bool {
    let (queues, theirs) = (queuePlaces, other.arguments)
    return arguments.count == theirs.count
      && arguments.indices.allSatisfy {
        queues.contains($0)
          || arguments.bytes[arguments.range($0)] == theirs.bytes[theirs.range($0)]
      }
  }

  /// The same pop on one of its keys.
  package func narrowed(toKey place: Int) -> KeyedCommand? {
    let queues = queuePlaces
    var selection = Array(arguments.indices)
    // If an argument says how many keys there are, that must stay true.
    let count = description.hasMovableKeys ? queues.count : 1
    selection.replaceSubrange(queues, with: repeatElement(queues.lowerBound + place, count: count))
    return KeyedCommand(arguments.selecting(selection))
  }
}
