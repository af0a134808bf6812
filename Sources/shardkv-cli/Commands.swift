import KVArguments
import KVClient

/// The command line of `shardkv-cli`.
let commandTable = CommandLineTable(
  program: "shardkv-cli", summary: "reads and writes keys, and manages a shardkv cluster",
  examples: [
    "shardkv-cli put greeting hello          store a value",
    "shardkv-cli get greeting                print it",
    "shardkv-cli status                      show which nodes are up, and how many may fail",
    "shardkv-cli top                         show the load of groups and shards, live",
    "shardkv-cli bench -c 64 -z 10 --mix get=90,put=10",
  ],
  flags: [
    Flag(
      "endpoints", short: "e", value: "HOST:PORT,…",
      default: "127.0.0.1:7101, 127.0.0.1:7102, 127.0.0.1:7103, 127.0.0.1:7100",
      help:
        "Addresses of the controllers or of any other nodes. If not given, those in the settings "
        + "of this machine's nodes (/etc/shardkv) come before the default."),
    Flag(
      "user", value: "NAME", help: "User name, if the cluster requires a login."),
    Flag(
      "password-file", value: "FILE",
      help: "File whose first line is the password. SHARDKV_PASSWORD can hold it instead."),
    Flag("json", help: "Print one JSON document instead of text."),
    Flag("timeout", value: "DURATION", default: "5s", help: "How long one request may take."),
  ] + encryptionFlags,
  commands: dataCommands + [transactCommand, lockCommand] + lifetimeCommands + bulkCommands
    + watchingCommands + liveCommands + [benchCommand, machinesCommand] + growingCommands
    + loadCommands
    + [evictionCommand, upgradeCommand]
    + [
      .completion(of: "shardkv-cli"),
      Command(
        "manual", summary: "Print the manual page of this program.",
        details: "Example: shardkv-cli manual | man -l -"),
    ],
  footer: """

    If VALUE is '-', it is read from standard input. '--' ends the options. Data goes to standard
    output, messages to standard error.

    EXIT CODES
      0  success                           70  internal error
      1  not found, refused, or unhealthy  73  servers out of disk or memory: nothing applied
     64  wrong usage, or not permitted     74  cannot write the output: says what was changed
     65  invalid or damaged input file     75  outcome unknown: it may have been applied
     69  unavailable: nothing applied      78  cannot use the certificates or OpenSSL
                                          130  interrupted
    More: docs/guides/operating.md and docs/guides/troubleshooting.md
    """)

private let readFlags = [
  Flag(
    "from-any",
    help: "Let any replica answer, not only the leader. It asks its leader first, so that the read "
      + "stays linearizable."),
  Flag("stale", help: "Let any replica answer at once. Prints how old the value may be."),
]

private let dataCommands = [
  Command(
    "get", operands: "KEY", count: 1...1, summary: "Print a key's value.",
    flags: readFlags,
    details: """
      The read is linearizable: it sees every write that was acknowledged before the read began,
      also with --from-any. With --stale it may miss writes that are newer than the printed age.
      A newline follows the value only on a terminal. Exit code 1 if the key does not exist.
      Example: shardkv-cli get greeting
      """),
  Command(
    "put", operands: "KEY VALUE", count: 2...2, summary: "Set a key.",
    flags: [requestOption("ttl", "DURATION", "Delete the key after this time.")],
    details: """
      Examples: shardkv-cli put greeting hello
                shardkv-cli put photo - < photo.jpg
                shardkv-cli put session:17 ada --ttl 30m
      """),
  Command(
    "append", operands: "KEY VALUE", count: 2...2,
    summary: "Append to a key's value; a missing key starts empty.",
    details: "Example: shardkv-cli append greeting ', world'"),
  Command(
    "delete", operands: "KEY", count: 1...1, summary: "Delete a key.",
    details: "Exit code 1 if the key does not exist.\nExample: shardkv-cli delete greeting"),
  Command(
    "cas", operands: "KEY OLD NEW", count: 2...3,
    summary: "Set a key to NEW if it holds OLD (compare and set).",
    flags: [Flag("absent", help: "Set the key only if it does not exist. Leave out OLD.")],
    details: """
      If the key has another value, nothing changes and the exit code is 1.
      Examples: shardkv-cli cas greeting hello goodbye
                shardkv-cli cas lock --absent me
      """),
  Command(
    "where", operands: "KEY", count: 1...1,
    summary: "Show a key's slot, shard, group and replicas.",
    details: "Example: shardkv-cli where greeting"),
]

private let watchingCommands = [
  Command(
    "status",
    summary:
      "Show groups, replicas, shards and moves, and how many nodes may fail.",
    flags: [Flag("details", help: "Show each shard on its own line."), checkFlag],
    details: """
      The command finds all nodes through any one that answers, so --endpoints need not name them
      all.
      """),
  Command(
    "health", summary: "Test a write in every group (it deletes a key that does not exist).",
    flags: [checkFlag],
    details: """
      Waits, up to --timeout, until the controllers and every group that owns shards have committed
      a test write, and every shard is served. Exit code 69 if that does not happen in time.
      """),
]

private let checkFlag = Flag(
  "check",
  help: "Report the state by exit code. 0: healthy, everything is available and no replica is "
    + "missing. 1: available, but not healthy. 69: something is unavailable, or a full disk or "
    + "memory makes a group refuse writes.")

private let benchCommand = Command(
  "bench", summary: "Generate load, and measure throughput and latency.",
  flags: [
    Flag(
      "clients", short: "c", value: "N", default: "32",
      help: "Clients, each with its own connections."),
    Flag("pipeline", short: "P", value: "N", default: "1", help: "Requests in flight per client."),
    Flag("requests", short: "n", value: "N", help: "Stop after N requests."),
    Flag("seconds", short: "z", value: "SECONDS", help: "Stop after this time (default 10)."),
    Flag(
      "data-size", short: "d", value: "BYTES",
      help: "Size of a value (default 256; with --verify, tokens of at most 16 bytes)."),
    Flag("keys", short: "r", value: "N", default: "1000", help: "Number of different keys."),
    Flag(
      "mix", value: "OP=PART,…", default: "get=90,put=10",
      help: "Shares of get, put, append and delete."),
    Flag(
      "rate", value: "N",
      help: "Send N requests a second (open loop); latency counts from the planned send time."),
    Flag("warmup", value: "SECONDS", default: "0", help: "Generate load this long, then measure."),
  ] + readFlags + [
    Flag("verify", help: "Append unique tokens, then read everything back and compare."),
    Flag(
      "history", value: "FILE",
      help: "Record every operation in FILE for 'shardkv-sim check'. Uses separate keys."),
    Flag(
      "seed", value: "N", default: "1",
      help:
        "The same seed repeats the same operations."),
  ],
  details: """
    Without --rate the loop is closed: each client sends its next request after the last answer.
    --verify works with append and get. It counts lost, doubled and reordered appends and stale
    reads, and exits with 1 if there are any. --from-any and --stale apply to gets, as in 'get'.
    Examples: shardkv-cli bench -c 64 -z 10 -d 256 --mix put=100
              shardkv-cli bench -c 32 -z 60 --mix append=100 --verify
              shardkv-cli bench -c 64 -z 30 --rate 5000 --mix get=95,put=5 --json
    """)
