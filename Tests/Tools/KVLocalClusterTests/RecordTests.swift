import KVBasics
import KVDaemon
import Testing

@testable import KVLocalCluster

/// Names, ports and files, which scripts and older versions read, too.
struct RecordTests {
  static func cluster(groups: Int = 2, replicas: Int = 3) -> Cluster {
    var next: UInt64 = 0
    return Cluster(
      in: "/c",
      ClusterRecord(
        id: ClusterID(rawValue: 0xABC), controllers: 3, replicas: replicas, shards: 64,
        ports: LocalPorts(base: 7_100)), dataGroups: groups
    ) {
      next += 1
      return next
    }
  }

  @Test func namesAreReadAsTheyAreWritten() {
    for group in 0...9 {
      for number in 1...9 {
        let node = NodeName(group: group, number: number)
        #expect(NodeName("\(node)") == node)
      }
    }
    for text in ["", "c", "c0", "c12", "g1", "g0n1", "g1n0", "g1n10", "n1g1", "1", "g1n1 ", "C1"] {
      #expect(NodeName(text) == nil, "\(text)")
    }
  }

  @Test func everyKindHasAPortOfItsOwn() {
    let ports = LocalPorts(base: 7_100)
    let nodes = (0...9).flatMap { group in (1...9).map { NodeName(group: group, number: $0) } }
    let all = nodes.flatMap { [ports.peer($0), ports.http($0)] } + nodes.compactMap(ports.redis)
    #expect(Set(all).count == all.count)
    #expect(all.allSatisfy { 7_101...7_399 ~= $0 })
    #expect(ports.ownAddress(NodeName(group: 2, number: 3)) == "127.0.0.1:7123+7323")
    #expect(ports.ownAddress(NodeName(group: 0, number: 1)) == "127.0.0.1:7101")
    #expect(
      LocalPorts(base: LocalPorts.bases.upperBound).peer(NodeName(group: 9, number: 9)) + 200
        == 65_535)
  }

  @Test func encryptionIsRemembered() throws {
    var cluster = Self.cluster()
    #expect(!cluster.record.text.contains("TLS"))
    #expect(cluster.exports("a:1,b:2") == "export SHARDKV_ENDPOINTS=a:1,b:2\n")
    cluster.record.isEncrypted = true
    #expect(ClusterRecord(cluster.record.text) == cluster.record)
    #expect(cluster.exports("a:1").contains("\nexport SHARDKV_TLS_CA=/c/tls/ca.pem\n"))
    #expect(cluster.preparing(Observation()).contains(.certify))
    #expect(!Self.cluster().preparing(Observation()).contains(.certify))
  }

  @Test func filesOfTheReleasedVersionAreUnderstood() throws {
    let record = try #require(
      ClusterRecord("CLUSTER_ID=2968f0772bb95dc3\nCONTROLLERS=3\nREPLICAS=2\nPORT_BASE=26000\n"))
    #expect(record.shards == 64 && record.replicas == 2 && record.ports.base == 26_000)
    let text = """
      GROUP_ID=ffbf048c7d145837
      REPLICA_IDS="a02e072b4e2ad102 5e409367513a931e"
      NODES="1 4"
      PHASE=member

      """
    let group = try #require(LocalGroup(number: 1, text, size: 2))
    #expect(group.nodes.map(\.description) == ["g1n1", "g1n4"])
    #expect(group.phase == .member && group.text == text)
    let old = try #require(LocalGroup(number: 1, "GROUP_ID=ffbf048c7d145837\n", size: 2))
    #expect(old.nodeNumbers == [1, 2])
  }

  @Test(arguments: [
    "", "CLUSTER_ID=0", "CLUSTER_ID=2968f0772bb95dc3\nCONTROLLERS=0\nREPLICAS=3\nPORT_BASE=7100",
    "CLUSTER_ID=2968f0772bb95dc3\nCONTROLLERS=3\nREPLICAS=3\nPORT_BASE=70000",
  ])
  func damagedFilesAreRefused(text: String) {
    #expect(ClusterRecord(text) == nil)
    #expect(LocalGroup(number: 1, text, size: 3) == nil)
  }

  @Test func aFolderGivesBackWhatWasSaved() throws {
    let path = "/tmp/shardkv-local-\(UInt64.random(in: 0 ... .max))"
    defer { try? Files.delete(path) }
    let folder = StateFolder(path: path)
    let caller = Caller(script: "cluster")
    #expect(throws: Failure.self) { try folder.load(caller) }
    var cluster = Self.cluster()
    cluster = Cluster(in: path, cluster.record, groups: cluster.groups, successors: [])
    try folder.save(cluster)
    #expect(try folder.load(caller) == cluster)
    #expect(folder.variables == NodeVariables())
    var variables = NodeVariables("SHARDKV_SYNC=loop\nSHARDKV_REDIS_ROUTING=proxy")
    try folder.save(variables)
    #expect(folder.variables == variables)
    // As `up` of version 0.2 leaves it.
    try Files.write("", to: folder.file("routing"))
    variables.routing = nil
    #expect(folder.variables == variables)
    #expect(
      Files.text(folder.file("env"))
        == "export SHARDKV_ENDPOINTS=127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103\n")
    let successor = Replacement(
      node: NodeName(group: 1, number: 4), old: NodeName(group: 1, number: 2),
      replica: ReplicaID(rawValue: 5))
    try Files.makeFolder(folder.file("g1n4"))
    try Files.write(successor.text, to: folder.file("g1n4/replaced"))
    #expect(try folder.load(caller).successors == [successor])

    // What is not the cluster's own stays, and is not written over.
    try Files.write("mine", to: folder.file("notes"))
    try folder.deleteAll()
    #expect((Files.names(in: path) ?? []) == ["notes"])
    try folder.prepareForNew()
    try Files.write("mine", to: folder.file("env"))
    #expect(throws: Failure.self) { try folder.prepareForNew() }
  }
}
