import KVBasics
import KVClerk
import KVClusterView
import KVShardMap
import Testing

struct ClusterSurveyTests {
  /// Asks round by round, and gives the rounds.
  func rounds(of survey: inout ClusterSurvey, in cluster: TestCluster) -> [[ClerkOperation]] {
    var rounds: [[ClerkOperation]] = []
    while !survey.isComplete {
      let questions = survey.nextQuestions()
      rounds.append(questions)
      for question in questions { survey.hear(cluster.outcome(of: question), to: question) }
    }
    return rounds
  }

  func status(_ addresses: String...) -> [ClerkOperation] {
    addresses.map { .status(address: $0) }
  }

  @Test func whoeverIsNamedIsAskedOnce() throws {
    let cluster = TestCluster()
    var survey = ClusterSurvey(controllers: ["h:7101"])
    #expect(
      rounds(of: &survey, in: cluster) == [
        [.query(nil)],
        status("h:7101", "h:7111", "h:7121", "i:7112", "i:7122", "j:7113", "j:7123"),
        status("i:7102", "j:7103"),
      ])
    #expect(survey.view.isHealthy)
    #expect(survey.nextQuestions() == [])
  }

  @Test func theNodeThatASupervisorNamesTakesItsPlace() {
    let cluster = TestCluster()
    var survey = ClusterSurvey(controllers: ["h:7100"])
    var refusal = ClerkError(code: .unavailable, message: "refused")
    refusal.hint = "h:7101"
    for _ in 0..<2 {
      for question in survey.nextQuestions() { survey.hear(.failed(refusal), to: question) }
    }
    #expect(rounds(of: &survey, in: cluster).first == status("h:7101"))
  }

  @Test func theSupervisorOfAReplicaIsNoController() {
    var cluster = TestCluster()
    cluster.statuses["i:7112"]?.controllers.addresses = ["h:7101", "127.0.0.1:7100"]
    var survey = ClusterSurvey(controllers: ["h:7101"])
    #expect(!rounds(of: &survey, in: cluster).joined().contains(.status(address: "127.0.0.1:7100")))
  }

  @Test func aRoundEndsWithItsLastAnswer() throws {
    let cluster = TestCluster()
    var survey = ClusterSurvey(controllers: ["h:7101"], configuration: cluster.configuration)
    let questions = survey.nextQuestions()
    for question in questions {
      #expect(survey.nextQuestions() == [] && !survey.isComplete)
      survey.hear(cluster.outcome(of: question), to: question)
    }
    #expect(survey.nextQuestions() == status("i:7102", "j:7103"))
    // What was not asked changes nothing.
    survey.hear(cluster.outcome(of: questions[0]), to: questions[0])
    #expect(survey.nextQuestions() == [])
  }

  /// It was given a replica's address only, and the controllers have no majority.
  @Test func whatOthersKnowStandsForTheControllers() throws {
    var cluster = TestCluster()
    cluster.statuses["h:7101"] = nil
    cluster.statuses["i:7102"] = nil
    cluster.statuses["j:7103"]?.role = .follower
    cluster.statuses["j:7103"]?.leader = nil
    var older = cluster.configuration
    older.number = ConfigNumber(1)
    cluster.statuses["i:7112"]?.controllers.addresses = ["h:7101", "i:7102", "j:7103"]
    cluster.statuses["i:7112"]?.controllers.configuration = older
    cluster.statuses["h:7111"]?.controllers.configuration = cluster.configuration
    cluster.statuses["h:7111"]?.controllers.silentMilliseconds = 42_000
    var survey = ClusterSurvey(controllers: ["i:7112"])
    let query = survey.nextQuestions()
    survey.hear(cluster.outcome(of: .status(address: "nobody")), to: query[0])
    _ = rounds(of: &survey, in: cluster)
    let view = survey.view
    #expect(view.configuration?.number == ConfigNumber(2) && view.configurationAge == 42_000)
    #expect(view.groups.map(\.replicas.count) == [3, 3, 3])
    #expect(!view.isAvailable && view.gaps.isEmpty)
    let texts = view.sentences().map(\.text)
    let last =
      "The controllers do not answer. Configuration 2 is the last one known to other nodes; it "
      + "was the newest 42.0 s ago."
    #expect(texts.first == last)
    let lost =
      "The controllers have lost their majority (h:7101, i:7102 do not answer): data is served, "
      + "but no group can join or leave, and no shard can move."
    #expect(texts.dropFirst().first?.hasPrefix(lost) == true)
    #expect(view.json.text.contains(#""configurationIsCurrent":false,"configurationAgeMs":42000"#))
  }

  /// They are unavailable, too: nothing says that data is served.
  @Test func withoutControllersDeadGroupsAreSeen() throws {
    var cluster = TestCluster()
    for address in cluster.statuses.keys where address != "h:7111" && address != "i:7112" {
      cluster.statuses[address] = nil
    }
    cluster.statuses["h:7111"]?.controllers.configuration = cluster.configuration
    var survey = ClusterSurvey(controllers: ["h:7101", "h:7111"])
    let query = survey.nextQuestions()
    survey.hear(cluster.outcome(of: .status(address: "nobody")), to: query[0])
    _ = rounds(of: &survey, in: cluster)
    let text = survey.view.sentences().map(\.text).joined(separator: "\n")
    #expect(!text.contains("data is served"))
    #expect(text.contains("Group 2 has lost its majority"))
  }

  @Test func withoutControllersTheReasonIsSaid() throws {
    var cluster = TestCluster()
    cluster.statuses = cluster.statuses.filter { !$0.key.hasPrefix("h:710") }
    var survey = ClusterSurvey(controllers: ["h:7101"])
    let query = survey.nextQuestions()
    survey.hear(cluster.outcome(of: .status(address: "nobody")), to: query[0])
    #expect(rounds(of: &survey, in: cluster) == [status("h:7101")])
    #expect(
      survey.view.sentences().first?.text == "The controllers sent no configuration: silence")
  }
}
