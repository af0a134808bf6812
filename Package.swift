// swift-tools-version: 6.2
import PackageDescription

/// Every target: Swift 6 mode, warnings are errors, existentials are spelled out.
let settings: [SwiftSetting] = [
  .swiftLanguageMode(.v6),
  .enableUpcomingFeature("ExistentialAny"),
  .treatAllWarnings(as: .error),
]

/// How much a release build optimizes a target. Most of its time goes into this.
enum Optimization: String {
  /// Every request passes through the target, so others may inline its functions.
  case inlined = "-cross-module-optimization"
  case normal = "-O"
  /// For code that no request passes through, and for tests, whose time is spent in the code that
  /// they test.
  case none = "-Onone"

  var settings: [SwiftSetting] { [.unsafeFlags([rawValue], .when(configuration: .release))] }
}

/// - Parameter embedded: the folders whose files become constants of the target; `nil`: the plugin
///   `MakeConstants` generates no source file for it.
func target(
  _ name: String, _ dependencies: [Target.Dependency], embedded: [String]? = nil,
  _ optimization: Optimization = .normal
) -> Target {
  .target(
    name: name, dependencies: dependencies, exclude: embedded ?? [],
    swiftSettings: settings + optimization.settings,
    plugins: embedded == nil ? [] : ["MakeConstants"])
}

/// Targets that stand together in a folder of `Sources`.
func folder(_ name: String, _ targets: [Target]) -> [Target] {
  for target in targets { target.path = "Sources/\(name)/\(target.name)" }
  return targets
}

func program(
  _ name: String, _ dependencies: [Target.Dependency], _ optimization: Optimization = .normal
) -> Target {
  .executableTarget(
    name: name, dependencies: dependencies, swiftSettings: settings + optimization.settings)
}

