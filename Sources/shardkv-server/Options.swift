import KVArguments
import KVLocalCluster
import KVSettings

let options = CommandLineTable(
  program: "shardkv-server",
  summary: "runs a machine or a replica of a shardkv cluster",
  examples: [
    "shardkv-server start                         # a store on this machine, at Redis' port",
    "shardkv-server start --join 10.0.0.1,10.0.0.2,10.0.0.3 --node-password-file password",
    "shardkv-server local                         # a whole cluster on this machine",
  ],
  flags: ServerSettings.generalFlags,
  commands: [
    StartOptions.command,
    Command(
      "local", operands: "[COMMAND] …", count: 0...Int.max,
      summary: "Run a whole cluster on this machine, to try shardkv or to test with it.",
      details: LocalCommands.summary),
    Command(
      "init", summary: "Create the data folder of a new replica.", flags: initFlags,
      details: """
          Create the folder of a replica once, before its first run. If a replica has lost its
          folder, never create the folder again under the old id: the replica would have forgotten
          what it promised to the others, and they refuse it. Create a replica with a new id and
          --join, then replace the old one with 'shardkv-cli group replace'.
        """),
    Command("id", operands: "[COUNT]", count: 0...1, summary: "Print random ids, one per line."),
    Command(
      "run", summary: "Run the replica until SIGTERM or SIGINT.",
      flags: ServerSettings.runFlags + [testFlag, acceptCopyFlag] + createFlags
        + StartOptions.replicaFlags,
      details: """
          Prints a line that begins with 'ready' on stdout when the replica serves. The log goes to
          stderr.
          Exit codes: 0 stopped on request; 64 wrong usage; 65 the data is damaged; 70 internal
          error; 74 the disk failed; 75 a host name or address does not exist yet, or a port is in
          use: start the replica again; 78 the folder or the settings are wrong: correct them first.
          On SIGHUP, and when the settings file changes, the node reads its settings again. The log
          names changes that need a restart. If anything is wrong, all settings stay as they are.
          Other signals have no effect.
          With --create and the options of 'init', the same command is right for the first start and
          all later ones. If the folder is missing but the group exists, a new
          replica takes the place of the lost one: as soon as that has been silent for a minute, and
          all others are healthy.
        """),
    Command(
      "settings", summary: "Print a file for 'run --config' that explains every setting."),
    Command(
      "move", summary: "Tell a stopped machine or replica the new addresses of its cluster.",
      flags: moveFlags,
      details: """
          Use this when so many machines have new addresses that they cannot form a majority: stop
          them, run this command on each with the same --hosts, and start them again. For replicas
          that were made by hand, give each folder the same --members. If only one has a new
          address, start it with --advertise. Make sure that no copy of a folder runs: the group
          could not detect it.
          Example: shardkv-server move --data /var/lib/shardkv --hosts 10.0.0.1=10.1.0.1,10.0.0.2=…
        """),
    Command(
      "recover",
      summary: "Continue a cluster from one stopped machine, or a group from one replica.",
      flags: recoverFlags,
      details: """
          Use this when the majority of a group, or of the controllers, is lost for good. Run it on
          the machine that 'shardkv-cli status' names. It lists the replicas that are given up and
          the data that may be missing, and asks for confirmation. If no controller is left, it
          creates one. Then start the machine, and new ones as usual: the controllers remove the
          lost machines, and give each group its replicas back. A group is left alone if starting
          this machine could restore its majority, or if a replica with newer data answers. The
          controllers come last, so you may have to run it twice on one machine. Given the folder of
          one replica, the command recovers only that group. Given a machine's folder retired-ID,
          it recovers the machine, and lets that replica's group continue from its older data.
          Start all other machines that are left first. The command listens at this machine's port
          for a few seconds, to find those that have joined while it was down.
          To ask the other replicas, it needs the password and certificates of the nodes. For
          /var/lib/shardkv it finds them in /etc/shardkv.
        """),
    Command(
      "journal", operands: "inspect|verify DIR", count: 2...2,
      summary: "Show or check a data folder without changing it.", flags: journalFlags,
      details: """
          inspect shows the owner of the folder, the segments of its log, its snapshots and other
          files, and what the next start would do. verify checks every byte, as a start does. For
          each fault it names the file, byte, log index and reason, and what the replica would do
          about it. Neither writes, creates or locks anything, so you can use both while the replica
          runs: what it writes meanwhile is read again, up to five times. Or use a copy.
          Exit codes: 0 success (verify: no damage); 64 wrong usage; 65 damage found; 66 DIR is not
          a data folder; 74 a file could not be read.
        """),
    Command(
      "snapshot", operands: "inspect|verify FILE", count: 2...2,
      summary: "Show or check a snapshot file without changing it.", flags: lookFlags,
      details: """
          inspect shows the replica that wrote the snapshot, its last log entry, the members of the
          group at that time, its sections, and the state in it: shards with keys and bytes, or the
          configuration. verify checks every byte, and that a replica can restore its state from the
          file. This takes as much memory as the state of the replica.
          Exit codes: 0 success (verify: no damage); 64 wrong usage; 65 damaged, or not a snapshot;
          66 the file does not exist; 74 the file could not be read.
        """),
    .completion(of: "shardkv-server"),
    Command(
      "manual", operands: "[shardkv.toml]", count: 0...1,
      summary: "Print the manual page of this program or of its settings file.",
      details: "Example: shardkv-server manual shardkv.toml | man -l -"),
  ],
  footer: "You can also set each option by the environment variable shown after it.")

