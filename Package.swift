// swift-tools-version: 6.2
import PackageDescription

/// Every target: Swift 6 mode, existentials are spelled out. scripts/build.sh makes warnings
/// errors; here that would reach the builds of applications, too.
let settings: [SwiftSetting] = [
  .swiftLanguageMode(.v6),
  .enableUpcomingFeature("ExistentialAny"),
]

/// How much a release build optimizes a target. Most of its time goes into this.
enum Optimization: String {
  /// Every request passes through the target, so others may inline its functions.
  case inlined = "-cross-module-optimization"
  case normal = "-O"
  /// For code that no request passes through, and for tests, whose time is spent in the code that
  /// they test.
  case none = "-Onone"

  /// `scripts/build.sh --quick` sets the variable. A debug build would compile file by file, which
  /// takes longer than whole modules.
  var settings: [SwiftSetting] {
    let level = Context.environment["SHARDKV_UNOPTIMIZED"] == nil ? self : .none
    return [.unsafeFlags([level.rawValue], .when(configuration: .release))]
  }
}

/// - Parameter embedded: the folders whose files become constants of the target; `nil`: the plugin
///   `KVMakeConstants` generates no source file for it.
func target(
  _ name: String, _ dependencies: [Target.Dependency], embedded: [String]? = nil,
  _ optimization: Optimization = .normal
) -> Target {
  .target(
    name: name, dependencies: dependencies, exclude: embedded ?? [],
    swiftSettings: settings + optimization.settings,
    plugins: embedded == nil ? [] : ["KVMakeConstants"])
}

/// Targets that stand together in a folder of `Sources`, and their tests in the same of `Tests`.
func folder(_ name: String, _ targets: [Target]) -> [Target] {
  for target in targets {
    target.path = "\(target.isTest ? "Tests" : "Sources")/\(name)/\(target.name)"
  }
  return targets
}

func program(
  _ name: String, _ dependencies: [Target.Dependency], _ optimization: Optimization = .normal
) -> Target {
  .executableTarget(
    name: name, dependencies: dependencies, swiftSettings: settings + optimization.settings)
}

/// Tests may also import whatever their dependencies import.
func tests(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
  .testTarget(
    name: name, dependencies: dependencies, swiftSettings: settings + Optimization.none.settings)
}