func tests(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
  .testTarget(
    name: name, dependencies: dependencies, swiftSettings: settings + Optimization.none.settings)
}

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
      target("Raft", ["Basics"], .inlined),
      target("ShardCtrler", ["Basics", "ShardMap", "Sessions", "Balancing"]),
      target(
        "ShardKV",
        [
          "Basics", "CSharedBlock", "EtcdMessages", "RDB", "RESP", "RedisCommands", "ShardMap",
          "Sessions",
        ], .inlined
      ),
      target(
        "KVClient",
        [
          "Access", "Basics", "EtcdMessages", "Links", "ShardMap", "Wire", "Clerk", "EventLoop",
          "TLS",
        ]),
      program(
        "shardkv-server",
        [
          "Access", "Admin", "Arguments", "Basics", "Clerk", "ClusterView", "ControllerService",
          "Daemon", "EtcdMessages", "EventLoop", "HTTPAPI", "Journal", "KVClient", "Links",
          "LocalCluster", "Lua", "NodeParts", "Ports", "Raft", "RedisCommands", "RedisPort",
          "ReplicaRecovery", "Scripts", "Services", "Settings", "ShardKVServer", "ShardMap",
          "ShardService", "Storage", "TLS", "Wire",
        ]),
      program(
        "shardkv-cli",
        [
          "Access", "Arguments", "Backup", "Basics", "CLinux", "Clerk", "ClusterView",
          "Daemon", "EtcdMessages", "EventLoop", "KVClient", "KeyFiles", "LiveCopy",
          "LoadGenerator", "RDB", "RESP", "RedisCommands", "RedisSource", "ShardKV", "ShardMap",
          "StoreRequests", "TLS", "Transfers", "Wire",
        ], .none),
      program(
        "shardkv-proxy",
        [
          "Admin", "Arguments", "Balancing", "Basics", "Daemon", "EventLoop", "Ports", "HTTP",
          "HTTPProxy", "Links", "MongoProxy", "Proxy", "ProxyAdmin", "ProxyOptions", "RedisProxy",
          "Settings", "TLS",
        ]),
      program("shardkv-sim", ["Arguments", "Basics", "Simulation", "TransferSimulation"]),
      .plugin(name: "MakeConstants", capability: .buildTool(), path: "Plugins"),
    ],
    // Shared by all other targets.
    folder(
      "Base",
      [
        target("Basics", ["CSharedBlock"], .inlined),
        .systemLibrary(name: "CChecksums"),
        target("Checksums", ["CChecksums"], .inlined),
        target("Access", ["Basics"], .inlined),
        target("Balancing", ["Basics", "Checksums"], .inlined),
        target("ShardMap", ["Basics", "Checksums"], .inlined),
        target("Sessions", ["Basics"], .inlined),
        target("EtcdMessages", ["Basics", "Sessions"]),
        .target(name: "CSharedBlock"),
      ]),
    // Connections: as inputs and effects, and as sockets of the event loop.
    folder(
      "Network",
      [
        target("Links", [], .inlined),
        target("Ports", ["Basics", "Links"], .inlined),
        .systemLibrary(name: "CLinux"),
        target("TLS", ["Basics"]),
        target("EventLoop", ["Access", "Basics", "CLinux", "Links", "TLS"], .inlined),
      ]),
    // The files and messages of a store, routing and backups.
    folder(
      "Store",
      [
        target("Journal", ["Basics", "Checksums", "ShardMap", "Raft"]),
        target("Storage", ["Basics", "CLinux", "CSharedBlock", "Journal", "EventLoop"], .inlined),
        target(
          "Wire", ["Access", "Basics", "Checksums", "ShardMap", "Sessions", "Raft"], .inlined),
        target(
          "Clerk",
          [
            "Access", "Basics", "Links", "ShardMap", "Sessions", "Balancing", "Wire",
            "RedisCommands",
          ]),
        target("ClusterView", ["Basics", "Clerk", "Raft", "ShardMap", "Wire"], .none),
        target("Backup", ["Basics", "Checksums", "RedisCommands", "ShardKV", "ShardMap", "Wire"]),
        target(
          "Cuts",
          ["Basics", "Clerk", "RDB", "RESP", "ShardKV", "ShardMap", "StoreRequests", "Wire"]),
        target("LiveCopy", ["Basics", "RDB", "RESP", "RedisCommands", "ShardKV", "ShardMap"]),
        target(
          "RedisSource",
          ["Basics", "EventLoop", "LiveCopy", "RDB", "RESP", "RedisCommands", "ShardMap", "TLS"]),
        target(
          "KeyFiles",
          [
            "Arguments", "Backup", "Basics", "RDB", "RESP", "RedisCommands", "ShardKV", "ShardMap",
            "StoreRequests", "Wire",
          ]),
        target(
          "Transfers",
          [
            "Backup", "Basics", "Clerk", "Cuts", "KeyFiles", "RDB", "RESP", "RedisCommands",
            "ShardKV", "ShardMap", "StoreRequests", "Wire",
          ]),
        target(
          "StoreRequests",
          [
            "Access", "Basics", "EtcdMessages", "RDB", "RESP", "RedisCommands", "ShardKV",
            "ShardMap",
          ],
          .inlined),
      ]),
    // The Redis protocol, its files and its commands.
    folder(
      "Redis",
      [
        target("RESP", ["Basics"], .inlined),
        target("RDB", []),
        target(
          "RedisCommands", ["Access", "Basics", "RESP", "ShardMap"], embedded: ["CommandList"],
          .inlined),
        target("ServerReplies", ["RESP", "RedisCommands", "ShardMap"], .none),
        target(
          "RedisSessions",
          ["Access", "Basics", "RESP", "RedisCommands", "ServerReplies", "ShardMap"], .inlined),
      ]),
    // HTTP messages, and the port for status and metrics that all programs have.
    folder(
      "HTTP",
      [
        target("HTTP", ["Basics"], .inlined),
        target("HTTP2", ["Basics"]),
        target("GRPC", ["Basics", "HTTP2", "Links", "Ports"]),
        target(
          "Admin", ["Basics", "Ports", "HTTP", "Links"], embedded: ["Dashboard"], .inlined),
      ]),
    // A node of the store: the server as a value, its ports, scripts and metrics.
    folder(
      "Node",
      [
        target("Metrics", ["Admin", "Basics", "Raft", "ShardMap", "Wire"]),
        target(
          "RedisPort",
          [
            "Access", "Basics", "Links", "Ports", "RESP", "RedisCommands", "RedisSessions",
            "ServerReplies", "ShardKV", "ShardMap", "StoreRequests",
          ], .inlined),
        target(
          "HTTPAPI",
          [
            "Access", "Admin", "Basics", "Clerk", "ClusterView", "EtcdFront", "EtcdMessages",
            "GRPC", "HTTP2", "Ports", "HTTP", "Links", "NodeParts", "RedisCommands", "ShardMap",
            "StoreRequests", "Wire",
          ], embedded: ["Dashboard"]),
        target("EtcdFront", ["Basics", "Clerk", "EtcdMessages", "Wire"]),
        target("Lua", ["Basics", "RESP", "RedisCommands", "ShardKV"]),
        target(
          "NodeParts",
          [
            "Basics", "Clerk", "Ports", "Raft", "RedisCommands", "ShardKV", "ShardMap",
            "StoreRequests", "Wire",
          ], .inlined),
        target(
          "Discovery",
          [
            "Basics", "Clerk", "Journal", "NodeParts", "Ports", "Raft", "RedisCommands", "ShardMap",
            "Wire",
          ], .inlined),
        target(
          "Reports",
          [
            "Admin", "Basics", "Discovery", "Metrics", "NodeParts", "Ports", "Raft",
            "RedisCommands", "ShardKV", "ShardMap", "Wire",
          ], .none),
        target(
          "ReplicaRecovery",
          [
            "Basics", "Clerk", "Journal", "NodeParts", "Raft", "Services", "ShardCtrler", "ShardKV",
            "ShardMap", "Wire",
          ], .none),
        target(
          "Migration",
          ["Basics", "Clerk", "Journal", "NodeParts", "Raft", "ShardKV", "ShardMap", "Wire"], .none),
        target(
          "Scripts",
          [
            "Basics", "Clerk", "Ports", "NodeParts", "RESP", "Raft", "RedisCommands", "ShardKV",
            "ShardMap", "StoreRequests", "Wire",
          ], .inlined),
        target(
          "Transactions",
          [
            "Basics", "Clerk", "Links", "Metrics", "NodeParts", "Ports", "RESP", "RedisCommands",
            "ShardKV", "ShardMap", "StoreRequests", "Wire",
          ], .inlined),
        target(
          "Services",
          [
            "Access", "Basics", "Clerk", "Ports", "HTTPAPI", "Journal", "Links", "Metrics",
            "NodeParts", "Raft", "RedisPort", "Scripts", "ShardCtrler", "ShardKV", "ShardMap",
            "StoreRequests", "Wire",
          ], .inlined),
        target(
          "ControllerService",
          [
            "Basics", "Clerk", "Ports", "Journal", "Metrics", "NodeParts", "Raft", "Services",
            "Sessions", "ShardCtrler", "ShardMap", "Wire",
          ], .none),
        target(
          "ShardService",
          [
            "Backup", "Balancing", "Basics", "Clerk", "Cuts", "Discovery", "EtcdMessages",
            "Journal", "Links", "Metrics", "Migration", "NodeParts", "Ports", "RESP", "Raft",
            "RedisCommands", "RedisPort", "Reports", "Scripts", "Services", "Sessions", "ShardKV",
            "ShardMap", "StoreRequests", "Transactions", "Wire",
          ], .inlined),
        target(
          "ShardKVServer",
          [
            "Access", "Admin", "Backup", "Basics", "Clerk", "HTTPAPI", "Journal", "Links",
            "Metrics", "NodeParts", "Ports", "Raft", "RedisCommands", "ReplicaRecovery", "Reports",
            "Scripts", "Services", "ShardKV", "ShardMap", "StoreRequests", "Wire",
          ], .inlined),
      ]),
    // The load balancer and database proxy.
    folder(
      "Proxy",
      [
        target("Proxy", ["Admin", "Balancing", "Basics", "Ports", "Links"], .inlined),
        target(
          "HTTPProxy", ["Access", "Balancing", "Basics", "Ports", "HTTP", "Links", "Proxy"],
          .inlined),
        target(
          "MongoProxy", ["Access", "Balancing", "Basics", "Checksums", "Links", "Proxy"], .inlined),
        target(
          "RedisProxy",
          [
            "Access", "Admin", "Balancing", "Basics", "Links", "Ports", "Proxy", "RESP",
            "RedisCommands", "RedisSessions", "ShardMap",
          ], .inlined),
        target(
          "ProxyAdmin", ["Admin", "Balancing", "Basics", "Ports", "HTTP", "Links", "Proxy"],
          embedded: ["Dashboard"], .none),
        target(
          "ProxyOptions",
          [
            "Access", "Arguments", "Balancing", "Basics", "HTTPProxy", "MongoProxy", "Proxy",
            "RedisProxy", "Settings",
          ], .none),
      ]),
    // Shared by the programs: command lines, settings, logs, the cluster on one machine.
    folder(
      "Tools",
      [
        target("Arguments", [], .none),
        target("Settings", ["Access", "Arguments", "Basics", "ShardMap"], .none),
        target(
          "Daemon", ["Arguments", "Basics", "Ports", "Settings", "TLS"], embedded: [],
          .none),
        target("LocalCluster", ["Arguments", "Basics", "Daemon", "Settings"], .none),
      ]),
    // Simulated clusters, fuzzers, and the load generator of `shardkv-cli bench`.
    folder(
      "Testing",
      [
        target(
          "Simulation",
          [
            "Backup", "Basics", "Checksums", "Clerk", "ControllerService", "Cuts", "EtcdFront",
            "EtcdMessages", "Journal", "Links", "NodeParts", "RESP", "Raft", "RedisCommands",
            "RedisPort", "ReplicaRecovery", "Scripts", "Services", "Sessions", "ShardKV",
            "ShardKVServer", "ShardMap", "ShardService", "StoreRequests", "Wire",
          ]),
        target(
          "TransferSimulation",
          [
            "Backup", "Basics", "Clerk", "EtcdMessages", "KeyFiles", "RDB", "RESP", "RedisCommands",
            "ShardMap", "Simulation", "StoreRequests", "Transfers",
          ], .none),
        target("LoadGenerator", ["Basics", "Clerk", "KVClient", "ShardMap", "Wire"]),
        target("Fuzzing", ["Arguments", "Basics"]),
        program("resp-fuzz", ["Basics", "Fuzzing", "RESP"]),
        program(
          "file-fuzz",
          [
            "Basics", "Checksums", "ControllerService", "EtcdFront", "EtcdMessages", "Fuzzing",
            "GRPC", "HTTP2", "Journal", "Links", "LiveCopy", "Ports", "RDB", "RESP", "Raft",
            "RedisCommands", "ReplicaRecovery", "Services", "Sessions", "ShardCtrler", "ShardKV",
            "ShardKVServer", "ShardMap", "ShardService", "StoreRequests",
          ]),
      ]),
    [
      tests(
        "ShardKVServerTests",
        [
          "Access", "Backup", "Basics", "Clerk", "ControllerService", "Journal", "Links",
          "NodeParts", "Ports", "RESP", "Raft", "RedisCommands", "RedisPort", "ReplicaRecovery",
          "Scripts", "Services", "Sessions", "ShardKV", "ShardKVServer", "ShardMap", "ShardService",
          "Simulation", "StoreRequests", "Transactions", "Wire",
        ]),
      tests(
        "ServicePartsTests",
        [
          "Access", "Basics", "Clerk", "EtcdMessages", "Journal", "Links", "Migration", "NodeParts",
          "Ports", "Raft", "RedisCommands", "Scripts", "Services", "Sessions", "ShardKV",
          "ShardMap", "ShardService", "Simulation", "StoreRequests", "Transactions", "Wire",
        ]),
      tests("AccessTests", ["Access"]),
      tests("ChecksumsTests", ["Checksums", "Basics"]),
      tests("ArgumentsTests", ["Arguments"]),
      tests("SettingsTests", ["Access", "Settings", "Arguments", "Basics"]),
      tests("RESPTests", ["RESP", "resp-fuzz", "Basics"]),
      tests("RDBTests", ["RDB"]),
      tests("HTTPTests", ["HTTP", "Basics"]),
      tests("GRPCTests", ["GRPC", "HTTP2", "Links", "Ports"]),
      tests(
        "HTTPAPITests",
        [
          "HTTP2", "HTTPAPI", "Access", "Admin", "Basics", "Clerk", "Ports", "HTTP", "Links",
          "Raft", "ShardMap", "Wire", "RedisCommands", "ShardKV", "StoreRequests",
        ]),
      tests(
        "RedisCommandsTests",
        [
          "Access", "Basics", "Fuzzing", "RESP", "RedisCommands", "RedisSessions", "ServerReplies",
          "ShardKV", "ShardMap",
        ]),
      tests(
        "LuaTests", ["Lua", "Basics", "RESP", "RedisCommands", "ShardKV", "ShardMap"]),
      tests("PortsTests", ["Basics", "Ports", "Links"]),
      tests("ClerkTests", ["Basics", "Links", "ShardMap", "Sessions", "Raft", "Wire", "Clerk"]),
      tests(
        "WireTests", ["Access", "Basics", "Checksums", "ShardMap", "Sessions", "Raft", "Wire"]),
      tests(
        "MetricsTests",
        [
          "Admin", "Balancing", "Basics", "Metrics", "Proxy", "ProxyAdmin", "Raft", "Reports",
          "Sessions", "ShardMap", "Wire",
        ]),
      tests("BackupTests", ["Backup", "Basics", "ShardKV", "ShardMap"]),
      tests("ShardMapTests", ["ShardMap", "Basics"]),
      tests("SessionsTests", ["Sessions", "Basics"]),
      tests(
        "ShardKVTests",
        ["EtcdMessages", "ShardKV", "RESP", "RedisCommands", "Sessions", "ShardMap", "Basics"]),
      tests("BalancingTests", ["Balancing", "Basics", "Checksums"]),
      tests("ShardCtrlerTests", ["ShardCtrler", "ShardMap", "Sessions", "Basics"]),
      tests(
        "KVClientTests",
        [
          "Basics", "Clerk", "EtcdMessages", "EventLoop", "KVClient", "Links", "Raft", "Sessions",
          "ShardMap", "Wire",
        ]
      ),
      tests("TidyTests", []),
      tests("TLSTests", ["Basics", "Daemon", "EventLoop", "Links", "TLS"]),
      tests("DaemonTests", ["Arguments", "Daemon", "Settings"]),
      tests("ServerTests", ["shardkv-server", "Basics", "EventLoop", "TLS"]),
      tests(
        "ReloadTests",
        [
          "shardkv-proxy", "shardkv-server", "Access", "Arguments", "Basics", "Daemon", "Proxy",
          "Services", "Settings", "Wire",
        ]),
      tests("EventLoopTests", ["Access", "Basics", "EventLoop", "Links"]),
      tests("RaftTests", ["Basics", "Raft"]),
      tests(
        "SimulationTests",
        [
          "Basics", "Clerk", "ControllerService", "EtcdMessages", "Journal", "Links", "Raft",
          "ReplicaRecovery", "Services", "ShardKVServer", "ShardMap", "ShardService", "Simulation",
          "Wire",
        ]),
      tests(
        "StorageTests",
        ["Basics", "CSharedBlock", "EventLoop", "ShardMap", "Raft", "Journal", "Storage"]),
      tests(
        "ScenarioTests",
        [
          "Balancing", "Basics", "Checksums", "Clerk", "NodeParts", "RESP", "Raft", "RedisPort",
          "Sessions", "ShardKVServer", "ShardMap", "Simulation", "Wire",
        ]),
      tests(
        "JournalTests",
        ["Basics", "ShardMap", "Raft", "Journal", "Simulation", "file-fuzz"]),
      tests(
        "ProxyTests",
        [
          "Access", "Balancing", "Basics", "Checksums", "Ports", "HTTP", "HTTPProxy", "Links",
          "MongoProxy", "Proxy",
        ]),
      tests(
        "ProxyAdminTests",
        ["ProxyAdmin", "Admin", "Balancing", "Basics", "Ports", "HTTP", "Links", "Proxy"]),
      tests(
        "ProxyOptionsTests",
        [
          "Access", "Arguments", "Balancing", "Basics", "HTTPProxy", "MongoProxy", "Proxy",
          "ProxyOptions", "RedisProxy", "Settings",
        ]),
      tests(
        "RedisProxyTests",
        [
          "Access", "Balancing", "Basics", "Links", "Proxy", "RESP", "RedisCommands", "RedisProxy",
          "RedisSessions",
        ]),
      tests(
        "ReferenceTests",
        [
          "shardkv-cli", "shardkv-proxy", "shardkv-server", "Arguments", "LocalCluster",
          "ProxyOptions", "RedisCommands", "Settings",
        ]),
      tests("LocalClusterTests", ["LocalCluster", "Arguments", "Basics", "Daemon"]),
      tests(
        "CLITests",
        [
          "Arguments", "Backup", "Basics", "Clerk", "ClusterView", "Cuts", "KVClient", "KeyFiles",
          "LiveCopy", "LoadGenerator", "RDB", "RESP", "Raft", "RedisCommands", "RedisPort",
          "Sessions",
          "ShardKV", "ShardMap", "Simulation", "StoreRequests", "Transfers", "Wire", "shardkv-cli",
        ]),
    ],
  ].flatMap { $0 }
)

// SHARDKV_TARGETS names programs or tests: the package then has only them and their dependencies.
// So one `swift build` builds several programs; `--product` takes only one.
if let names = Context.environment["SHARDKV_TARGETS"]?.split(separator: " ").map(String.init) {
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
