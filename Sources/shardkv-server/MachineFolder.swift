import Glibc
import KVBasics
import KVDaemon
import KVJournal
import KVMachines
import KVShardMap
import KVStorage

/// The data folder of `start`, locked: the file `machine`, and a folder for each replica.
struct MachineFolder {
  /// The default, in the working directory.
  static let usualName = "shardkv-data"

  /// What a folder contains before anything is changed.
  struct Contents {
    /// The file on the disk; `nil`: there is none.
    var saved: MachineFile?
    /// The same with the replicas as they are now.
    var file: MachineFile
    /// Sentences for the log.
    var notes: [String] = []
  }

  private var folder: Folder

  var path: String { folder.path }

  init(_ path: String) throws(Failure) {
    folder = try inputOutput(.configuration) { () throws(StorageError) in
      try Folder(path, create: true)
    }
  }

  // Reading.

  /// `nil`: the folder has no such file.
  static func read(at path: String) throws(Failure) -> MachineFile? {
    let name = "\(path)/\(MachineFile.name)"
    guard let bytes = Files.bytes(in: name, max: 4 << 20) else {
      if errno == ENOENT { return nil }
      throw Failure(.configuration, "cannot read \(name): \(String(cString: strerror(errno)))")
    }
    do {
      return try MachineFile(encoded: bytes)
    } catch {
      throw Failure(
        .damagedData,
        "\(name) cannot be used: \(error). If it is damaged, delete it and start once with --adopt")
    }
  }

  /// Whether this is the folder of a machine, even if its file cannot be read.
  static func isMachine(_ path: String) -> Bool { access("\(path)/\(MachineFile.name)", F_OK) == 0 }

  /// Throws if a command for the folder of one replica was given that of a machine.
  /// - Parameter advice: what to do instead.
  static func refuse(_ path: String, _ code: ExitCode = .configuration, advice: String)
    throws(Failure)
  {
    if isMachine(path) { throw Failure(code, "\(path) is the folder of a machine: \(advice)") }
  }

  /// Whether `start` has given a folder this name.
  static func isOwnName(_ name: String) -> Bool {
    ["controller-", "group-", RetiredReplica.prefix].contains { name.hasPrefix($0) }
      && ReplicaID(hexadecimal: String(name.suffix(16))) != nil
  }

  /// The same for the folder at a path.
  static func hasNameFromStart(_ path: String) -> Bool {
    (Files.resolved(path) ?? path).split(separator: "/").last.map { isOwnName(String($0)) } ?? false
  }

  /// - Parameter adopts: whether to take over replicas that the file does not list.
  static func look(at path: String, adopts: Bool) throws(Failure) -> Contents {
    let saved = try read(at: path)
    var contents = Contents(
      saved: saved, file: saved ?? MachineFile(id: MachineID(rawValue: .random(in: 1 ... .max))))
    let names = Files.names(in: path) ?? []
    guard !names.contains("identity") else {
      throw Failure(
        .configuration,
        "\(path) is the folder of one replica: run it with 'shardkv-server run', or give the "
          + "folder above it to 'start --adopt'")
    }
    for name in names.sorted()
    where !name.hasPrefix(RetiredReplica.prefix) && access("\(path)/\(name)/identity", F_OK) == 0
      && !contents.file.retired.contains(where: {
        $0.folder == name && !names.contains($0.keptFolder)
      })
    {
      try add(name, in: path, adopts: adopts, to: &contents)
    }
    guard !adopts || contents.file.cluster != nil else {
      throw Failure(
        .configuration, "\(path) contains no folder of a replica that --adopt could take over")
    }
    return contents
  }

  private static func add(
    _ name: String, in path: String, adopts: Bool, to contents: inout Contents
  )
    throws(Failure)
  {
    let identity = (try? FolderView("\(path)/\(name)")).flatMap {
      try? Journal.owner(of: $0.reader)
    }
    if let listed = contents.file.replicas.firstIndex(where: { $0.folder == name }) {
      // `recover` gives a replica a new id. One that is damaged reports that itself.
      guard let identity, contents.file.replicas[listed].replica.id != identity.replica else {
        return
      }
      contents.file.replicas[listed].replica.address.id = identity.replica
      contents.file.replicas[listed].replica.identity = identity.groupIdentity
      return contents.file.replicas[listed].membership = nil
    }
    let isOwn = isOwnName(name)
    // A crash has come between its creation and the next version of the file, so it has never run.
    if isOwn, contents.saved?.cluster != nil, !adopts { return }
    guard adopts else {
      throw Failure(
        .configuration,
        "\(path)/\(name) is a replica that this machine does not know. To take it over, stop it "
          + "and add --adopt")
    }
    try adopt(name, in: path, isOwn: isOwn, to: &contents)
  }

  private static func adopt(
    _ name: String, in path: String, isOwn: Bool, to contents: inout Contents
  )
    throws(Failure)
  {
    try requireStopped(name, in: path)
    let (_, recovery) = try openFolder("\(path)/\(name)", JournalSettings())
    let identity = recovery.identity
    guard let address = recovery.ownAddress else {
      throw Failure(.configuration, "\(path)/\(name) contains no address for its replica")
    }
    let replica = PlacedReplica(
      group: identity.group, identity: identity.groupIdentity, address: address)
    var cluster =
      contents.file.cluster
      ?? KnownCluster(id: identity.cluster, layout: identity.layout, controllers: [])
    guard cluster.id == identity.cluster else {
      throw Failure(
        .configuration,
        "\(path)/\(name) belongs to cluster \(identity.cluster), not to \(cluster.id)")
    }
    let named =
      identity.group == .none
      ? recovery.boundAddresses.map(\.peer) + [address.peer] : InstalledNodes.controllers(of: name)
    cluster.controllers = Set(cluster.controllers + named).sorted()
    contents.file.cluster = cluster
    contents.file.replicas.append(
      LocalReplica(replica, folder: name, membership: nil, isAdopted: !isOwn))
    contents.notes.append("adopts \(name), \(describe(identity))")
  }

