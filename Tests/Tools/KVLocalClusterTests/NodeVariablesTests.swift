import Testing

@testable import KVLocalCluster

/// The settings that `up` passes on to nodes that start later.
struct NodeVariablesTests {
  private func variables(_ environment: [String: String]) -> NodeVariables {
    NodeVariables(environment: environment) { $0.hasPrefix("/") ? $0 : "/here/\($0)" }
  }

  @Test func onlySettingsOfNodesAreKept() {
    let found = variables([
      "SHARDKV_MEMORY_MAX": "128MiB", "SHARDKV_PASSWORD": "secret", "SHARDKV_BIN": "/old",
      "SHARDKV_HEARTBEAT": "", "HOME": "/h",
    ])
    #expect(found.values == ["SHARDKV_MEMORY_MAX": "128MiB"])
    #expect(NodeVariables("PATH=/x\nSHARDKV_SYNC=loop\n=\n").values == ["SHARDKV_SYNC": "loop"])
  }

  @Test func pathsWorkInAnyDirectory() {
    let found = variables([
      "SHARDKV_REDIS_PASSWORD_FILE": "pw", "SHARDKV_CONFIG": "n.toml", "SHARDKV_TLS_CA": "/ca.pem",
    ])
    #expect(Set(found.values.values) == ["/here/pw", "/here/n.toml", "/ca.pem"])
  }

  @Test(arguments: ["a=b", "1,\n2", "1\r\n2\r", "100%", "%0A%25", " é \"x\" "])
  func anyValueIsReadBack(value: String) {
    let found = variables(["SHARDKV_ALLOW": value, "SHARDKV_SYNC": "loop"])
    #expect(NodeVariables(found.text).values["SHARDKV_ALLOW"] == value)
    #expect(NodeVariables(found.text) == found)
  }

  @Test func changesAreNamed() {
    let old = variables(["SHARDKV_SYNC": "loop", "SHARDKV_HEARTBEAT": "50ms"])
    let new = variables(["SHARDKV_SYNC": "thread", "SHARDKV_HEARTBEAT": "50ms"])
    #expect(new.changes(from: old) == ["SHARDKV_SYNC"])
    #expect(NodeVariables().changes(from: old).isEmpty)
    #expect(old.names(missingIn: variables(["SHARDKV_SYNC": "thread"])) == ["SHARDKV_HEARTBEAT"])
  }

  @Test func theRecordKeepsTheRouting() {
    var record = RecordTests.cluster().record
    #expect(ClusterRecord(record.text)?.routing == nil)
    record.routing = "proxy"
    #expect(ClusterRecord(record.text) == record)
  }
}
