extension NodeStatus {
  /// The process's limit of memory, and how much it uses, in bytes.
  package struct Memory: Hashable, Sendable {
    package var used: UInt64
    package var limit: UInt64
    package var room: Room
    /// `nil`: the node's program does not tell.
    package var uses: MemoryUses?
    /// How much the data can still grow before writes are refused or keys are evicted; known
    /// together with ``uses``.
    package var available = 0

    package init(used: UInt64, limit: UInt64, room: Room) {
      self.used = used
      self.limit = limit
      self.room = room
    }
  }

  /// What the memory of a process is used for, in bytes.
  package struct MemoryUses: Hashable, Sendable {
    /// The names of the uses, in the order of ``bytes``.
    static let names: [StaticString] = [
      "data", "log", "requests", "answers", "temporary", "other", "free",
    ]

    package let bytes: [Int]

    /// - Parameters:
    ///   - temporary: old values that snapshots, backups and scripts keep, and copies of requests.
    ///   - other: the program, connections, subscriptions and sessions.
    ///   - free: what the allocator keeps for later.
    package init(
      data: Int, log: Int, requests: Int, answers: Int, temporary: Int, other: Int, free: Int
    ) {
      bytes = [data, log, requests, answers, temporary, other, free]
    }

    init(_ bytes: [Int]) { self.bytes = bytes }

    package var named: [(name: String, bytes: Int)] { zip(Self.names, bytes).map { ("\($0)", $1) } }
  }
}
