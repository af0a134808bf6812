import KVBasics
import KVClusterView
import KVJSON
import KVMachines
import KVRaftMessages
import KVShardMap
import KVWire
import Raft
import Testing

/// What people are told of a cluster.
struct ClusterSentencesTests {
  @Test func aSilentReplicaIsNamed() throws {
    var cluster = TestCluster()
    cluster.statuses["i:7112"] = nil
    let texts = cluster.view.sentences().map(\.text)
    #expect(
      texts == [
        "The controllers survive 1 failure.",
        "Group 1 survives no failure (i:7112 does not answer).", "Group 2 survives 1 failure.",
      ])
  }

  @Test func commandsReplaceAReplicaThatStaysSilent() throws {
    var cluster = TestCluster()
    cluster.statuses["i:7112"] = nil
    let leader = try #require(
      cluster.statuses.first { $1.group == GroupID(1) && $1.role == .leader })
    let lost = try #require(leader.value.replicas.first { $0.peer == "i:7112" })
    func texts(silent: UInt64) -> [String] {
      cluster.statuses[leader.key]?.followers = [
        NodeStatus.Follower(
          replica: lost.id, match: .zero, silentMilliseconds: silent)
      ]
      return cluster.view.sentences().map(\.text).filter { $0.contains("group replace") }
    }
    #expect(texts(silent: 59_000) == [])
    let text = try #require(texts(silent: 60_000).first)
    // The same new id is in both commands.
    let new = try #require(text.firstMatch(of: #/--replica-id ([0-9a-f]{16}) /#)?.1)
    #expect(text.contains("--join i:7112"))
    #expect(text.contains("'shardkv-cli group replace 1 \(lost.id) \(new)=i:7112"))

    // The controllers replace the replica of a machine that they manage.
    var machine = MachineOverview.Entry(
      id: MachineID(rawValue: 1), name: "i", address: "i:7100", zone: "", state: .absent,
      capacity: 1)
    machine.replicas = [.init(group: GroupID(1), address: "i:7112", role: .voter, problem: nil)]
    var overview = MachineOverview(settings: PlannerSettings(), isManaged: true)
    overview.machines = [machine]
    let controller = try #require(
      cluster.statuses.first { $1.group == .none && $1.role == .leader })
    cluster.statuses[controller.key]?.machines = overview.encoded()
    #expect(texts(silent: 60_000) == [])
  }

  @Test func aLostMajorityNamesItsShards() throws {
    var cluster = TestCluster()
    cluster.statuses["h:7121"] = nil
    cluster.statuses["j:7123"] = nil
    let view = cluster.view
    let text = view.sentences().map(\.text).joined(separator: "\n")
    #expect(text.contains("Group 2 has lost its majority (h:7121, j:7123 do not answer)"))
    #expect(text.contains("shards 2-3 are unavailable"))
    #expect(!view.isHealthy)
  }

  @Test func cutLinksAndSharedHostsAreNamed() {
    var statuses = TestCluster().statuses
    statuses["i:7112"]?.peers = [.init(replica: ReplicaID(rawValue: 13), silentMilliseconds: 3_001)]
    for index in 1...3 { statuses[TestCluster.address(2, index)]?.replicas[1].peer = "h:7122" }
    let view = ClusterView(TestCluster().configuration, nil, controllers: ["h:7101"], statuses)
    #expect(
      view.sentences().map(\.text) == [
        "The controllers survive 1 failure.", "Group 1 survives no failure.",
        "Group 2 survives no failure.",
        "The link between i:7112 and j:7113 (group 1) is cut: both run, but one does not hear the "
          + "other. Check the network between them, and their logs.",
        "Group 2 has 2 of 3 voters on the host h, and they would fail together. Move one to another "
          + "host with 'shardkv-cli group replace'.",
      ])
    #expect(!view.isHealthy && view.isAvailable)
    #expect(view.json.text.contains(#""cutLinks":[["i:7112","j:7113"]]"#))
  }

  @Test(arguments: [5, 60] as [UInt64])
  func aRunningNodeThatAnotherGroupCannotReachIsNamed(uptime: UInt64) {
    var cluster = TestCluster()
    cluster.statuses["i:7112"]?.unreachable = ["h:7101", "gone:1"]
    cluster.statuses["h:7101"]?.uptimeSeconds = uptime
    let isNamed = cluster.view.sentences().contains {
      $0.text.hasPrefix("i:7112 (group 1) cannot reach h:7101, which runs.")
    }
    #expect(isNamed == (uptime == 60) && cluster.view.isHealthy != isNamed)
  }

  @Test func fullDisksAreNamed() throws {
    var cluster = TestCluster()
    cluster.statuses["h:7101"]?.disk = NodeStatus.Disk(
      free: 9 << 30, total: 10 << 30, room: .enough)
    cluster.statuses["i:7112"]?.disk = NodeStatus.Disk(free: 3 << 20, total: 1 << 30, room: .low)
    cluster.statuses["h:7121"]?.disk = NodeStatus.Disk(free: 0, total: 1 << 30, room: .out)
    let view = cluster.view
    #expect(
      view.sentences().map(\.text) == [
        "Group 2 refuses all writes: the disks or the memory of too many replicas are full.",
        "The controllers survive 1 failure.", "Group 1 survives 1 failure.",
        "Group 2 survives no failure.",
        "The disk of i:7112 (group 1) is nearly full (3.0 MiB free). While this replica leads, its "
          + "group serves only reads and deletes. Delete keys, or enlarge the disk.",
        "The disk of h:7121 (group 2) is nearly full (0 B free). While this replica leads, its "
          + "group serves only reads. Delete keys, or enlarge the disk.",
      ])
    #expect(view.json.text.contains(#""diskFree":3145728,"diskTotal":1073741824,"diskRoom":"low""#))
  }

  @Test func aGroupWithTooFewWorkingDisksStoresNothing() throws {
    var cluster = TestCluster()
    let id = try #require(cluster.statuses["i:7112"]).replica
    cluster.statuses["i:7112"]?.faults[id] = .diskHangs
    cluster.statuses["j:7113"] = nil
    #expect(
      cluster.view.sentences().map(\.text).contains(
        "Group 1 cannot store writes, because too few disks work (j:7113 does not answer)."))
  }

  /// A leader that was cut off may have a longer log than the replicas that went on without it.
  @Test func theSurvivorHasTheNewestLogAndNotTheLongest() throws {
    var cluster = TestCluster()
    cluster.statuses["h:7111"] = nil
    let standby = try #require(cluster.statuses["j:7113"]).replica
    for (address, term, index) in [("i:7112", 2, 900), ("j:7113", 3, 800)] {
      cluster.statuses[address]?.voters.removeAll { $0 == standby }
      cluster.statuses[address]?.lastTerm = Term(UInt64(term))
      cluster.statuses[address]?.lastIndex = LogIndex(UInt64(index))
    }
    #expect(cluster.view.groups[1].survivor == "j:7113")
  }

  @Test func lostDataFolderIsNamed() throws {
    var cluster = TestCluster()
    cluster.statuses["i:7112"]?.disk = NodeStatus.Disk(
      free: 1 << 30, total: 1 << 30, room: .out, isFolderLost: true)
    let view = cluster.view
    let named = view.sentences().filter { $0.text.contains("data folder of i:7112 (group 1)") }
    #expect(named.count == 1 && named.first?.isGood == false)
    #expect(!view.isHealthy && view.isAvailable)
  }

  /// One replica without room is no reason to refuse anything.
  @Test func whoRefusesWritesIsNotAvailable() throws {
    var cluster = TestCluster()
    cluster.statuses["h:7111"]?.disk = NodeStatus.Disk(free: 1, total: 9, room: .low)
    cluster.statuses["h:7111"]?.groupRoom = .enough
    #expect(cluster.view.isHealthy)
    for room in [NodeStatus.Room.low, .out] {
      cluster.statuses["h:7111"]?.groupRoom = room
      let view = cluster.view
      #expect(!view.isAvailable && !view.isHealthy && view.isServing)
      #expect(view.sentences().first?.text.hasPrefix("Group 1 refuses") == true)
      #expect(view.json.text.contains(#""healthy":false,"available":false,"#))
    }
    // Leaders of the version before only tell of themselves.
    cluster.statuses["h:7111"]?.groupRoom = nil
    #expect(!cluster.view.isAvailable)
  }

  /// A group that was started again applies nothing before it has a leader.
  @Test func aLogThatNobodyCanReadYetIsTold() throws {
    var cluster = TestCluster()
    cluster.statuses["h:7111"] = nil
    cluster.statuses["i:7112"] = nil
    cluster.statuses["j:7113"]?.leader = nil
    cluster.statuses["j:7113"]?.appliedIndex = .zero
    cluster.statuses["j:7113"]?.shards = []
    cluster.statuses["j:7113"]?.lastStamp = 1_700_000_000_000
    let text = cluster.view.sentences().map(\.text).joined(separator: "\n")
    #expect(
      text.contains(
        "Group 1 has 9 log entries waiting for a leader, the last from 2023-11-14T22:13:20Z. "
          + "Until then, no data is shown."))
    #expect(cluster.view.json.text.contains(#""unappliedEntries":9"#))
    cluster.statuses["j:7113"]?.appliedIndex = LogIndex(9)
    #expect(!cluster.view.sentences().map(\.text).joined().contains("waiting for a leader"))
  }

  @Test func whoDiffersIsNamed() throws {
    var cluster = TestCluster()
    func agreement(_ differed: UInt64, isSplit: Bool = false) -> NodeStatus.Agreement {
      NodeStatus.Agreement(
        index: LogIndex(40), agreeing: 2, differed: differed, isSplit: isSplit)
    }
    cluster.statuses["h:7101"]?.agreement = agreement(0)
    cluster.statuses["i:7112"]?.agreement = agreement(1)
    #expect(
      cluster.view.sentences().map(\.text) == [
        "Every group survives 1 failure.",
        "i:7112 (group 1) differed from its group and got its state from it again. If this repeats, "
          + "check the memory of the machine.",
      ])
    #expect(cluster.view.isHealthy)
    cluster.statuses["h:7121"]?.agreement = agreement(0, isSplit: true)
    let view = cluster.view
    #expect(
      view.sentences().last?.text
        == "h:7121 (group 2) and other replicas have different states at index 40, and no "
        + "majority agrees on one: see its log.")
    #expect(!view.isHealthy)
    #expect(
      view.json.text.contains(
        #""comparedIndex":40,"agreeing":2,"differed":1,"split":false"#))
  }

  @Test func whoCountsForNothingIsNamed() throws {
    var cluster = TestCluster()
    cluster.statuses["i:7112"]?.doubt = .tornTail
    let doubt =
      "i:7112 (group 1) may lack data that it acknowledged, because its last write was incomplete or "
      + "its folder has moved. It neither votes nor counts until its leader has sent the data."
    let view = cluster.view
    #expect(
      view.sentences().map(\.text) == [
        "The controllers survive 1 failure.", "Group 1 survives no failure.",
        "Group 2 survives 1 failure.", doubt,
      ])
    #expect(view.json.text.contains(#""doubt":"torn""#) && !view.isHealthy)
    // A learner counts for nothing anyway.
    for index in 1...3 {
      cluster.statuses[TestCluster.address(1, index)]?.voters.removeAll {
        $0 == ReplicaID(rawValue: 12)
      }
    }
    #expect(cluster.view.isHealthy)
  }

  @Test func foldersThatWerePutBackAreNamed() throws {
    var cluster = TestCluster()
    cluster.statuses["i:7112"]?.doubt = .tornTail
    cluster.statuses["i:7112"]?.isOfCopy = true
    cluster.statuses["i:7122"]?.copied = NodeStatus.Copies(upTo: 0, since: 86_400_000)
    cluster.statuses["j:7123"]?.copied = NodeStatus.Copies(upTo: 7_000, since: 87_000_000)
    cluster.statuses["j:7123"]?.counters.append(
      NodeStatus.Counter(name: "contradictions", value: 1))
    let lines = cluster.view.sentences().map(\.text)
    #expect(
      lines.contains { $0.contains("because its folder was restored from a copy. It neither") })
    let sentence =
      "Group 2 continued from copies of its folders at 1970-01-02T00:10:00Z: everything "
      + "acknowledged after 1970-01-01T00:00:07Z is lost."
    #expect(lines.contains(sentence))
    #expect(lines.contains { $0.hasPrefix("j:7123 (group 2) had writes that its group no longer") })
    #expect(
      cluster.view.json.text.contains(#""beganFromCopies":{"upTo":7000,"since":87000000}"#))
    // After a week only the history tells it.
    for address in cluster.statuses.keys {
      cluster.statuses[address]?.clock = NodeStatus.Clock(
        group: 0, machines: 87_000_001 + 604_800_000)
    }
    #expect(!cluster.view.sentences().map(\.text).contains(sentence))
    #expect(cluster.view.view(of: GroupID(2))?.copied?.upTo == 7_000)
  }

  /// With two of three in doubt only an election that everyone grants counts, and that only while
  /// two of them know what they acknowledged.
  @Test func aGroupThatCanElectNobodySaysWhy() throws {
    var cluster = TestCluster()
    for index in 1...3 { cluster.statuses[TestCluster.address(1, index)]?.role = .follower }
    for index in 1...2 { cluster.statuses[TestCluster.address(1, index)]?.doubt = .tornTail }
    func sentence() -> String? {
      cluster.view.sentences().map(\.text).first { $0.hasPrefix("Group 1") }
    }
    #expect(sentence() == "Group 1: no leader right now; an election should end soon.")
    let third = cluster.statuses.removeValue(forKey: "j:7113")
    #expect(
      sentence()
        == "Group 1 can elect a leader only if every replica answers, because h:7111, i:7112 may "
        + "lack data: shards 0-1 are unavailable. Start j:7113 again.")
    cluster.statuses["j:7113"] = third
    for index in 1...2 { cluster.statuses[TestCluster.address(1, index)]?.doubt = .damage }
    #expect(
      sentence()
        == "Group 1 cannot elect a leader, because h:7111, i:7112 may lack data, and the replicas "
        + "that answer may not have all acknowledged writes: shards 0-1 are unavailable. Restore "
        + "the folder of one of them as it was before the damage. If that is impossible, stop the "
        + "replica at j:7113 and run 'shardkv-server recover' on its folder.")
    #expect(!cluster.view.isHealthy)
    for index in 1...3 {
      cluster.statuses[TestCluster.address(1, index)]?.doubt = .damage
      cluster.statuses[TestCluster.address(1, index)]?.lastIndex = .zero
    }
    #expect(cluster.view.view(of: GroupID(1))?.survivor == nil)
  }

  @Test func portsThatAskForNothingAreNamed() throws {
    var cluster = TestCluster()
    cluster.statuses["h:7101"]?.openPorts = [NodeStatus.OpenPort(.node, at: "0.0.0.0:7101")]
    cluster.statuses["i:7112"]?.openPorts = [
      NodeStatus.OpenPort(.node, at: "10.0.0.1:7112"),
      NodeStatus.OpenPort(.http, at: "0.0.0.0:7212", isLimited: true),
    ]
    let view = cluster.view
    #expect(
      view.sentences().map(\.text) == [
        "Every group survives 1 failure.",
        "Anybody who reaches the port for nodes of h:7101, i:7112 can read and change all keys and "
          + "the cluster: it asks for no password. Set --require-login, or accept only some "
          + "addresses with --allow.",
        "The addresses in --allow can see the state of the cluster at the HTTP port of i:7112 "
          + "without a password.",
      ])
    #expect(view.isHealthy)
    #expect(
      view.json.text.contains(
        #""openPorts":[{"port":"node","address":"0.0.0.0:7101","limited":false}]"#))
  }

  @Test func saysOnceWhatSeveralNodesNotice() throws {
    var cluster = TestCluster()
    let notice = NodeStatus.Notice("certificate", "the certificate expires tomorrow.")
    cluster.statuses["h:7101"]?.notices = [notice]
    cluster.statuses["i:7112"]?.notices = [notice]
    let view = cluster.view
    #expect(
      view.sentences().map(\.text) == [
        "Every group survives 1 failure.", "h:7101, i:7112: the certificate expires tomorrow.",
      ])
    #expect(
      view.json.text.contains(
        #""notices":[{"kind":"certificate","text":"the certificate expires tomorrow."}]"#))
  }
}
