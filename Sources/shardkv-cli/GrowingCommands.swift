import KVArguments

/// Commands for groups and their shards.
let growingCommands = [
  Command(
    "join", operands: "GID=HOST:PORT,HOST:PORT,…[@WEIGHT] …", count: 1...512,
    summary: "Add running groups; shards move to them.",
    flags: [waitFlag, forceFlag, expectFlag, dryRunFlag],
    details: """
      Give the addresses of the group's replicas. They must be running and registered with the
      controllers, which takes a few seconds after their start. --wait waits for that, too.
      Examples: shardkv-cli join 3=127.0.0.1:7131,127.0.0.1:7132,127.0.0.1:7133
                shardkv-cli join 4=10.0.0.7:7100,10.0.0.8:7100,10.0.0.9:7100@2
      """),
  Command(
    "leave", operands: "GID …", count: 1...512,
    summary: "Remove groups; their shards move to the others.",
    flags: [
      Flag(
        "force",
        help:
          "Remove even the last group, whose data then waits for the next owner, or a group that "
          + "has lost its majority, whose shards are unavailable until its nodes run again."),
      Flag(
        "give-up-data",
        help:
          "Remove groups whose replicas are all lost, with their data: their shards start empty in "
          + "other groups. Refused while any replica answers this command or another node, and "
          + "without --force while a machine runs that has the folder of one."),
      Flag("yes", help: "With --give-up-data: do not ask for confirmation."),
      waitFlag, expectFlag, dryRunFlag,
    ],
    details: """
      After 'leave --wait' it is safe to stop the group's nodes. You can repeat the command to wait
      for a group that has already left.
      Examples: shardkv-cli leave 3 --wait
                shardkv-cli leave 2 --give-up-data
      """),
  Command(
    "drain", operands: "GID …", count: 1...512,
    summary: "Move all shards off groups, which stay members, and wait until that is done.",
    flags: [
      Flag("no-wait", help: "Return before the moves are finished."), forceFlag, expectFlag,
      dryRunFlag,
    ],
    details: """
      The group keeps its weight for a later 'undrain'. Ctrl-C stops the waiting, not the moves.
      Example: shardkv-cli drain 2
      """),
  Command(
    "undrain", operands: "GID …", count: 1...512, summary: "Let drained groups own shards again.",
    flags: [waitFlag, forceFlag, expectFlag, dryRunFlag]),
  Command(
    "weight", operands: "GID WEIGHT", count: 2...2,
    summary: "Change a group's share of the shards (0: none).",
    flags: [waitFlag, forceFlag, expectFlag, dryRunFlag],
    details: """
      The policies weighted and consistent-hash use weights. Weight 0 works with every policy.
      Example: shardkv-cli weight 2 3
      """),
  Command(
    "policy", operands: "NAME", count: 1...1, summary: "Choose how shards are spread over groups.",
    flags: [waitFlag, forceFlag, expectFlag, dryRunFlag],
    details: """
      balanced          the same number for each group, with as few moves as possible (the default)
      weighted          in proportion to the groups' weights, with as few moves as possible
      consistent-hash   by a hash ring of the groups: less even, but the place of a shard depends
                        only on the groups and their weights
      """),
  Command(
    "rebalance", summary: "Place all shards by the policy again. This undoes manual moves.",
    flags: [waitFlag, forceFlag, expectFlag, dryRunFlag],
    details: "Example: shardkv-cli rebalance --dry-run"),
  Command(
    "move", operands: "SHARD GID", count: 2...2, summary: "Move a shard to a group.",
    flags: [waitFlag, forceFlag, expectFlag, dryRunFlag],
    details: """
      The present group serves the shard until the new one has a copy. The shard then stays there
      until a group joins, leaves, is drained or changes its weight, the policy changes, you run
      'rebalance', or the controllers even out load or databases.
      Example: shardkv-cli move 7 2 --wait
      """),
  Command(
    "group", operands: "members|add|remove|replace|transfer GID …", count: 2...4,
    summary: "Show and change the replicas of a group (0: the controllers).",
    details: """
      members GID                       voters, learners, and how far each is behind
      add GID ID=HOST:PORT[+REDISPORT]  add a replica; it votes when it has caught up
      remove GID REPLICA                remove a replica; stop its node afterwards
      replace GID OLD NEW=HOST:PORT[+REDISPORT]
                                        replace one replica by another in a single change
      transfer GID [REPLICA]            make another replica the leader

      REPLICA is an id (16 hex digits) or an address. Create a new replica with 'shardkv-server init
      --join' and start it first. It does not count until it has caught up, so a wrong address does
      no harm. If a command is interrupted or reaches --timeout (here 2m), run it again: it
      continues where it stopped.
      Example: shardkv-cli group replace 1 127.0.0.1:7112 5f0c2e9a11d04b77=127.0.0.1:7114
      """),
  Command(
    "query", operands: "[NUMBER]", count: 0...1,
    summary:
      "Show the newest or another configuration.",
    details: """
      The newest configuration also lists the shards that are moving, the groups that leave as soon
      as they are empty, and changed settings of 'balance', 'move-rate' and 'eviction'.
      """),
  Command(
    "history", summary: "Show the latest configurations: when and why each was made.",
    flags: [Flag("last", value: "N", default: "10", help: "Number of configurations, up to 1000.")],
    details: """
      TOOK is the longest time that a shard was moving, PAUSE the longest time that no group served
      it. '-': not known, or no shard was copied before it changed its owner.
      """),
]

private let waitFlag = Flag(
  "wait",
  help: "Wait until all moves are finished and emptied groups hold no shard. Gives up when nothing "
    + "moves for --timeout.")

private let forceFlag = Flag(
  "force",
  help: "Make the change even if shards become or stay unavailable, because their old or new group "
    + "has lost its majority.")

private let expectFlag = Flag(
  "expect", value: "N",
  help: "Change nothing unless configuration N is still the newest, as it was for --dry-run.")

let dryRunFlag = Flag(
  "dry-run", help: "Only show which shards would move, from where, to where and why.")
