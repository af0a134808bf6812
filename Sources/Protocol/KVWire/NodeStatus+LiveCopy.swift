extension NodeStatus.Notice {
  /// What a leader reports while the expiry in one of its shards is suspended.
  package static let liveCopy: NodeStatus.Notice = NodeStatus.Notice(
    "copy",
    "A live copy from Redis is not finished, so keys are neither removed when they expire nor "
      + "evicted. 'shardkv-cli import' continues it with --follow, finishes it with --cut-over, "
      + "and gives it up with --abandon.")
}
