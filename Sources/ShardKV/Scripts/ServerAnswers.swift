import KVACL
import KVBasics
import KVRESP
import KVRedisCommands
import KVStoreRequests

/// The answers that the earlier runs of a request have asked for. All of them were given after the
/// request had arrived.
package struct ServerAnswers: Sendable {
  /// A script that publishes to a new channel in so many runs makes its name of the time or of a
  /// counter. It then asks for all names that have subscribers.
  private static let roundsBeforeAllNames = 3

  /// The answers that are no numbers.
  private var others: [ServerQuestion: MessageAnswer] = [:]
  private var subscribers: [Subscription: Int] = [:]
  private var receivers: [Subscription: Int] = [:]
  /// How often the request has waited for answers.
  package var rounds = 0

  package init() {}

  /// Takes the answer to a question. That to INFO is one document.
  package mutating func add(_ answer: MessageAnswer, to question: ServerQuestion) {
    switch (question, answer) {
    case (.subscribers(.counts(let kind, let names)), .counts(let counts)):
      for (name, count) in zip(names, counts) {
        subscribers[Subscription(kind: kind, name: name)] = count
      }
    case (.subscribers(.receivers(let channels)), .counts(let counts)):
      for (channel, count) in zip(channels, counts) { receivers[channel] = count }
    default: others[question] = answer
    }
  }

  /// The known answer; otherwise `nil`, and the question is asked.
  fileprivate func answer(to question: ServerQuestion, _ open: inout ServerQuestions)
    -> MessageAnswer?
  {
    if others[question] == nil { open.ask(question) }
    return others[question]
  }

  /// The answer to PUBSUB or PUBLISH. Where it is not known, it is asked for and guessed.
  fileprivate func answer(to command: MessageCommand, _ open: inout ServerQuestions)
    -> MessageAnswer
  {
    switch command {
    case .publish(let message): return .counts([receivers(of: message.channel, &open)])
    case .names(let kind, let pattern):
      return answer(to: .subscribers(.names(kind, matching: pattern)), &open) ?? .names([])
    case .patternCount: return answer(to: .names(.pattern, matching: nil), &open)
    case .counts(let kind, let names):
      let all = names.map { Subscription(kind: kind, name: $0) }
      open.ask(subscribersOf: all.filter { subscribers[$0] == nil })
      return .counts(all.map { subscribers[$0] ?? 0 })
    case .subscribe, .unsubscribe: return .counts([])
    }
  }

  private func receivers(of channel: Subscription, _ open: inout ServerQuestions) -> Int {
    if let count = receivers[channel] { return count }
    guard rounds >= Self.roundsBeforeAllNames,
      case let (names?, patterns?) = (allNames(channel.kind, &open), allNames(.pattern, &open))
    else {
      open.ask(receiversOf: [channel])
      return 0
    }
    open.ask(receiversOf: (names + patterns).filter { receivers[$0] == nil })
    let matching = patterns.lazy.filter {
      channel.kind == .channel && GlobPattern($0.name).matches(channel: channel.name)
    }
    return matching.reduce(0) { $0 + (receivers[$1] ?? 0) }
  }

  /// `nil`: they are not known, or too many.
  private func allNames(_ kind: Subscription.Kind, _ open: inout ServerQuestions) -> [Subscription]?
  {
    guard case .names(let names?)? = answer(to: .subscribers(.fewNames(kind)), &open) else {
      return nil
    }
    return names.map { Subscription(kind: kind, name: $0) }
  }
}

extension ScriptStage {
  /// The reply to INFO, which cannot be guessed.
  mutating func information(_ sections: [[UInt8]]) -> RESPReply {
    let question = ServerQuestion.information(sections: sections, database: database)
    guard
      case .documents(let texts)? = (answers ?? ServerAnswers()).answer(to: question, &questions),
      let text = texts.first
    else { return interrupt(.unanswered) }
    return KeyspaceSection.replacing(in: .text(text), with: keyspaceSection)
  }

  /// INFO's counts of keys, with the writes so far; null if other groups have keys, too.
  var keyspaceSection: RESPReply {
    guard hasAllKeys, machine.areServed(machine.shards.indices) else { return .null }
    return .bulk(KeyspaceSection.text(of: machine.census(withFields: true)))
  }

  /// The reply to PUBSUB, or to PUBLISH.
  mutating func answer(_ command: MessageCommand) -> RESPReply {
    let answer = (answers ?? ServerAnswers()).answer(to: command, &questions)
    if questions.isFull { return interrupt(.unanswered) }
    idleLooks = 0
    return answer.reply(to: command) { permissions.current?.shows(channel: $0) ?? true }
  }
}
