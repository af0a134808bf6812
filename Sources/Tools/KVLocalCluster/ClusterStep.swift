/// One step of a command; ``Runner`` executes them in order.
enum ClusterStep: Equatable, Sendable {
  /// Waits for processes that were told to stop and still hold files and ports.
  case awaitEnd([NodeName])
  /// Fails if another program uses a port of these nodes.
  case needPorts([NodeName])
  /// Creates the certificates if they are missing.
  case certify
  /// Creates a data folder with `shardkv-server init` and these arguments.
  case make(NodeName, [String])
  case launch(NodeName)
  case awaitReady(NodeName, milliseconds: Int)
  /// Waits until the node has all data of its group.
  case awaitCaughtUp(NodeName)
  case stop([NodeName])
  case delete(NodeName)
  case ask(Question)
  case save(LocalGroup)
  case forget(LocalGroup)
  /// Saves the highest number of a group so far.
  case saveHighest(Int)
  /// Marks the folder of the node as that of a successor.
  case begin(Replacement)
  /// Makes the successor a regular member.
  case finish(Replacement)
  /// Saves the addresses for clients.
  case saveEndpoints(String)
  /// Prints to standard error.
  case say(String)
  /// Prints the command's result to standard output.
  case answer(String)
}

/// A call of `shardkv-cli`.
struct Question: Equatable, Sendable {
  enum Output: Equatable, Sendable {
    case shown
    /// Shows only standard error.
    case errors
    /// Shows both streams, if the call fails.
    case failures
    /// Saves standard output to this file.
    case saved(String)
  }

  var arguments: [String]
  var output = Output.shown
  /// How long to repeat a call that is refused.
  var patienceMilliseconds = 0
  /// The message after a failure.
  var complaint: String
  /// Saved before that if the cluster refused, because then nothing has changed.
  var whenRefused: [LocalGroup] = []
}
