import KVBasics
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap

/// Changes of the state that all groups share.
extension ShardGroupMachine {
  /// - Parameter range: shards of which the group must serve one, unless it is empty. That shard
  ///   takes the change along, which a group that has just lost its last one could not pass on.
  mutating func apply(_ change: SharedChange, serving range: Range<Int> = 0..<0) -> Output {
    guard range.isEmpty || !served(in: range).isEmpty else { return .notServed }
    switch change {
    case .flushScripts:
      scripts.removeAll()
      if let version = nextVersion() { shared.flushes.scripts = version.time }
    case .deleteLibrary(nil):
      _ = scripts.removeLibrary(nil)
      if let version = nextVersion() { shared.noteFlush(at: version.time) }
      return .answered(.ok)
    case .deleteLibrary(let name?):
      let key = LibraryKey(name: name)
      let isRepeat = shared.awaitingRepeat.remove(key) != nil
      guard scripts.removeLibrary(name) || isRepeat else {
        return .answered(.error(CommandError.noSuchLibrary.text))
      }
      if let version = nextVersion() { shared.noteDeletion(of: key, version) }
      return .answered(.ok)
    case .notify(let letters):
      notifications = letters
      if let version = nextVersion() { shared.notifications = version }
    case .merge(let update, let expectsRepeats):
      if let news = news(in: update) { merge(news, expectsRepeats: expectsRepeats) }
      return .merged
    case .reset:
      guard !holdsShards else { break }
      scripts = ScriptTexts()
      shared = SharedVersions(latest: shared.latest, notifications: shared.notifications)
      if shared.notifications == .none { notifications = nil }
    }
    return .shardsChanged(isWhole: true)
  }

  /// Stores a script or a library that a client has loaded.
  /// - Parameter isEvaluated: whether EVAL has left it instead.
  mutating func store(_ text: [UInt8], isEvaluated: Bool = false) {
    guard let library = FunctionLibrary(stored: text) else {
      if hasVersions { shared.advance(to: clock) }
      scripts.add(text, time: shared.latest, isEvaluated: isEvaluated)
      return
    }
    scripts.add(library)
    guard let version = nextVersion() else { return }
    shared.noteLoad(of: library.key, version)
    shared.awaitingRepeat.remove(library.key)
  }

  /// An entry that was made just before the upgrade can follow the first one with a version.
  private var hasVersions: Bool { rules.versionsSharedState || !shared.isBlank }

  /// `nil` below feature level 7.
  private mutating func nextVersion() -> SharedVersion? {
    guard hasVersions else { return nil }
    shared.advance(to: clock)
    shared.latest = shared.latest.addingClamped(1)
    return SharedVersion(time: shared.latest, group: group)
  }

  // Merging.

  /// The part of an update that would change this group's state; `nil`: there is none.
  package func news(in update: SharedUpdate) -> SharedUpdate? {
    let own = sharedSummary(withScripts: !update.scripts.isEmpty)
    var news = SharedUpdate(latest: update.latest > shared.latest ? update.latest : 0)
    if update.flushes.libraries > own.flushes.libraries {
      news.flushes.libraries = update.flushes.libraries
    }
    if update.flushes.scripts > own.flushes.scripts {
      news.flushes.scripts = update.flushes.scripts
    }
    news.libraries = update.libraries.filter { own.lacks($0.content.key, $0.version) }
    // A tombstone that deletes nothing and would be forgotten at once must not count as news.
    let isFull = shared.tombstones.count >= SharedVersions.tombstonesMax
    let horizon: SharedVersion = isFull ? shared.tombstones.values.min() ?? .none : .none
    news.tombstones = update.tombstones.filter { key, version in
      own.lacks(key, version) && (version > horizon || own.libraries[key] != nil)
    }
    news.scripts = own.lacking(
      update.scripts.map { ScriptTexts.Item($0.text, time: $0.time, isEvaluated: $0.isEvaluated) })
    if update.notifications?.version ?? .none > versionedNotifications?.version ?? .none {
      news.notifications = update.notifications
    }
    if update.eviction.changedAt > eviction.changedAt { news.eviction = update.eviction }
    return news == SharedUpdate() ? nil : news
  }

