import KVArguments
import KVSettings

/// The command line of `start`.
enum StartOptions {
  static let command = Command(
    "start", summary: "Run this machine as a part of a cluster, or as a store of its own.",
    flags: flags + ServerSettings.runFlags.filter { $0.name != "controllers" }.map(described) + [
      testFlag
    ],
    details: """
        Use the same command on every machine and at every start. The machines of --join found the
        cluster when all of them run; other machines join it. The controllers decide which replicas
        each machine runs, and replace those of lost machines: see 'shardkv-cli machines'.
        Without --join the machine is a store of its own on loopback, with one copy of the data.
        Clients use ports 6379 (Redis) and 7200 (HTTP, etcd), and the routing is proxy by default.
        Nodes use ports 7100 to 7399. Beyond loopback they must log in, with --node-password-file or
        with certificates.
        A line that begins with 'ready' appears on stdout when the machine serves clients. Signals
        and exit codes are those of 'run', whose settings apply to all replicas.
        Example: shardkv-server start --join a,b,c --zone z --data DIR --node-password-file FILE
      """)

  /// Those that `run` does not have, or has with another meaning.
  static let flags = [
    Flag(
      "join", value: "HOST[:PORT],…",
      help: "The machines that found the cluster, at least three; or any that belong to it."),
    Flag(
      "zone", value: "NAME",
      help: "Machines of a zone may fail together, so the replicas of a group go to different ones."
    ),
    Flag(
      "groups", value: "N|auto", default: "1",
      help:
        "At the founding: the number of shard groups. auto uses all cores, and adds groups with "
        + "new machines."),
    Flag(
      "replicas", value: "N",
      help: "At the founding: the replicas of each group. Default: 3, or 1 without --join."),
    Flag(
      "shards", value: "N",
      help:
        "At the founding: the number of shards, which can never change. Default: 64, or 256 for "
        + "auto and for more than 8 groups."),
    Flag(
      "mapping", value: "NAME",
      help:
        "At the founding: with 'databases', each of the databases 1 to 15 stays in one group, and "
        + "only database 0 is spread. It can never change. Default: slots, which spreads all."),
    Flag(
      "cores", value: "N",
      help: "The cores to use; a data replica takes two. Default: all that this process may use."),
    Flag(
      "cluster-id", value: "HEX16",
      help: "Join only the cluster with this id, which the log names, and never found one."),
    Flag(
      "adopt",
      help: "Take over the stopped replicas in --data that were created by hand. Each keeps its "
        + "ports, and its file in /etc/shardkv."),
  ]

  /// With these, `start` tells a replica about its machine.
  static let replicaFlags = [
    Flag("machine-file", value: "FILE", variable: "", help: "Set by 'start': the machine's file."),
    Flag(
      "machine-redis", value: "HOST:PORT", variable: "", help: "Set by 'start': its Redis port."),
    Flag("machine-http", value: "HOST:PORT", variable: "", help: "Set by 'start': its HTTP port."),
    Flag("machine-run", value: "ID", variable: "", help: "Set by 'start': its run_id for INFO."),
  ]

  private static let meanings = [
    "data": "Folder for all replicas of this machine. Default: \(MachineFolder.usualName).",
    "listen":
      "Address of the supervisor. Replicas listen on the same host, at higher ports. Default: "
      + "port 7100 of all addresses, or of loopback if --join names no other host.",
    "advertise":
      "HOST:PORT at which other machines reach the supervisor. Default: its entry in --join, "
      + "or the address from which they see it connect.",
    "redis-listen": "Address for Redis clients. Default: port 6379 of the host in --listen.",
    "http-listen": "Address for HTTP and etcd clients. Default: 100 above the port of --listen, on "
      + "loopback unless clients must log in.",
    "memory-max":
      "Memory for all processes of this machine. Default: that of the machine or container.",
  ]

  private static func described(_ flag: Flag) -> Flag {
    var flag = flag
    flag.help = meanings[flag.name] ?? flag.help
    if flag.name == "advertise" { flag.placeholder = "HOST:PORT" }
    if flag.name == "redis-routing" { flag.fallback = "proxy" }
    return flag
  }
}
