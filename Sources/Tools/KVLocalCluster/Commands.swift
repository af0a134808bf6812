import KVArguments

/// The command line of `shardkv-server local`.
package enum LocalCommands {
  /// - Parameter program: its name in the help.
  static func table(program: String) -> CommandLineTable {
    CommandLineTable(
      program: program,
      summary: "runs a whole cluster on this machine, to try shardkv or to test",
      examples: [
        "\(program)                 start 3 controllers and 2 groups of 3, run until Ctrl-C",
        "\(program) up --detach     start them in the background",
        "\(program) kill g1n1       kill -9 a node; 'start g1n1' brings it back",
        "\(program) add-group       add a group; shards move to it while clients keep working",
      ],
      flags: [folderFlag, portFlag], commands: commands,
      footer: """
        Nodes are named c1 c2 c3, g1n1 g1n2 g1n3, g2n1 …. Node i of group g (0: the controllers)
        uses port 71gi, 72gi for HTTP, and 73gi for Redis clients. To change their settings, set
        SHARDKV_… variables for 'up'. Nodes that start later get the same ones, until the next
        'up'.
        """)
  }

  /// One line per command, for the manual and the help of `shardkv-server`.
  package static var summary: String {
    let rows = commands.map { command in
      let left = [command.name, command.operands].filter { !$0.isEmpty }.joined(separator: " ")
      return "  " + left + String(repeating: " ", count: max(1, 20 - left.count)) + command.summary
    }
    return (["The default command is 'up'. 'local help' explains all commands."] + rows)
      .joined(separator: "\n")
  }

  private static let commands = [
    Command(
      "up", summary: "Start the cluster, or create one.",
      flags: [
        flag("detach", short: "d", help: "Run in the background."),
        flag(
          "routing", value: "redirect|proxy",
          help: "proxy: each node looks like a single Redis server. redirect, the default: like a "
            + "node of a Redis Cluster. The cluster remembers this option."),
        flag("groups", value: "N", help: "New cluster: number of data groups; 2 by default."),
        flag("replicas", value: "N", help: "New cluster: nodes per group; 3 by default."),
        flag("controllers", value: "N", help: "New cluster: number of controllers; 3 by default."),
        flag("shards", value: "N", help: "New cluster: 1 to 4096, fixed for ever; 64 by default."),
        flag(
          "tls", variable: "SHARDKV_CLUSTER_TLS",
          help: "New cluster: nodes and clients use TLS, and show certificates."),
        flag("fresh", help: "Delete the existing cluster with its data, and create a new one."),
      ]),
    Command("down", summary: "Stop all nodes; the data stays."),
    Command("status", summary: "Show the nodes' processes, then 'shardkv-cli status'."),
    Command(
      "cli", operands: "…", count: 0...Int.max,
      summary: "Run shardkv-cli with the addresses of this cluster."),
    node("kill", "Kill nodes (SIGKILL), as if their machines failed."),
    node("start", "Start nodes again."),
    node("stop", "Pause nodes (SIGSTOP)."),
    node("cont", "Resume paused nodes (SIGCONT)."),
    node(
      "restart", "Restart nodes one by one, and wait until each has caught up."),
    Command(
      "replace", operands: "NODE", count: 0...Int.max,
      summary: "Replace a node by a new one, and delete the old data."),
    Command(
      "add-group",
      summary:
        "Start another group and add it to the cluster.", flags: [dryRunFlag]),
    Command(
      "remove-group", operands: "GROUP", count: 0...Int.max,
      summary: "Move all shards off a group, then delete it.", flags: [dryRunFlag]),
    Command(
      "logs", operands: "NODE", count: 0...Int.max, summary: "Print the log of a node.",
      flags: [flag("follow", short: "f", help: "Keep printing new lines until Ctrl-C.")]),
    Command("clean", summary: "Stop everything and delete the cluster's files."),
    Command("env", summary: "Print 'export SHARDKV_ENDPOINTS=…', for shardkv-cli."),
  ]

  private static let dryRunFlag = flag("dry-run", help: "Only show what would be done.")

  private static let folderFlag = flag(
    "dir", value: "DIR", variable: "SHARDKV_CLUSTER_DIR",
    help: "Folder of the cluster. Default: shardkv/local in $XDG_STATE_HOME or ~/.local/state.")

  private static let portFlag = flag(
    "port-base", value: "PORT", default: "\(LocalPorts.standardBase)",
    variable: "SHARDKV_PORT_BASE",
    help: "New cluster: it uses the 299 ports after this one.")

  private static func node(_ name: String, _ summary: String) -> Command {
    // The names are checked later, against the nodes of the cluster.
    Command(name, operands: "NODE…", count: 0...Int.max, summary: summary)
  }

  /// Most flags have no variable: nodes read variables of the same name, and one must not delete
  /// data.
  private static func flag(
    _ name: String, short: Character? = nil, value: String? = nil, default fallback: String? = nil,
    variable: String = "", help: String
  ) -> Flag {
    Flag(name, short: short, value: value, default: fallback, variable: variable, help: help)
  }

  /// The position after the flags at `start` that choose the cluster.
  private static func endOfClusterFlags(in arguments: [String], from start: Int) -> Int {
    var place = start
    while place < arguments.count,
      let flag = [folderFlag, portFlag].first(where: {
        arguments[place].split(separator: "=").first.map(String.init) == "--\($0.name)"
      })
    {
      place += arguments[place] == "--\(flag.name)" ? 2 : 1
    }
    return place
  }

  /// Adds `up` if there is no command. After `cli` and the flags that choose the cluster, all
  /// arguments are for `shardkv-cli`.
  static func completed(_ arguments: [String]) -> [String] {
    let place = endOfClusterFlags(in: arguments, from: 0)
    // The last flag has no value.
    guard place < arguments.count else {
      return place == arguments.count ? arguments + ["up"] : arguments
    }
    var completed = arguments
    if arguments[place] == "cli" {
      let end = endOfClusterFlags(in: arguments, from: place + 1)
      if end <= arguments.count { completed.insert("--", at: end) }
    } else if arguments[place].hasPrefix("-"), !["-h", "--help"].contains(arguments[place]) {
      completed.insert("up", at: place)
    }
    return completed
  }
}
