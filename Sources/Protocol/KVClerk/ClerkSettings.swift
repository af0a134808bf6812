import KVAccess
import KVBasics

/// Parameters of a ``Clerk``. Times are in nanoseconds.
package struct ClerkSettings: Sendable {
  /// After this time without a reply, another replica is asked.
  package var attemptTimeout = 1_000 * nanosecondsPerMillisecond
  /// Whether a read with Redis commands may take all of its time at one node, as DUMP of a large
  /// collection does. After ``attemptTimeout`` the other replicas are still asked for a new leader,
  /// but the connection stays open, and the node is not asked again: it would begin anew. A read
  /// from one replica outlasts its deadline while answers arrive, by ten minutes at most.
  package var awaitsLongReads = false
  /// The random pause after a temporary refusal. Repeated refusals extend it up to eight times.
  package var pause = 10 * nanosecondsPerMillisecond...40 * nanosecondsPerMillisecond
  /// The pause before reconnecting. Repeated failures extend it up to eight times.
  package var reconnect = 20 * nanosecondsPerMillisecond...200 * nanosecondsPerMillisecond
  /// How long a silent address is avoided if there are others: at first, and at most after
  /// doublings.
  package var rest = 1_000 * nanosecondsPerMillisecond...10_000 * nanosecondsPerMillisecond
  /// The random pause before requesting the newest configuration. It grows up to sixteen times
  /// while there is no newer one.
  package var refresh = 20 * nanosecondsPerMillisecond...60 * nanosecondsPerMillisecond
  /// After this time without an answer from the controllers, configurations from other nodes are
  /// used.
  package var patience = 1_000 * nanosecondsPerMillisecond
  /// The limit for unfinished operations. More fail at once as unavailable.
  package var operationsMax = 65_536
  /// The limit for numbers between the first unanswered write and the newest. More writes wait.
  /// Less than the number of answers that a server keeps per session.
  package var sessionWindow: UInt64 = 256
  /// The limit for open requests per connection, besides those that are exempt. More wait.
  package var requestsPerLinkMax = 1_024
  /// The limit for known addresses. Further hints are ignored.
  package var endpointsMax = 4_096
  /// The size limit for addresses in a control command.
  package var controlBytesMax = 1 << 20

  /// The version that nodes see; empty: none.
  package var programVersion = ""
  /// `nil`: no login.
  package var credentials: Credentials?

  /// The highest feature level of the program; lower when a simulation runs older programs.
  package var level = FeatureLevel.newest
  /// Whether the caller fetches long answers to Redis commands in parts.
  package var takesParts = false

  /// The replica whose clerk this is, if it tries nodes that it cannot reach through other replicas
  /// of their groups.
  package var detourReplica: ReplicaID?
  package var bugs: PlantedBugs = []

  package init() {}
}
