import KVAdmin
import KVBasics
import KVClerk
import KVClusterView
import KVJSON
import KVPorts
import KVShardMap

/// A survey of the cluster that is in progress. All requests during the survey wait for its result.
struct SurveyUnderWay: Sendable {
  var survey: ClusterSurvey
  /// The operations without an answer.
  var questions: [OperationID: ClerkOperation] = [:]
  var requesters: [Requester] = []
}

/// `/cluster`: the state of all nodes.
extension HTTPAPI {
  mutating func awaitSurvey(_ requester: Requester, knowing configuration: Configuration?) {
    surveyed =
      surveyed
      ?? SurveyUnderWay(
        survey: ClusterSurvey(controllers: settings.controllers, suggestion: configuration))
    surveyed?.requesters.append(requester)
  }

  /// Starts the next operations, or answers the waiting requests.
  mutating func continueSurvey(_ clerk: inout Clerk) {
    guard surveyGoesOn, var current = surveyed else { return }
    let timeout = settings.surveyMilliseconds * nanosecondsPerMillisecond
    for question in current.survey.nextQuestions() {
      let operation = clerk.submit(
        question, for: .http, deadline: now.monotonic + timeout, now: now)
      current.questions[operation] = question
    }
    surveyed = current.survey.isComplete ? nil : current
    guard current.survey.isComplete else { return }
    let view = current.survey.view
    // Usually all requests want the same form.
    var contents: [Bool: [UInt8]] = [:]
    for requester in current.requesters {
      port.answer(requester) { resource in
        guard case .cluster(let isPretty, let withHistory) = resource else { return nil }
        let content = contents[withHistory] ?? Array(view.json(withHistory: withHistory).text.utf8)
        contents[withHistory] = content
        return .json(content, isPretty: isPretty)
      }
    }
  }

  /// Takes an answer for the survey.
  mutating func heard(_ operation: OperationID, _ outcome: ClerkOutcome) {
    guard let question = surveyed?.questions.removeValue(forKey: operation) else { return }
    surveyed?.survey.hear(outcome, to: question)
  }
}
