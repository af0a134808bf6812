import KVRedisCommands
import KVStoreRequests

/// What a script wants to know besides keys. Its copy of the state has no answer, so the script
/// runs again with one.
package enum ServerQuestion: Hashable, Sendable {
  /// INFO, for a script that has selected this database.
  case information(sections: [[UInt8]], database: Int)
  /// For PUBSUB and PUBLISH: a request that all nodes answer.
  case subscribers(MessageRequest)
}

/// The questions of one run of a request. Its scripts go on as if there were no subscribers, so
/// that one run finds all channels.
struct ServerQuestions: Sendable {
  /// What a run may ask, which bounds its memory, its messages and a loop that waits for
  /// subscribers. Each name counts ``upkeepBytes`` more.
  private static let bytesMax = 4 << 20
  private static let upkeepBytes = 64

  private var channels: [Subscription] = []
  private var counted: [Subscription] = []
  private var others: [ServerQuestion] = []
  private var bytes = 0

  var isEmpty: Bool { bytes == 0 }
  /// Whether the run must end here.
  var isFull: Bool { bytes > Self.bytesMax }

  mutating func ask(receiversOf names: [Subscription]) {
    channels += names
    count(names)
  }

  mutating func ask(subscribersOf names: [Subscription]) {
    counted += names
    count(names)
  }

  /// Such a question makes each node look at all names, so a run asks only a few.
  mutating func ask(_ question: ServerQuestion) {
    if !others.contains(question) { others.append(question) }
    bytes += Self.bytesMax / 64
  }

  private mutating func count(_ names: [Subscription]) {
    bytes += names.reduce(0) { $0 + $1.name.count + Self.upkeepBytes }
  }

  /// The questions in as few requests as possible.
  var merged: [ServerQuestion] {
    func distinct(_ names: [Subscription]) -> [Subscription] {
      var seen = Set<Subscription>()
      return names.filter { seen.insert($0).inserted }
    }
    var questions = others
    if !channels.isEmpty { questions.append(.subscribers(.receivers(distinct(channels)))) }
    for kind in Subscription.Kind.allCases {
      let names = distinct(counted.filter { $0.kind == kind }).map(\.name)
      if !names.isEmpty { questions.append(.subscribers(.counts(kind, names))) }
    }
    return questions
  }
}
