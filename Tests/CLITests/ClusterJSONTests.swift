import KVBasics
import KVClusterView
import KVShardMap
import KVWire
import Testing

struct ClusterJSONTests {
  /// The names of the document's fields, and their values as text.
  func fields(_ view: ClusterView) -> (names: [String], values: [String: String]) {
    guard case .object(let fields) = view.json else { return ([], [:]) }
    return (
      fields.map(\.name), Dictionary(uniqueKeysWithValues: fields.map { ($0.name, $0.value.text) })
    )
  }

  @Test func whoOwnsWhichShard() throws {
    var cluster = TestCluster(mapping: .firstByte)
    cluster.configuration.shards[3].owner = .none
    let (names, values) = fields(cluster.view)
    #expect(
      names == [
        "cluster", "configuration", "policy", "healthy", "available", "unserved", "summary",
        "groups", "moves", "mapping", "databases", "shardCount", "owners", "load",
        "configurationIsCurrent", "configurationAgeMs", "configurationMadeAtMs",
      ])
    #expect(values["mapping"] == #""first-byte""#)
    #expect(values["shardCount"] == "4")
    #expect(values["owners"] == "[1,1,2,0]")
  }

  @Test func withoutAConfigurationNobodyKnowsTheOwners() throws {
    let cluster = TestCluster()
    let (_, values) = fields(
      ClusterView(nil, "silence", controllers: ["h:7101"], cluster.statuses))
    #expect(["mapping", "shardCount", "owners"].allSatisfy { values[$0] == "null" })
  }

  @Test func whatNodesRememberIsThereIfAskedFor() throws {
    var cluster = TestCluster()
    var history = NodeStatus.History()
    history.events = [.init(at: 5, .leader, "h:7111 leads in term 3")]
    cluster.statuses["h:7111"]?.history = history
    let text =
      #""history":{"series":[],"events":[{"time":5,"kind":"leader","text":"h:7111 leads in term 3"}]}"#
    #expect(!cluster.view.json.text.contains("history"))
    #expect(cluster.view.json(withHistory: true).text.contains(text))
  }

  /// Sums of what nodes say never overflow, however wrong that is.
  @Test func theLoadIsThatOfTheLeaders() throws {
    var cluster = TestCluster()
    for address in cluster.statuses.keys { cluster.statuses[address]?.knownLevel = .newest }
    let most = UInt64(Int64.max)
    cluster.statuses["h:7111"]?.loads = [
      ShardLoad(shard: ShardID(0), reads: most, writes: most, bytes: most),
      ShardLoad(shard: ShardID(1), reads: most, writes: most, bytes: most),
    ]
    cluster.statuses["h:7121"]?.loads = [
      ShardLoad(shard: ShardID(2), reads: 5, writes: most, bytes: most)
    ]
    let view = cluster.view
    let load = ClusterLoad(view).json
    #expect(fields(view).values["load"] == load.text)
    #expect(load.text.hasPrefix(#"{"requests":9223372036854775807,"groups":[{"group":1,"#))
  }
}