  /// Throws if another process runs the replica in this folder.
  static func requireStopped(_ name: String, in path: String) throws(Failure) {
    // The kernel's list of locks would not do: it may name the same inode of another file system.
    let lock = open("\(path)/\(name)/lock", O_RDONLY | O_CLOEXEC | O_NOFOLLOW)
    if lock < 0 { return }
    defer { close(lock) }
    // A replica ends with its supervisor, but may take a moment longer.
    var pausesLeft = isOwnName(name) ? 500 : 0
    while flock(lock, LOCK_SH | LOCK_NB) != 0, errno == EWOULDBLOCK {
      guard pausesLeft > 0 else {
        let example = isOwnName(name) ? "" : ", as with 'systemctl disable --now shardkv@\(name)'"
        throw Failure(
          .temporary, "another process still runs \(path)/\(name): stop it first\(example)")
      }
      pausesLeft -= 1
      usleep(10_000)
    }
  }

  /// Whether the folder of a listed replica exists, even if it is damaged.
  func has(_ local: LocalReplica) -> Bool {
    exists("\(local.folder)/identity") || exists("\(local.folder)/lock")
  }

  /// Whether somebody has deleted the machine's file.
  var lacksFile: Bool { lacks(MachineFile.name) }

  /// The files of a disk that was unmounted do not count.
  private func lacks(_ name: String) -> Bool {
    !exists(name) && errno == ENOENT && (try? folder.requireInPlace()) != nil
  }

  /// The replicas whose folders are not known to be gone.
  func stored(among replicas: [LocalReplica]) -> [LocalReplica] {
    replicas.filter { has($0) || errno != ENOENT || !exists(MachineFile.name) }
  }

  // Changes.

  /// Locks the folder again if somebody has emptied it.
  /// - Returns: whether that was the case.
  mutating func restoreLock() -> Bool {
    guard lacks("lock"), let new = try? Folder(path) else { return false }
    folder = new
    return true
  }

  func save(_ file: MachineFile) throws(StorageError) {
    let draft = MachineFile.name + ".new"
    unlink("\(folder.path)/\(draft)")
    defer { folder.closeFiles() }
    try folder.perform([
      .create(draft), .write(draft, offset: 0, bytes: file.encoded() + [0x0A]), .sync(draft),
      .rename(draft, to: MachineFile.name), .syncFolder,
    ])
  }

  /// - Parameter rebuild: `nil` unless it is a controller that takes the place of lost ones.
  func create(_ new: NewReplica, as name: String, in cluster: KnownCluster, rebuild: Rebuild? = nil)
    throws(StorageError)
  {
    let identity = ReplicaIdentity(
      cluster: cluster.id, group: new.replica.group, groupIdentity: new.replica.identity,
      replica: new.replica.id,
      members: new.firstMembers.isEmpty ? [new.replica.address] : new.firstMembers,
      layout: cluster.layout, incarnation: Incarnation(rawValue: .random(in: 1 ... .max)),
      isJoiner: new.firstMembers.isEmpty)
    // A voter below the mount point would vanish when the disk returns.
    try folder.requireInPlace()
    try delete(name)
    try Folder.openEmpty("\(folder.path)/\(name)").perform(
      Journal.format(identity, settings: JournalSettings(), rebuild: rebuild))
    try folder.perform(.syncFolder)
  }

  func setAside(_ retired: RetiredReplica) throws(StorageError) {
    guard let name = retired.folder, exists(name), !exists(retired.keptFolder) else { return }
    try folder.perform([.rename(name, to: retired.keptFolder), .syncFolder])
  }

  /// The present name of a retired replica's folder; `nil`: it is deleted.
  func name(of retired: RetiredReplica) -> String? {
    retired.folder.flatMap { [retired.keptFolder, $0].first(where: exists) }
  }

  /// Undoes ``setAside(_:)``.
  func putBack(_ retired: RetiredReplica) throws(StorageError) {
    guard let name = retired.folder, exists(retired.keptFolder) else { return }
    try folder.perform([.rename(retired.keptFolder, to: name), .syncFolder])
  }

  /// Deletes a replica's folder if it exists. If it is a link, that stays, without files.
  func delete(_ name: String) throws(StorageError) {
    guard exists(name) else { return }
    let own = try Folder("\(folder.path)/\(name)")
    try own.perform(
      (Files.names(in: own.path) ?? []).filter { $0 != "." && $0 != ".." }.map { .remove($0) })
    rmdir(own.path)
  }

  private func exists(_ name: String) -> Bool { access("\(folder.path)/\(name)", F_OK) == 0 }

  /// `nil`: the system does not tell.
  var disk: MachineCondition.Disk? {
    folder.space().map {
      .init(free: Int(min($0.free, 1 << 50)), total: Int(min($0.total, 1 << 50)))
    }
  }

  /// The retired replicas whose folders an operator has deleted.
  func missing(among retired: [RetiredReplica]) -> [ReplicaID] {
    retired.filter { one in
      one.folder.map { name in
        [name, one.keptFolder].allSatisfy { !exists($0) && errno == ENOENT }
      } == true && exists(MachineFile.name)
    }.map(\.id)
  }
}
