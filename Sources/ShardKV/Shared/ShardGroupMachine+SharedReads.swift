import KVKeyspace
import KVShardCommands
import KVShardMap

/// What a group tells others about the state that they share.
extension ShardGroupMachine {
  /// Whether the group owns a shard, or keeps one for its next owner.
  package var holdsShards: Bool {
    shards.indices.contains { owns(ShardID($0)) || shards[$0].status == .bePulling }
  }

  /// Whether the group has scripts, libraries, or notifications that clients have set.
  package var hasSharedState: Bool { !scripts.isEmpty || notifications != nil }

  /// The version of items that were stored below feature level 7. Changes went to the groups that
  /// served shards, so the group that has served one for the longest time has missed the fewest.
  private var rank: SharedVersion {
    guard let since = served(in: nil).map({ configuration.shards[$0].since.rawValue }).min() else {
      return SharedVersion(time: frozen.isEmpty ? 1 : 2, group: group)
    }
    let age = SharedVersion.rankMax - min(UInt64(since), SharedVersion.rankMax)
    return SharedVersion(time: max(age, 3), group: group)
  }

  var versionedLibraries: [SharedUpdate.Library] {
    if scripts.libraries.isEmpty { return [] }
    let rank = rank
    return scripts.libraries.map { .init(content: $0, version: shared.libraries[$0.key] ?? rank) }
  }

  /// `none` unless the keyspace notifications have changed at feature level 7.
  @inline(__always)
  package var notificationsVersion: SharedVersion { shared.notifications }

  /// `nil`: no client has set the keyspace notifications.
  var versionedNotifications: SharedUpdate.Notifications? {
    notifications.map {
      .init(letters: $0, version: shared.notifications == .none ? rank : shared.notifications)
    }
  }

  /// - Parameter withScripts: whether to ask for scripts, too.
  package func sharedSummary(withScripts: Bool) -> SharedSummary {
    var summary = SharedSummary(flushes: shared.flushes, libraries: shared.tombstones)
    for library in versionedLibraries { summary.libraries[library.content.key] = library.version }
    if withScripts {
      summary.scripts = Set(scripts.items.map(\.digest))
      summary.scriptRoom = max(0, ScriptTexts.bytesMax - scripts.bytes)
    }
    return summary
  }

  /// What the group with this summary lacks. Texts are added until they reach `bytesMax`.
  /// - Parameter left: the configuration in which this group lost a shard to that one; `zero`: the
  ///   groups only compare their states.
  /// - Returns: `nil` if this replica has not reached that configuration.
  package func sharedUpdate(for other: SharedSummary, left: ConfigNumber, bytesMax: Int)
    -> SharedUpdate?
  {
    guard configuration.number >= left else { return nil }
    // Without shards, this group may have missed any number of deletions.
    guard left > .zero || holdsShards else { return SharedUpdate() }
    var update = SharedUpdate(latest: shared.latest)
    update.tombstones = shared.tombstones.filter { other.lacks($0.key, $0.value) }
    update.notifications = versionedNotifications
    if left > .zero { update.eviction = datedEviction }
    let libraries = versionedLibraries.filter { other.lacks($0.content.key, $0.version) }
    let texts = other.lacking(scripts.items)
    var room = max(bytesMax, 1)
    func fits(_ text: [UInt8]) -> Bool {
      defer { room -= text.count }
      return room > 0
    }
    update.libraries = libraries.filter { fits($0.content.code) }
    update.scripts = texts.filter { fits($0.text) }
    update.hasMore = update.libraries.count < libraries.count || update.scripts.count < texts.count
    // Last, so that a library that was loaded again after a flush is never missing in between.
    if !update.hasMore { update.flushes = shared.flushes }
    return update
  }

  /// The changes whose versions have a later time than this. Loaded scripts are not included.
  package func sharedChanges(after time: UInt64) -> SharedReply {
    let time = max(time, SharedVersion.rankMax)
    var update = SharedUpdate(latest: shared.latest)
    if shared.flushes.libraries > time { update.flushes.libraries = shared.flushes.libraries }
    if shared.flushes.scripts > time { update.flushes.scripts = shared.flushes.scripts }
    update.libraries = versionedLibraries.filter { $0.version.time > time }
    update.tombstones = shared.tombstones.filter { $0.value.time > time }
    if shared.notifications.time > time { update.notifications = versionedNotifications }
    return SharedReply(update: update, served: served(in: nil))
  }

  /// The library that has a function of this name, if there is one.
  package func sharedLibrary(withFunction name: [UInt8]) -> SharedReply {
    var update = SharedUpdate(latest: shared.latest)
    let wanted = scripts.function(name)?.0.name
    update.libraries = versionedLibraries.filter { $0.content.name == wanted }
    return SharedReply(update: update, served: served(in: nil))
  }
}

extension SharedSummary {
  /// Whether this load or deletion of a library is newer than what the group knows.
  func lacks(_ key: LibraryKey, _ version: SharedVersion) -> Bool {
    version.time >= flushes.libraries && version > libraries[key] ?? .none
  }

  /// The scripts that the group lacks and has room for. They displace none of its own.
  func lacking(_ offered: [ScriptTexts.Item]) -> [SharedUpdate.Script] {
    var (count, room) = (scripts.count, scriptRoom)
    return offered.compactMap { item in
      guard count < ScriptTexts.countMax, max(item.text.count, 1) <= room,
        item.time >= flushes.scripts, !scripts.contains(item.digest)
      else { return nil }
      count += 1
      room -= item.text.count
      return SharedUpdate.Script(text: item.text, time: item.time, isEvaluated: item.isEvaluated)
    }
  }
}
