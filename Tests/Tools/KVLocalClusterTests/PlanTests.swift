import KVBasics
import Testing

@testable import KVLocalCluster

/// What each command does, for clusters in every state that an interruption leaves.
struct PlanTests {
  private let caller = Caller(script: "cluster")
  private let all = Set(RecordTests.cluster().groups.flatMap(\.nodes))

  private func node(_ text: String) throws -> NodeName { try #require(NodeName(text)) }

  private func launched(_ steps: [ClusterStep]) -> [String] {
    steps.compactMap { if case .launch(let node) = $0 { "\(node)" } else { nil } }
  }

  private func asked(_ steps: [ClusterStep]) -> [String] {
    steps.compactMap {
      if case .ask(let question) = $0 { question.arguments.joined(separator: " ") } else { nil }
    }
  }

  @Test func aNewClusterIsMadeStartedAndJoined() throws {
    let cluster = RecordTests.cluster(groups: 1, replicas: 2)
    let folders = cluster.preparing(Observation())
    #expect(folders.count == 2 + 5)
    let first = """
      init --data /c/g1n2/data --cluster-id 0000000000000abc --group 1 --group-id 0000000000000005 \
      --replica-id 0000000000000007 --shards 64 \
      --members 0000000000000006=127.0.0.1:7111+7311,0000000000000007=127.0.0.1:7112+7312
      """
    #expect(folders.last == .make(try node("g1n2"), first.split(separator: " ").map(String.init)))
    let steps = cluster.starting(Observation(), caller: caller)
    #expect(launched(steps) == ["c1", "c2", "c3", "g1n1", "g1n2"])
    #expect(
      asked(steps) == [
        "join 1=127.0.0.1:7111,127.0.0.1:7112 --timeout 5s", "health --timeout 60s",
      ])
    let group = try #require(cluster.group(1))
    #expect(steps.contains(.save(group.entering(.member))))
    #expect(
      cluster.runArguments(try node("g1n1")) == [
        "run", "--data", "/c/g1n1/data", "--controllers",
        "127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103",
      ])
  }

  @Test func onlyWhatIsMissingIsStarted() throws {
    var cluster = RecordTests.cluster()
    cluster.groups = cluster.groups.map { $0.entering(.member) }
    var seen = Observation(made: all, processes: [:])
    for node in all { seen.processes[node] = .up }
    seen.processes[try node("g1n2")] = nil
    seen.processes[try node("g2n3")] = .ending
    seen.processes[try node("c1")] = .paused
    let missing = [try node("g1n2"), try node("g2n3")]
    #expect(cluster.preparing(seen) == [.awaitEnd(missing), .needPorts(missing)])
    let steps = cluster.starting(seen, caller: caller)
    #expect(launched(steps) == ["g1n2", "g2n3"])
    #expect(asked(steps) == ["health --timeout 60s"])
    #expect(launched(cluster.starting([try node("g1n1"), try node("g1n2")], seen)) == ["g1n2"])
  }

  @Test func nodesRestartOneAfterTheOther() throws {
    let (one, two) = (try node("g1n1"), try node("c2"))
    let milliseconds = Cluster.startMilliseconds
    #expect(
      RecordTests.cluster().restarting([one, two]) == [
        .stop([one]), .launch(one), .awaitReady(one, milliseconds: milliseconds),
        .awaitCaughtUp(one), .stop([two]), .launch(two),
        .awaitReady(two, milliseconds: milliseconds), .awaitCaughtUp(two),
      ])
  }

  @Test func aReplacementGoesOnWhereItWas() throws {
    var cluster = RecordTests.cluster()
    let (old, new) = (try node("g1n1"), try node("g1n4"))
    let successor = Replacement(node: new, old: old, replica: ReplicaID(rawValue: 0xF))
    func steps(_ seen: Observation) throws -> [ClusterStep] {
      let group = try #require(cluster.group(1))
      return cluster.replacing(with: successor, of: group, seen, timeout: "9s", caller: caller)
    }
    var seen = Observation(made: all, processes: [:])
    let whole = try steps(seen)
    #expect(whole.prefix(2) == [.needPorts([new]), .begin(successor)])
    #expect(launched(whole) == ["g1n4"])
    #expect(
      asked(whole) == [
        "group replace 1 127.0.0.1:7111 000000000000000f=127.0.0.1:7114+7314 --timeout 9s"
      ])
    let saved = whole.compactMap {
      if case .save(let group) = $0 { group.nodeNumbers } else { nil }
    }
    #expect(saved == [[4, 2, 3]])
    #expect(whole.suffix(4).prefix(3) == [.stop([old]), .delete(old), .finish(successor)])

    cluster.successors = [successor]
    seen.made.insert(new)
    #expect(!(try steps(seen)).contains(.begin(successor)))
    #expect(cluster.nodes(made: seen.made).contains(new))
    seen.processes[new] = .up
    #expect(launched(try steps(seen)).isEmpty)
  }

  @Test func aGroupThatLeavesIsDeletedOnlyOnceItIsEmpty() throws {
    let cluster = RecordTests.cluster()
    let group = try #require(cluster.group(2))
    let steps = cluster.removing(group, highest: 4, timeout: "1s", caller: caller)
    let question = try #require(steps.firstIndex { if case .ask = $0 { true } else { false } })
    let deletion = try #require(steps.firstIndex { if case .delete = $0 { true } else { false } })
    #expect(steps.first == .save(group.entering(.leaving)))
    #expect(question < deletion)
    #expect(steps.contains(.saveHighest(4)))
    #expect(steps.contains(.forget(group)))
  }

  @Test func aPreviewChangesNothing() throws {
    let cluster = RecordTests.cluster()
    let removing = cluster.previewOfRemoving(try #require(cluster.group(2)))
    #expect(asked(removing) == ["leave 2 --dry-run"] && removing.count == 1)
    var new = LocalGroup(number: 3, size: 1) { 1 }
    new.nodeNumbers = [1]
    guard case .answer(let text)? = cluster.previewOfAdding(new).first else {
      Issue.record("it says nothing")
      return
    }
    #expect(text.contains("g3n1 at 127.0.0.1:7131") && text.contains("of the 64 shards"))
    #expect(cluster.previewOfAdding(new).count == 1)
  }

  @Test func numbersOfGroupsAreUsedAgainOnlyWhenAllWere() {
    var cluster = RecordTests.cluster()
    #expect(cluster.nextGroup(highest: 0) == 3)
    #expect(cluster.nextGroup(highest: 8) == 9)
    #expect(cluster.nextGroup(highest: 9) == 3)
    cluster = RecordTests.cluster(groups: 9)
    #expect(cluster.nextGroup(highest: 0) == nil)
  }
}
