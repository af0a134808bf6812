import KVBasics
import KVPorts
import KVRaftMessages
import KVShardCommands

/// The commands that need much memory, and wait for it in order. A leader puts the long ones among
/// them into its log in parts. Each lane sends one after the other.
struct LongProposals: Sendable {
  typealias Lane = CommandParts.Lane

  struct Command: Sendable {
    /// The size of its payload, and the bytes that are not in the log yet.
    let count: Int
    var rest: ByteChain
    let isKeptAsValue: Bool
    /// Who waits for the result.
    var proposal: Proposal
    /// How many bytes it may allocate besides its arguments.
    let growth: Int
    /// The bytes of the long answers to reads in it.
    var answerBytes = 0
    /// How many more bytes it needs while it is applied.
    var temporaryBytes = 0

    /// About how many bytes it goes through when it is applied.
    var work: Int { growth + answerBytes + temporaryBytes }

    init(_ entry: LongEntry, _ proposal: Proposal, growth: Int = 0) {
      (count, rest, isKeptAsValue) = (entry.bytes.count, entry.bytes, entry.isKeptAsValue)
      (self.proposal, self.growth) = (proposal, growth)
    }

    /// Whether it ends a transaction over several groups. It passes other commands, which would
    /// otherwise go through the log only to find its keys locked.
    var holdsLocks: Bool {
      proposal.requester.origin == .coordinator || LockStep.isResolution(Array(rest.prefix(3)))
    }

    /// How many bytes are in the log.
    var offset: Int { count - rest.count }
  }

  /// The most bytes of all commands, unless one alone has more.
  private static let bytesMax = 256 << 20

  private var queues: [[Command]] = Lane.allCases.map { _ in [] }
  /// For each lane its entries that may not be applied yet.
  private var entries: [[LogIndex]] = Lane.allCases.map { _ in [] }
  /// The entries that carry out commands and may not be applied yet, with what they allocate.
  private var growths: [(index: LogIndex, bytes: Int, work: Int)] = []
  /// When an entry was last proposed, in monotonic nanoseconds.
  private var progressAt: UInt64 = 0
  var slow = SlowWrites()
  private(set) var count = 0
  /// The memory that the next command of a client waits for.
  private(set) var reservation: Reservation?

  /// Whether a command of this size can wait here.
  func hasRoom(for bytes: Int) -> Bool {
    count == 0 || self.bytes + bytes <= Self.bytesMax
  }

  /// The size of all commands.
  var bytes: Int { queues.joined().reduce(0) { $0 + $1.count } }

  /// The size of the commands of native clients and other nodes, without large ones.
  var nativeBytes: Int {
    queues.joined().reduce(0) {
      $1.proposal.requester.origin == .native && $1.count <= LargeRequests.bytesMin
        ? $0 + $1.count : $0
    }
  }

  mutating func add(_ command: Command, to lane: Lane) {
    let queue = Int(lane.rawValue)
    // The first one may have begun.
    let next = command.holdsLocks ? queues[queue].dropFirst().firstIndex { !$0.holdsLocks } : nil
    queues[queue].insert(command, at: next ?? queues[queue].count)
    count += 1
  }

  /// Adds a command that must wait for its turn before it waits for memory.
  mutating func addSlow(_ command: Command) {
    slow.append(command)
    count += 1
  }

  /// Moves the slow commands whose turn has come to the lane of clients.
  /// - Returns: those whose clients have left.
  mutating func admitSlow(
    applied: LogIndex, lacksAnswerRoom: Bool, now: UInt64, hasLeft: (Requester) -> Bool
  ) -> [Proposal] {
    let lane = Int(Lane.clients.rawValue)
    let work =
      queues[lane].reduce(0) { $0 + $1.work }
      + growths.reduce(0) { $1.index > applied ? $0 + $1.work : $0 }
    let (next, left) = slow.take(
      besides: work, lacksAnswerRoom: lacksAnswerRoom, now: now, hasLeft: hasLeft)
    queues[lane] += next
    count -= left.count
    return left.map(\.proposal)
  }

  func first(of lane: Lane) -> Command? { queues[Int(lane.rawValue)].first }

  /// How many entries of a lane are behind this index.
  func entryCount(of lane: Lane, after applied: LogIndex) -> Int {
    entries[Int(lane.rawValue)].count { $0 > applied }
  }

  /// How many bytes the commands behind this index allocate in a copy of the state.
  func growth(after applied: LogIndex) -> Int {
    growths.reduce(0) { $1.index > applied ? $0 + $1.bytes : $0 }
  }

  /// The lanes whose parts in the state may belong to a command of this leader.
  func busyLanes(applied: LogIndex) -> [Lane] {
    Lane.allCases.filter { first(of: $0) != nil || entryCount(of: $0, after: applied) > 0 }
  }

  /// Since when a command has waited while nothing was proposed, in monotonic nanoseconds.
  func stallBegin(of command: Command) -> UInt64 { max(progressAt, command.proposal.since) }

  /// The next command of a client needs this memory before it begins.
  mutating func reserve(_ need: Reservation.Need) -> Reservation.Key {
    let key = Reservation.Key(.longCommand)
    reservation = Reservation(key, need, progress: progressAt)
    return key
  }

  /// Notes an entry with so many more bytes of the first command; 0: the one that carries it out.
  mutating func proposed(
    bytes: Int, of lane: Lane, at index: LogIndex, applied: LogIndex, now: UInt64
  ) {
    let place = Int(lane.rawValue)
    if bytes == 0, case let command = queues[place][0] {
      growths =
        growths.filter { $0.index > applied } + [
          (index, command.count + command.growth, command.work)
        ]
    }
    if lane == .clients { reservation = nil }
    queues[place][0].rest.removeFirst(bytes)
    entries[place] = entries[place].filter { $0 > applied } + [index]
    progressAt = now
  }

  mutating func removeFirst(of lane: Lane) {
    queues[Int(lane.rawValue)].removeFirst()
    count -= 1
    if lane == .clients { reservation = nil }
  }

  /// Returns all clients, none of whose commands was carried out, and starts again.
  mutating func abandon() -> [Proposal] {
    defer { self = LongProposals() }
    return (queues.joined() + slow.removeAll()).map(\.proposal)
  }
}