// Libraries have the prefix KV, because names must be unique among all packages of an application.
// A target imports only the dependencies named here. TidyTests checks that, because the compiler
// accepts transitive imports.
let package = Package(
  name: "shardkv",
  products: [
    .library(name: "KVClient", targets: ["KVClient"]),
    .executable(name: "shardkv-server", targets: ["shardkv-server"]),
    .executable(name: "shardkv-cli", targets: ["shardkv-cli"]),
    .executable(name: "shardkv-proxy", targets: ["shardkv-proxy"]),
    .executable(name: "shardkv-sim", targets: ["shardkv-sim"]),
  ],
  targets: [
    [
      target("Raft", ["KVBasics", "KVRaftMessages"], .inlined),
      target("ShardCtrler", ["KVBalancing", "KVBasics", "KVSessions", "KVShardMap"]),
      target(
        "ShardKV",
        [
          "KVACL", "KVAccess", "KVBasics", "KVDataCommands", "KVEtcdMessages", "KVKeyspace",
          "KVNamespaces", "KVRDB", "KVRESP", "KVRedisCommands", "KVSavedShards", "KVSessions",
          "KVShardCommands", "KVShardMap", "KVStoreRequests",
        ], .inlined),
      target(
        "KVClient",
        [
          "KVAccess", "KVBasics", "KVClerk", "KVEtcdMessages", "KVEventLoop", "KVJSON", "KVLinks",
          "KVShardMap", "KVTLS", "KVWire",
        ]),
      program(
        "shardkv-server",
        [
          "CKVLinux", "KVACL", "KVAccess", "KVAdmin", "KVArguments", "KVBasics", "KVClerk",
          "KVClient", "KVClusterView", "KVControllerService", "KVDaemon", "KVEtcdMessages",
          "KVEventLoop", "KVHTTPAPI", "KVJSON", "KVJournal", "KVLinks", "KVLocalCluster", "KVLua",
          "KVMachines", "KVNode", "KVPorts", "KVRaftMessages", "KVRedisCommands", "KVRedisPort",
          "KVReplicaRecovery", "KVScripts", "KVServices", "KVSettings", "KVShardMap",
          "KVShardService", "KVStorage", "KVSupervisor", "KVTLS", "KVWire", "Raft",
        ]),
      program(
        "shardkv-cli",
        [
          "CKVLinux", "KVAccess", "KVArguments", "KVBackup", "KVBasics", "KVClerk", "KVClient",
          "KVClusterView", "KVDaemon", "KVEtcdMessages", "KVEventLoop", "KVJSON", "KVKeyFiles",
          "KVLiveCopy", "KVLoadGenerator", "KVMachines", "KVRDB", "KVRESP", "KVRedisCommands",
          "KVRedisSource", "KVShardMap", "KVStoreRequests", "KVTLS", "KVTransfers", "KVWire",
        ], .none),
      program(
        "shardkv-proxy",
        [
          "KVAdmin", "KVArguments", "KVBalancing", "KVBasics", "KVDaemon", "KVEventLoop", "KVHTTP",
          "KVHTTPProxy", "KVJSON", "KVLinks", "KVMongoProxy", "KVPorts", "KVProxy", "KVProxyAdmin",
          "KVProxyOptions", "KVRedisProxy", "KVSettings", "KVTLS",
        ]),
      program(
        "shardkv-sim",
        [
          "CKVLinux", "KVArguments", "KVBasics", "KVJSON", "KVMachineSimulation", "KVMachines",
          "KVSimulation", "KVTransferSimulation",
        ]),
      .plugin(name: "KVMakeConstants", capability: .buildTool(), path: "Plugins"),
      tests("CLITests", ["KVSimulation", "shardkv-cli"]),
      tests("KVClientTests", ["KVClient", "Raft"]),
      tests("ProgramTests", ["shardkv-proxy", "shardkv-server"]),
      tests("RaftTests", ["KVJSON", "Raft"]),
      tests("ReferenceTests", ["shardkv-cli", "shardkv-proxy", "shardkv-server"]),
      tests("ScenarioTests", ["KVSimulation"]),
      tests("ShardCtrlerTests", ["ShardCtrler"]),
      tests("ShardKVTests", ["KVKeyspaceFixtures", "ShardKV"]),
      tests("TidyTests", []),
    ],
    // Shared by all other targets.
    folder(
      "Base",
      [
        .systemLibrary(name: "CKVChecksums"),
        .target(name: "CKVSharedBlock"),
        target("KVAccess", ["KVBasics"], .inlined),
        target("KVBalancing", ["KVBasics", "KVChecksums"], .inlined),
        target("KVBasics", ["CKVSharedBlock"], .inlined),
        target("KVChecksums", ["CKVChecksums"], .inlined),
        target("KVJSON", ["KVBasics"], .inlined),
        tests("KVAccessTests", ["KVAccess"]),
        tests("KVBalancingTests", ["KVBalancing"]),
        tests("KVChecksumsTests", ["KVBasics", "KVChecksums"]),
        tests("KVJSONTests", ["KVJSON"]),
      ]),
    // Connections: as inputs and effects, and as sockets of the event loop.
    folder(
      "Network",
      [
        .systemLibrary(name: "CKVLinux"),
        target("KVEventLoop", ["CKVLinux", "KVAccess", "KVBasics", "KVLinks", "KVTLS"], .inlined),
        target("KVLinks", [], .inlined),
        target("KVPorts", ["KVBasics", "KVJSON", "KVLinks"], .inlined),
        target("KVTLS", ["KVBasics", "KVJSON"]),
        tests("KVEventLoopTests", ["KVEventLoop"]),
        tests("KVPortsTests", ["KVPorts"]),
        tests("KVTLSTests", ["KVDaemon", "KVEventLoop", "KVTLS"]),
      ]),
    // What nodes and clients send to each other, and what a log contains.
    folder(
      "Protocol",
      [
        target(
          "KVClerk",
          [
            "KVAccess", "KVBalancing", "KVBasics", "KVCommandList", "KVLinks", "KVSessions",
            "KVShardMap", "KVWire",
          ]),
        target("KVRaftMessages", ["KVBasics"], .inlined),
        target("KVSessions", ["KVBasics"], .inlined),
        target(
          "KVShardCommands",
          [
            "KVBasics", "KVEtcdMessages", "KVKeyspace", "KVRESP", "KVRedisCommands", "KVSessions",
            "KVShardMap",
          ], .inlined),
        target("KVShardMap", ["KVBasics", "KVChecksums"], .inlined),
        target(
          "KVStoreRequests",
          [
            "KVAccess", "KVBasics", "KVDataCommands", "KVEtcdMessages", "KVKeyspace", "KVPorts",
            "KVRDB", "KVRESP", "KVRedisCommands", "KVSavedShards", "KVShardCommands", "KVShardMap",
            "KVWire",
          ], .inlined),
        target(
          "KVWire",
          [
            "KVAccess", "KVBasics", "KVChecksums", "KVJSON", "KVRaftMessages", "KVSessions",
            "KVShardMap",
          ], .inlined),
        tests("KVClerkTests", ["KVClerk", "Raft"]),
        tests("KVSessionsTests", ["KVSessions"]),
        tests("KVShardMapTests", ["KVShardMap"]),
        tests("KVStoreRequestsTests", ["KVNodeFixtures", "KVStoreRequests"]),
        tests("KVWireTests", ["KVWire", "Raft"]),
      ]),
    // Keys in memory, and Redis' commands on them.
    folder(
      "Engine",
      [
        target(
          "KVDataCommands",
          [
            "KVBasics", "KVKeyspace", "KVRDB", "KVRESP", "KVRedisCommands", "KVSessions",
            "KVShardMap",
          ], .inlined),
        target(
          "KVKeyspace",
          [
            "CKVSharedBlock", "KVBasics", "KVRDB", "KVRESP", "KVRedisCommands", "KVSessions",
            "KVShardMap",
          ], .inlined),
        tests("KVKeyspaceFixtures", ["KVKeyspace"]),
        tests("KVKeyspaceTests", ["CKVSharedBlock", "KVKeyspace", "KVKeyspaceFixtures"]),
      ]),
    // The log and snapshots as files.
    folder(
      "Disk",
      [
        .target(name: "CKVLargeBlocks"),
        target("KVJournal", ["KVBasics", "KVChecksums", "KVRaftMessages", "KVShardMap", "Raft"]),
        target(
          "KVStorage",
          ["CKVLargeBlocks", "CKVLinux", "CKVSharedBlock", "KVBasics", "KVEventLoop", "KVJournal"],
          .inlined),
        tests("KVJournalTests", ["KVJournal", "KVSimulation", "file-fuzz"]),
        tests("KVStorageTests", ["KVStorage"]),
      ]),
    // The Redis protocol, its files, its port and its scripts.
    folder(
      "Redis",
      [
        target(
          "KVACL",
          [
            "KVAccess", "KVBasics", "KVEtcdMessages", "KVRDB", "KVRESP", "KVRedisCommands",
            "KVShardMap",
          ]),
        target("KVCommandList", ["KVRESP"], embedded: ["CommandList"]),
        target("KVLua", ["KVBasics", "KVRESP", "KVRedisCommands", "ShardKV"]),
        target("KVRDB", []),
        target("KVRESP", ["KVBasics"], .inlined),
        target(
          "KVRedisCommands", ["KVAccess", "KVBasics", "KVCommandList", "KVRESP", "KVShardMap"],
          .inlined),
        target(
          "KVRedisPort",
          [
            "KVACL", "KVAccess", "KVBasics", "KVDataCommands", "KVKeyspace", "KVLinks", "KVPorts",
            "KVRESP", "KVRedisCommands", "KVRedisSessions", "KVServerReplies", "KVShardCommands",
            "KVShardMap", "KVStoreRequests",
          ], .inlined),
        target(
          "KVRedisSessions",
          [
            "KVACL", "KVAccess", "KVBasics", "KVRESP", "KVRedisCommands", "KVServerReplies",
            "KVShardMap",
          ],
          .inlined),
        target(
          "KVScripts",
          [
            "KVAccess", "KVBasics", "KVClerk", "KVDataCommands", "KVPorts", "KVRESP",
            "KVRaftMessages", "KVRedisCommands", "KVShardCommands", "KVShardMap", "KVStoreRequests",
            "KVWire", "ShardKV",
          ], .inlined),
        target(
          "KVServerReplies", ["KVAccess", "KVBasics", "KVRESP", "KVRedisCommands", "KVShardMap"],
          .none),
        tests("KVACLTests", ["KVACL"]),
        tests("KVLuaTests", ["KVLua"]),
        tests("KVRDBTests", ["KVRDB"]),
        tests("KVRESPTests", ["KVRESP", "resp-fuzz"]),
        tests(
          "KVRedisCommandsTests", ["KVFuzzing", "KVRedisCommands", "KVRedisSessions", "ShardKV"]),
        tests("KVRedisPortTests", ["KVNodeFixtures", "KVRedisPort"]),
        tests("KVScriptsTests", ["KVNodeFixtures", "KVScripts"]),
      ]),
    // HTTP messages, and the port for status and metrics that all programs have.
    folder(
      "HTTP",
      [
        target(
          "KVAdmin", ["KVBasics", "KVHTTP", "KVJSON", "KVLinks", "KVPorts"],
          embedded: ["Dashboard"], .inlined),
        target("KVGRPC", ["KVBasics", "KVHTTP2", "KVLinks", "KVPorts"]),
        target("KVHTTP", ["KVBasics", "KVJSON"], .inlined),
        target("KVHTTP2", ["KVBasics"]),
        tests("KVGRPCTests", ["KVGRPC"]),
        tests("KVHTTPTests", ["KVHTTP"]),
      ]),
    // etcd's API, from its messages to its keys.
    folder(
      "Etcd",
      [
        target("KVEtcdMessages", ["KVBasics", "KVSessions"]),
        target(
          "KVEtcdPort",
          [
            "KVACL", "KVAccess", "KVAdmin", "KVBasics", "KVClerk", "KVEtcdMessages", "KVGRPC",
            "KVHTTP", "KVHTTP2", "KVJSON", "KVLinks", "KVPorts", "KVWire",
          ], .inlined),
        target(
          "KVEtcdService",
          ["KVBasics", "KVEtcdMessages", "KVNamespaces", "KVPorts", "KVSessions", "KVShardMap"],
          .inlined),
        target(
          "KVNamespaces",
          ["KVBasics", "KVEtcdMessages", "KVKeyspace", "KVRedisCommands", "KVSessions"], .inlined),
        tests("KVEtcdServiceTests", ["KVEtcdService", "KVNodeFixtures"]),
      ]),
    // Backups, restores, exports, imports and live copies.
    folder(
      "Transfer",
      [
        target(
          "KVBackup",
          [
            "KVBasics", "KVChecksums", "KVClerk", "KVJSON", "KVKeyspace", "KVRDB", "KVRESP",
            "KVRedisCommands", "KVSavedShards", "KVShardCommands", "KVShardMap", "KVStoreRequests",
            "KVWire",
          ]),
        target(
          "KVKeyFiles",
          [
            "KVArguments", "KVBackup", "KVBasics", "KVDataCommands", "KVJSON", "KVKeyspace",
            "KVRDB", "KVRESP", "KVRedisCommands", "KVSavedShards", "KVShardCommands", "KVShardMap",
            "KVStoreRequests", "KVWire",
          ]),
        target(
          "KVLiveCopy",
          [
            "KVBasics", "KVDataCommands", "KVJSON", "KVRDB", "KVRESP", "KVRedisCommands",
            "KVShardMap",
          ]),
        target(
          "KVRedisSource",
          [
            "KVBasics", "KVEventLoop", "KVLiveCopy", "KVRDB", "KVRESP", "KVRedisCommands",
            "KVShardMap", "KVTLS",
          ]),
        target(
          "KVSavedShards",
          ["KVBasics", "KVEtcdMessages", "KVKeyspace", "KVNamespaces", "KVRDB", "KVRedisCommands"]),
        target(
          "KVTransfers",
          [
            "KVBackup", "KVBasics", "KVClerk", "KVKeyFiles", "KVKeyspace", "KVRDB", "KVRESP",
            "KVRedisCommands", "KVSavedShards", "KVShardCommands", "KVShardMap", "KVStoreRequests",
            "KVWire",
          ]),
        tests("KVBackupTests", ["KVBackup", "ShardKV"]),
        tests("KVLiveCopyTests", ["KVArguments", "KVLiveCopy", "KVSimulation"]),
        tests("KVTransfersTests", ["KVTransferSimulation", "KVTransfers", "shardkv-cli"]),
      ]),
    // A node of the store as a value, with its services.
    folder(
      "Node",
      [
        target(
          "KVControllerService",
          [
            "KVBasics", "KVClerk", "KVJournal", "KVMachines", "KVMetrics", "KVMigration",
            "KVPlanner", "KVPorts", "KVRaftMessages", "KVServices", "KVSessions", "KVShardMap",
            "KVStoreRequests", "KVWire", "ShardCtrler",
          ]),
        target(
          "KVDiscovery",
          [
            "KVBasics", "KVClerk", "KVJournal", "KVPorts", "KVRaftMessages", "KVRedisCommands",
            "KVShardMap", "KVWire",
          ], .inlined),
        target(
          "KVHTTPAPI",
          [
            "KVACL", "KVAccess", "KVAdmin", "KVBasics", "KVClerk", "KVClusterView",
            "KVEtcdMessages", "KVEtcdPort", "KVGRPC", "KVHTTP", "KVJSON", "KVLinks", "KVPorts",
            "KVRedisCommands", "KVShardMap", "KVStoreRequests", "KVWire",
          ], embedded: ["Dashboard"]),
        target("KVMetrics", ["KVAdmin", "KVBasics", "KVRaftMessages", "KVShardMap", "KVWire"]),
        target(
          "KVMigration",
          [
            "KVBasics", "KVClerk", "KVJournal", "KVKeyspace", "KVRaftMessages", "KVShardCommands",
            "KVShardMap", "KVWire", "ShardKV",
          ]),
        target(
          "KVNode",
          [
            "KVAccess", "KVAdmin", "KVBackup", "KVBasics", "KVClerk", "KVDiscovery", "KVHTTPAPI",
            "KVJournal", "KVKeyspace", "KVLinks", "KVMetrics", "KVMigration", "KVPorts",
            "KVRaftMessages", "KVRedisCommands", "KVReplicaRecovery", "KVReports", "KVScripts",
            "KVServices", "KVShardCommands", "KVShardMap", "KVStoreRequests", "KVWire", "Raft",
            "ShardKV",
          ], .inlined),
        target(
          "KVReplicaRecovery",
          [
            "KVBasics", "KVClerk", "KVJournal", "KVRaftMessages", "KVServices", "KVShardMap",
            "KVWire", "Raft", "ShardCtrler", "ShardKV",
          ], .none),
        target(
          "KVReports",
          [
            "KVAdmin", "KVBasics", "KVDiscovery", "KVMachines", "KVMetrics", "KVPorts",
            "KVRaftMessages", "KVRedisCommands", "KVShardMap", "KVWire", "ShardKV",
          ], .none),
        target(
          "KVServices",
          [
            "KVACL", "KVAccess", "KVBasics", "KVClerk", "KVDataCommands", "KVDiscovery",
            "KVHTTPAPI", "KVJournal", "KVLinks", "KVMachines", "KVMetrics", "KVMigration",
            "KVPorts", "KVRaftMessages", "KVRedisPort", "KVScripts", "KVShardMap",
            "KVStoreRequests", "KVWire", "Raft", "ShardCtrler", "ShardKV",
          ], .inlined),
        target(
          "KVShardService",
          [
            "KVBackup", "KVBalancing", "KVBasics", "KVClerk", "KVDataCommands", "KVDiscovery",
            "KVEtcdMessages", "KVEtcdService", "KVJSON", "KVJournal", "KVKeyspace", "KVLinks",
            "KVMetrics", "KVMigration", "KVNamespaces", "KVPorts", "KVRESP", "KVRaftMessages",
            "KVRedisCommands", "KVRedisPort", "KVReports", "KVSavedShards", "KVScripts",
            "KVServices", "KVSessions", "KVShardCommands", "KVShardMap", "KVStoreRequests",
            "KVTransactions", "KVWire", "ShardKV",
          ], .inlined),
        target(
          "KVTransactions",
          [
            "KVBasics", "KVClerk", "KVDataCommands", "KVJSON", "KVKeyspace", "KVLinks", "KVMetrics",
            "KVPorts", "KVRESP", "KVRedisCommands", "KVShardCommands", "KVShardMap",
            "KVStoreRequests", "KVWire", "ShardKV",
          ], .inlined),
        tests("KVHTTPAPITests", ["KVHTTPAPI", "Raft", "ShardKV"]),
        tests("KVMetricsTests", ["KVMetrics", "KVProxyAdmin", "KVReports"]),
        tests("KVNodeFixtures", ["KVSimulation"]),
        tests("KVNodeTests", ["KVNode", "KVNodeFixtures"]),
        tests("KVShardServiceTests", ["KVNodeFixtures", "KVShardService"]),
      ]),
    // Machines that form, grow and heal a cluster by themselves.
    folder(
      "Machines",
      [
        target("KVMachines", ["KVBasics", "KVJSON", "KVShardMap"]),
        target("KVPlanner", ["KVBasics", "KVMachines", "KVShardMap", "KVWire"]),
        target(
          "KVSupervisor",
          [
            "KVAccess", "KVBasics", "KVClerk", "KVLinks", "KVMachines", "KVPorts", "KVServices",
            "KVShardMap", "KVWire",
          ]),
        tests("KVMachinesTests", ["KVMachineSimulation", "KVMachines"]),
      ]),
    // The load balancer and database proxy.
    folder(
      "Proxy",
      [
        target(
          "KVHTTPProxy",
          ["KVAccess", "KVBalancing", "KVBasics", "KVHTTP", "KVLinks", "KVPorts", "KVProxy"],
          .inlined),
        target(
          "KVMongoProxy",
          ["KVAccess", "KVBalancing", "KVBasics", "KVChecksums", "KVJSON", "KVLinks", "KVProxy"],
          .inlined),
        target(
          "KVProxy", ["KVAdmin", "KVBalancing", "KVBasics", "KVJSON", "KVLinks", "KVPorts"],
          .inlined),
        target(
          "KVProxyAdmin",
          [
            "KVAdmin", "KVBalancing", "KVBasics", "KVHTTP", "KVJSON", "KVLinks", "KVPorts",
            "KVProxy",
          ], embedded: ["Dashboard"], .none),
        target(
          "KVProxyOptions",
          [
            "KVAccess", "KVArguments", "KVBalancing", "KVBasics", "KVHTTPProxy", "KVMongoProxy",
            "KVProxy", "KVRedisProxy", "KVSettings",
          ], .none),
        target(
          "KVRedisProxy",
          [
            "KVAccess", "KVAdmin", "KVBalancing", "KVBasics", "KVCommandList", "KVLinks", "KVPorts",
            "KVProxy", "KVRESP", "KVRedisCommands", "KVRedisSessions", "KVShardMap",
          ], .inlined),
        tests("KVProxyAdminTests", ["KVProxyAdmin"]),
        tests("KVProxyOptionsTests", ["KVProxyOptions"]),
        tests("KVProxyTests", ["KVHTTPProxy", "KVMongoProxy", "KVProxy"]),
        tests("KVRedisProxyTests", ["KVRedisProxy"]),
      ]),
    // Shared by the programs: command lines, settings, logs, views of a cluster.
    folder(
      "Tools",
      [
        target("KVArguments", [], .none),
        target(
          "KVClusterView",
          [
            "KVBasics", "KVClerk", "KVJSON", "KVMachines", "KVRaftMessages", "KVShardMap", "KVWire",
          ], .none),
        target(
          "KVDaemon", ["KVArguments", "KVBasics", "KVPorts", "KVSettings", "KVTLS"], embedded: [],
          .none),
        target(
          "KVLoadGenerator", ["KVBasics", "KVClerk", "KVClient", "KVJSON", "KVShardMap", "KVWire"]),
        target("KVLocalCluster", ["KVArguments", "KVBasics", "KVDaemon", "KVSettings"], .none),
        target(
          "KVSettings", ["KVAccess", "KVArguments", "KVBasics", "KVJSON", "KVShardMap"], .none),
        tests("KVArgumentsTests", ["KVArguments"]),
        tests("KVDaemonTests", ["KVDaemon"]),
        tests("KVLocalClusterTests", ["KVLocalCluster"]),
        tests("KVSettingsTests", ["KVSettings"]),
      ]),
    // Simulated clusters and fuzzers.
    folder(
      "Testing",
      [
        target("KVFuzzing", ["KVArguments", "KVBasics"]),
        target(
          "KVMachineSimulation",
          ["KVBasics", "KVMachines", "KVPlanner", "KVShardMap", "KVSupervisor", "KVWire"]),
        target(
          "KVSimulation",
          [
            "KVBackup", "KVBasics", "KVChecksums", "KVClerk", "KVClusterView",
            "KVControllerService",
            "KVDataCommands", "KVEtcdMessages", "KVEtcdPort", "KVJSON", "KVJournal", "KVLinks",
            "KVNode", "KVPorts", "KVRESP", "KVRaftMessages", "KVRedisCommands", "KVRedisPort",
            "KVReplicaRecovery", "KVSavedShards", "KVScripts", "KVServices", "KVSessions",
            "KVShardCommands", "KVShardMap", "KVShardService", "KVStoreRequests", "KVWire", "Raft",
            "ShardKV",
          ]),
        target(
          "KVTransferSimulation",
          [
            "KVBackup", "KVBasics", "KVClerk", "KVEtcdMessages", "KVKeyFiles", "KVRDB", "KVRESP",
            "KVRedisCommands", "KVShardMap", "KVSimulation", "KVStoreRequests", "KVTransfers",
          ], .none),
        program(
          "file-fuzz",
          [
            "KVBasics", "KVChecksums", "KVControllerService", "KVDataCommands", "KVEtcdMessages",
            "KVEtcdPort", "KVFuzzing", "KVGRPC", "KVHTTP2", "KVJSON", "KVJournal", "KVKeyspace",
            "KVLinks", "KVLiveCopy", "KVNode", "KVPorts", "KVRDB", "KVRESP", "KVRaftMessages",
            "KVRedisCommands", "KVReplicaRecovery", "KVSavedShards", "KVServices", "KVSessions",
            "KVShardCommands", "KVShardMap", "KVShardService", "KVStoreRequests", "Raft",
            "ShardCtrler", "ShardKV",
          ]),
        program("resp-fuzz", ["KVBasics", "KVFuzzing", "KVRESP"]),
        program("shardkv-client-bench", ["KVClient"]),
        tests("KVSimulationTests", ["KVSimulation"]),
      ]),
  ].flatMap { $0 }
)

// SHARDKV_TARGETS names programs or tests: the package then has only them and their dependencies.
// So one `swift build` builds several programs; `--product` takes only one.
if let names = Context.environment["SHARDKV_TARGETS"]?.split(separator: " ").map(String.init),
  !names.isEmpty
{
  var needed = Set(names)
  var left = names
  while let name = left.popLast(), let target = package.targets.first(where: { $0.name == name }) {
    for case .byNameItem(let other, _) in target.dependencies where needed.insert(other).inserted {
      left.append(other)
    }
  }
  package.targets.removeAll { $0.type != .plugin && !needed.contains($0.name) }
  package.products.removeAll { !names.contains($0.name) }
}
