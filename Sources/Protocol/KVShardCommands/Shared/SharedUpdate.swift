import KVBasics
import KVShardMap

/// A part of one group's shared state, for another group to merge. Updates can be merged in any
/// order, and more than once.
package struct SharedUpdate: Hashable, Sendable {
  package struct Library: Hashable, Sendable {
    package let content: FunctionLibrary
    package let version: SharedVersion

    package init(content: FunctionLibrary, version: SharedVersion) {
      self.content = content
      self.version = version
    }
  }

  package struct Script: Hashable, Sendable {
    package let text: [UInt8]
    package let time: UInt64
    /// See ``ScriptTexts/Item/isEvaluated``.
    package let isEvaluated: Bool

    package init(text: [UInt8], time: UInt64, isEvaluated: Bool = false) {
      self.text = text
      self.time = time
      self.isEvaluated = isEvaluated
    }
  }

  /// The value of `notify-keyspace-events`.
  package struct Notifications: Hashable, Sendable {
    package let letters: String
    package let version: SharedVersion

    package init(letters: String, version: SharedVersion) {
      self.letters = letters
      self.version = version
    }
  }

  /// The highest time of a version that the sender knows. The receiver's next ones are higher.
  package internal(set) var latest: UInt64
  package var flushes = FlushTimes()
  package var libraries: [Library] = []
  package var tombstones: [LibraryKey: SharedVersion] = [:]
  package var scripts: [Script] = []
  package var notifications: Notifications?
  package var eviction = DatedPolicies()
  /// Whether items were left out for their size, so that the receiver must ask again.
  package var hasMore: Bool = false

  /// An update without items.
  package init(latest: UInt64 = 0) { self.latest = latest }

  /// An update with a library from a group below feature level 7, which replaces no other.
  /// `nil`: the text is a script.
  package init?(unversionedLibrary stored: [UInt8]) {
    guard let library = FunctionLibrary(stored: stored) else { return nil }
    latest = 0
    libraries = [Library(content: library, version: SharedVersion(time: 1, group: .none))]
  }
}

/// What a group has of the shared state, so that another one sends only what it lacks.
package struct SharedSummary: Hashable, Sendable {
  package var flushes: FlushTimes
  /// The versions of libraries and of their deletions.
  package var libraries: [LibraryKey: SharedVersion]
  package var scripts: Set<SHA1> = []
  /// The free space for scripts, in bytes; 0: none are wanted.
  package var scriptRoom: Int = 0

  package init(
    flushes: FlushTimes, libraries: [LibraryKey: SharedVersion], scripts: Set<SHA1> = [],
    scriptRoom: Int = 0
  ) {
    self.flushes = flushes
    self.libraries = libraries
    self.scripts = scripts
    self.scriptRoom = scriptRoom
  }
}

/// A change of the shared state in a group's log. Loads are part of ``ScriptWrites``.
package enum SharedChange: Hashable, Sendable {
  /// SCRIPT FLUSH.
  case flushScripts
  /// FUNCTION DELETE, or with `nil` FUNCTION FLUSH.
  case deleteLibrary([UInt8]?)
  /// Sets the keyspace notifications, as letters of Redis.
  case notify(String)
  /// `expectsRepeats`: clients send their changes to each group themselves, and may not have
  /// reached this one yet.
  case merge(SharedUpdate, expectsRepeats: Bool)
  /// Discards the libraries and scripts, unless the group has a shard.
  case reset
}

/// A group's reply to a request about the shared state.
package struct SharedReply: Hashable, Sendable {
  /// What was asked for; no items after a merge.
  package let update: SharedUpdate
  /// The shards that the group served at that moment. Their later owners have no older state.
  package let served: [Int]

  package init(update: SharedUpdate, served: [Int]) {
    self.update = update
    self.served = served
  }
}
