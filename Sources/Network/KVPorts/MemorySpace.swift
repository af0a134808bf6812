import KVBasics

/// How much memory a process uses, and how much it may use, in bytes.
package struct MemorySpace: Hashable, Sendable {
  /// Memory of the process itself, without cached files that the system can drop.
  package var used: UInt64
  /// The system kills the process if it uses more.
  package var limit: UInt64
  /// The part of ``used`` that is not free memory of the allocator.
  package var allocated: UInt64
  /// Whether the allocator has just returned its free memory. Otherwise ``allocated`` is an earlier
  /// measurement, corrected only by the changes of the keys.
  package var isExact = true
  /// The part of the free memory that is being returned, so that nothing must be evicted for it.
  package var returning = 0
  /// The bytes that wait to be sent on connections.
  package var output = 0
  /// The bytes that were read ahead from clients which do not read their answers.
  package var input = 0

  package init(used: UInt64, limit: UInt64, allocated: UInt64? = nil) {
    self.used = used
    self.limit = limit
    self.allocated = min(allocated ?? used, used)
  }

  /// What data must leave free: an eighth of the limit, but at least 32 MiB, or a quarter of the
  /// limit if that is less.
  package var reserve: UInt64 { min(limit / 4, max(32 << 20, limit / 8)) }

  /// The ``output`` above which long answers wait, however much memory is free.
  package var outputMax: Int { Int(clamping: max(128 << 20, limit / 8)) }

  /// The ``output`` above which connections are closed: twice ``outputMax``, as far as the process
  /// has room. A long message keeps all its memory until its last byte is sent.
  package var outputHardMax: Int {
    let room = Int(clamping: limit - reserve) - Int(clamping: used)
    let least = min(outputMax, Int(clamping: 2 * reserve))
    return max(least, min(2 * outputMax, output + room / 2))
  }

  /// The most ``input``: a quarter of the limit, as far as the process still leaves 5/8 of the
  /// reserve, so that writes continue.
  package var inputMax: Int {
    min(
      Int(clamping: limit / 4), Int(clamping: limit - reserve / 8 * 5) - Int(clamping: used) + input
    )
  }
}

/// What the parts of a service may take from the memory of their node, in bytes.
package struct MemoryAllowance: Hashable, Sendable {
  /// The limit of the process.
  package var limit: UInt64 = 0
  /// The memory of keys and values when the process was measured.
  package var data = 0
  /// The memory of keys and values above which a cache evicts.
  package var dataMax = Int.max / 2
  /// For each port.
  package var requests = RequestAllowance()
  /// How much more large requests wait for, or all writes.
  package var lacking = 0
  /// What answers can still take, and what those take that wait to be sent.
  package var answerRoom = Int.max / 2
  package var output = 0
  /// The longest answer to a read that is made as a whole.
  package var answerBytesMax = Int.max
  /// The most memory that one read may need for a moment, such as SUNION for its members.
  package var temporaryBytesMax = Int.max
  /// Whether a copy of the state keeps old values, so that changing a value may copy it.
  package var isRetaining = false

  package init() {}

  /// An answer of at most this many bytes never waits for memory.
  package static let shortAnswerBytes = 64 << 10
  /// How long a longer one waits for clients that do not read theirs, in nanoseconds.
  package static let answerTimeout: UInt64 = 10_000 * nanosecondsPerMillisecond

  /// Whether long answers must wait until clients have read earlier ones.
  package var lacksAnswerRoom: Bool { answerRoom <= 0 && output >= 1 << 20 }
}