private let moveFlags = [
  Flag("data", value: "DIR", help: "Data folder of a stopped machine or replica."),
  Flag(
    "hosts", value: "OLD=NEW,…", variable: "",
    help: "New hosts of machines. The others keep theirs."),
  Flag(
    "members", value: "[HEX16=]HOST:PORT[+REDISPORT],…",
    help: "New addresses of replicas. Replicas that are not listed keep their address."),
]

private let recoverFlags =
  [
    Flag("data", value: "DIR", help: "Data folder of a stopped machine or replica."),
    Flag(
      "join", value: "HOST[:PORT],…",
      help: "Further machines to ask, in case they neither know this one nor are known to it."),
    Flag("dry-run", variable: "", help: "Only show what would be given up and lost."),
    // A variable must not confirm the loss of replicas.
    Flag(
      "force", variable: "",
      help: "Give up replicas even if their ports are open or their machines run, and newer data "
        + "that is only in memory or in a retired folder."),
    Flag("yes", variable: "", help: "Do not ask for confirmation."),
    ServerSettings.fileFlag,
  ]
  + ServerSettings.runFlags.filter {
    ["node-password-file", "tls-cert", "tls-key", "tls-ca", "tls-mode"].contains($0.name)
  }

private let lookFlags = [Flag("json", help: "Print a JSON document instead of text.")]

private let journalFlags = [
  Flag(
    "records",
    help: "With inspect: also print every log record, one per line. With --json each line is a "
      + "document, and the first one is the report."),
  Flag("json", help: "Print a JSON document instead of text."),
]

private let initFlags = [
  Flag("data", value: "DIR", help: "Folder to create. It may exist if it is empty."),
  Flag(
    "cluster", value: "NAME",
    help: "Unique name of the cluster. All ids are derived from it, so give none, not even in "
      + "--members. The same command then works on all machines of a group."),
  Flag(
    "self", value: "HOST:PORT",
    help: "With --cluster: the address of this replica in --members. Default: the one that belongs "
      + "to this machine."),
  Flag("cluster-id", value: "HEX16", help: "Id of the cluster, the same for all its replicas."),
  Flag("group", value: "N", help: "Number of the group; 0 creates a controller."),
  Flag("group-id", value: "HEX16", help: "Id of the group, the same for all its replicas."),
  Flag("replica-id", value: "HEX16", help: "Id of this replica; no other replica may have it."),
  Flag(
    "members", value: "HEX16=HOST:PORT[+REDISPORT],…",
    help: "The first replicas of the group, including this one, with the addresses at which nodes "
      + "and clients reach them. Redis clients use REDISPORT of the same host."),
  Flag(
    "join", value: "HOST:PORT[+REDISPORT]",
    help: "Instead of --members: the address of a new replica of an existing group. It waits until "
      + "'shardkv-cli group add' or 'group replace' names it."),
  Flag(
    "rebuild",
    help: "With --group 0: replace controllers that are all lost. The new ones learn from the "
      + "groups which shards each has."),
  Flag(
    "shards", value: "N", default: "64",
    help: "Number of shards, 1 to 4096. All nodes need the same number; it can never change."),
  Flag(
    "mapping", value: "NAME", default: "slots",
    help:
      "How keys map to shards: slots (as in Redis Cluster), databases (the same, but each of the "
      + "databases 1 to 15 stays in one group) or first-byte. It can never change."),
]

/// The options of `init`, except those for decisions that are made once.
private let createFlags =
  [Flag("create", help: "Create the data folder if there is none, with the options of 'init'.")]
  + initFlags.filter { !["data", "join", "rebuild"].contains($0.name) }

private let acceptCopyFlag = Flag(
  "accept-copy",
  help:
    "Serve from a folder that was restored from a copy, even if no controller confirms that the "
    + "group still has the same replicas. Only if no other replica of the group has newer data.")

let testFlag = Flag(
  "test", short: "t",
  help: "Only check the settings and the files that they name. Exits with 0 if they are fine, and "
    + "lists all mistakes otherwise.")
