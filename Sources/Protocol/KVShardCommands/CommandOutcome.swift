import KVRESP
import KVRedisCommands

/// The result of one Redis command.
package enum CommandOutcome: Hashable, Sendable {
  /// The command was carried out, or can never be; the reply says which.
  case reply(RESPReply)
  /// Nothing was done: another group owns the shard of the keys.
  case wrongGroup
  /// Nothing was done: this group owns the shard, but its data has not arrived yet.
  case notReady
  /// Nothing was done, neither for this command nor for the later ones, because earlier replies
  /// leave too little space for its own (``MachineLimits/sharedReplyBytesMax``), or because one of
  /// its keys is locked or in another group than the others. Send all of these commands again.
  case later

  package var isReply: Bool { if case .reply = self { true } else { false } }
}

/// The result of EXEC.
package enum TransactionOutcome: Hashable, Sendable {
  case result(Transaction.Result)
  /// Nothing was done: another group owns the shard of the keys.
  case wrongGroup
  /// Nothing was done: this group owns the shard, but its data has not arrived yet, or a key is
  /// locked.
  case notReady
}
