/// The request that an answer belongs to.
struct CallOrigin: Hashable, Sendable {
  /// The client's place in its table, and its number, because places are reused.
  let client: Int32
  let number: UInt32
  /// The request's number among those of the client.
  let request: UInt32
  /// The part, if the request was divided.
  var part: UInt32 = 0

  /// No client: the answer is dropped, or is for the proxy itself.
  static let nobody = CallOrigin(client: 0, number: 0, request: 0)
}

/// One command, or one transaction, from its way to a node until it is answered.
struct Call: Sendable {
  var requester: CallOrigin
  /// The slot that determines the node, even after the slot has moved.
  let slot: UInt16
  var flags: Flags
  /// How many MOVED and ASK redirections the call has followed.
  var redirects: UInt8 = 0
  /// For a transaction: how many answers arrive before that to EXEC.
  var queued: UInt16 = 0
  /// How many answers arrive before the one that counts, including that to ASKING.
  var preludes: UInt16 = 0
  /// When the call was first sent, in monotonic nanoseconds.
  let since: UInt64
  /// When a node first could not serve the call; 0: that has not happened.
  var heldSince: UInt64 = 0
  /// The position of its bytes in the stream of its connection.
  var start: UInt64 = 0
  var length: UInt32 = 0

  struct Flags: OptionSet, Sendable {
    let rawValue: UInt16
    /// The call only reads, so it can be repeated.
    static let isReadOnly = Flags(rawValue: 1 << 0)
    /// The call needs a connection of its own.
    static let needsOwn = Flags(rawValue: 1 << 1)
    /// The client keeps the connection after the answer.
    static let keepsOwn = Flags(rawValue: 1 << 2)
    /// The call begins with ASKING.
    static let isAsking = Flags(rawValue: 1 << 3)
    /// The call is a transaction: MULTI, commands, EXEC.
    static let isBlock = Flags(rawValue: 1 << 4)
    /// The call is for one node, whatever slots it has: `slot` is the node's place.
    static let isForNode = Flags(rawValue: 1 << 5)
    /// The answer may take any time.
    static let isPatient = Flags(rawValue: 1 << 6)
    /// A transaction with watched keys: only its own connection knows whether they have changed.
    static let isWatched = Flags(rawValue: 1 << 7)
    /// The answer counts only if the calls before it on the connection were not refused.
    static let isConditional = Flags(rawValue: 1 << 8)
    /// Any master can carry out the call, and `slot` only indicates the preferred one.
    static let fitsAnyMaster = Flags(rawValue: 1 << 9)
    /// The call was sent again to bypass a long answer, which is done only once.
    static let isRepeated = Flags(rawValue: 1 << 10)
    /// CLIENT ID, which tells the proxy the node's number for the connection.
    static let asksNumber = Flags(rawValue: 1 << 11)
    /// A replica may answer the call's first attempt.
    static let fitsReplica = Flags(rawValue: 1 << 12)
    /// ROLE, which tells the proxy whether a replica is still connected to its master.
    static let asksRole = Flags(rawValue: 1 << 13)
  }
}
