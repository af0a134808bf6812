import Glibc
import KVArguments
import Testing

@testable import KVDaemon

/// What the settings of nodes on one machine say of their cluster.
struct InstalledNodesTests {
  private static func controllers(_ files: [String: String], isEncrypted: Bool = false) throws
    -> [String]
  {
    var template = Array("/tmp/shardkv-nodes-XXXXXX".utf8CString)
    let folder = String(cString: try #require(mkdtemp(&template)))
    defer {
      for name in files.keys { unlink("\(folder)/\(name)") }
      rmdir(folder)
    }
    for (name, text) in files {
      let descriptor = open("\(folder)/\(name)", O_WRONLY | O_CREAT, 0o600)
      EventLog.put(text, on: descriptor)
      close(descriptor)
    }
    return try InstalledNodes.controllers(in: folder, isEncrypted: isEncrypted)
  }

  @Test func theirControllersAreFound() throws {
    let files = [
      "c.toml": "http.address = \"0.0.0.0:7201\"\n",
      "g1.toml": "cluster.controllers = [\"10.0.0.1:7101\", \"10.0.0.2:7101\"]\n",
      "g2.toml": "[cluster]\ncontrollers = \"10.0.0.2:7101,10.0.0.4:7101\"\n",
      "proxy.toml": "[proxy]\ncluster-nodes = [\"10.0.0.9:6379\"]\n",
      "g1.toml.old": "cluster.controllers = [\"10.0.0.8:7101\"]\n",
    ]
    #expect(try Self.controllers(files) == ["10.0.0.1:7101", "10.0.0.2:7101", "10.0.0.4:7101"])
    #expect(try Self.controllers([:]) == [])
    #expect(try Self.controllers(["c.toml": "[cluster]\ncontrollers = 7\n"]) == [])
  }

  @Test func aMachineIsReachedAtTheAddressesOfItsCertificates() throws {
    let files = ["machine.env": "# SHARDKV_ADVERTISE=x:1\r\n SHARDKV_JOIN = \"A, b:8100\" \r\n"]
    #expect(try Self.controllers(files) == ["127.0.0.1:7100"])
    #expect(try Self.controllers(files, isEncrypted: true) == ["a:7100", "b:8100"])
    #expect(
      try Self.controllers(["machine.env": "SHARDKV_LISTEN=0.0.0.0:8100"]) == ["127.0.0.1:8100"])
  }

  @Test func nodesOfTwoClustersNeedAChoice() {
    #expect(throws: UsageError.self) {
      try Self.controllers([
        "a.toml": "cluster.controllers = [\"10.0.0.1:7101\"]\n",
        "b.toml": "cluster.controllers = [\"10.0.0.2:7101\"]\n",
      ])
    }
  }
}