  /// Two groups may have accepted libraries with a function of the same name. The later one wins.
  private mutating func deleteShadowedLibraries() {
    var names: Set<String> = []
    let newestFirst = versionedLibraries.sorted {
      ($0.version, $0.content.key) > ($1.version, $1.content.key)
    }
    for library in newestFirst {
      let own = library.content.functions.map { option($0.name) }
      if names.isDisjoint(with: own) {
        names.formUnion(own)
      } else {
        _ = scripts.removeLibrary(library.content.name)
        // A later version of it, which may lack that function, must still be able to arrive.
        let above = SharedVersion(time: library.version.time, group: GroupID(rawValue: .max))
        shared.noteDeletion(of: library.content.key, above)
      }
    }
  }

  private mutating func merge(_ news: SharedUpdate, expectsRepeats: Bool) {
    shared.latest = max(shared.latest, news.latest, SharedVersion.rankMax)
    if news.flushes.libraries > 0 {
      shared.noteFlush(at: news.flushes.libraries)
      for library in scripts.libraries where shared.libraries[library.key] == nil {
        _ = scripts.removeLibrary(library.name)
      }
    }
    for library in news.libraries {
      let key = library.content.key
      if expectsRepeats, !scripts.libraries.contains(library.content) {
        shared.awaitingRepeat.insert(key)
      }
      scripts.add(library.content)
      shared.noteLoad(of: key, library.version)
    }
    for library in scripts.libraries where news.tombstones[library.key] != nil {
      _ = scripts.removeLibrary(library.name)
      if expectsRepeats { shared.awaitingRepeat.insert(library.key) }
    }
    for (key, version) in news.tombstones.sorted(by: { $0.key < $1.key }) {
      shared.noteDeletion(of: key, version)
    }
    if !news.libraries.isEmpty { deleteShadowedLibraries() }
    if news.flushes.scripts > 0 {
      shared.flushes.scripts = news.flushes.scripts
      scripts.removeAll(before: news.flushes.scripts)
    }
    for script in news.scripts {
      scripts.add(script.text, time: script.time, isEvaluated: script.isEvaluated)
    }
    if let new = news.notifications {
      (notifications, shared.notifications) = (new.letters, new.version)
    }
    if news.eviction.changedAt > 0 {
      (eviction.policies, eviction.changedAt) = (news.eviction.policies, news.eviction.changedAt)
    }
  }
}

extension ShardGroupMachine {
  /// The versions of the shared state, as snapshots contain them.
  func encodedVersions() -> [UInt8] {
    var writer = ByteWriter()
    writer.varint(shared.latest)
    writer.flushTimes(shared.flushes)
    writer.libraryVersions(shared.libraries)
    writer.libraryVersions(shared.tombstones)
    writer.sharedVersion(shared.notifications)
    writer.digests(shared.awaitingRepeat.map(\.digest))
    for script in scripts.items {
      writer.varint(script.time)
      writer.u8(script.isEvaluated ? 1 : 0)
    }
    return writer.bytes
  }

  /// Call this after the scripts have been restored.
  mutating func restoreVersions(_ bytes: [UInt8]) throws(ByteError) {
    var reader = ByteReader(bytes)
    shared.latest = try reader.varint("latest version")
    shared.flushes = try reader.flushTimes()
    shared.libraries = try reader.libraryVersions()
    shared.tombstones = try reader.libraryVersions()
    shared.notifications = try reader.sharedVersion()
    shared.awaitingRepeat = Set(try reader.digests().map { LibraryKey(digest: $0) })
    try scripts.readTimes(from: &reader)
    try reader.finish("versions")
  }
}
