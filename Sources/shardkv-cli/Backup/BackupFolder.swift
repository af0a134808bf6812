import Glibc
import KVBackup
import KVDaemon

final class OpenFile {
  let path: String
  private let descriptor: Int32

  /// Takes ownership of a descriptor.
  init(_ path: String, descriptor: Int32) {
    self.path = path
    self.descriptor = descriptor
  }

  convenience init(_ path: String, fault: String) throws(BackupFault) {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else {
      let reason = errno == ENOENT ? "the file is missing" : String(cString: strerror(errno))
      throw BackupFault(fault, reason)
    }
    self.init(path, descriptor: descriptor)
  }

  /// Creates a file in `TMPDIR` that is gone when the program ends.
  /// - Parameter name: what it will contain, for messages.
  static func temporary(_ name: String) throws(BackupFault) -> OpenFile {
    var path = Array("\(temporaryFolder)/shardkv-backup-XXXXXX".utf8CString)
    let descriptor = mkstemp(&path)
    guard descriptor >= 0 else {
      throw BackupFault(
        temporaryFolder, "cannot create a file here: \(String(cString: strerror(errno)))")
    }
    unlink(path)
    return OpenFile(name, descriptor: descriptor)
  }

  private static var temporaryFolder: String {
    getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp"
  }

  /// Adds bytes to a temporary file, and returns their position.
  @discardableResult
  func append(_ bytes: [UInt8]) throws(BackupFault) -> Range<Int> {
    let start = size ?? 0
    if let code = Console.write(bytes, to: descriptor) {
      throw BackupFault(
        Self.temporaryFolder,
        "cannot store a copy of \(path): \(String(cString: strerror(code))). "
          + "Set TMPDIR to another folder")
    }
    return start..<start + bytes.count
  }

  deinit { close(descriptor) }

  /// `nil`: not a regular file.
  var size: Int? {
    var status = stat()
    guard fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return nil }
    return Int(status.st_size)
  }

  /// Returns fewer than `count` bytes only at the end.
  func read(at offset: Int, count: Int, fault: String) throws(BackupFault) -> [UInt8] {
    let wanted = min(count, max(0, (size ?? 0) - offset))
    var failure: Int32 = 0
    let bytes = [UInt8](unsafeUninitializedCapacity: wanted) { buffer, filled in
      while filled < wanted {
        let count = pread(
          descriptor, buffer.baseAddress.map { $0 + filled }, wanted - filled, offset + filled)
        if count > 0 {
          filled += count
        } else if count == 0 || errno != EINTR {
          failure = count == 0 ? 0 : errno
          return
        }
      }
    }
    guard failure == 0 else {
      throw BackupFault(fault, at: offset, String(cString: strerror(failure)))
    }
    return bytes
  }
}

final class BackupFolder: BackupFiles {
  private let path: String
  /// The last file that was read.
  private var current: (name: String, file: OpenFile)?

  init(_ path: String) { self.path = path }

  var place: String { path + "/" }

  func read(_ name: String, at offset: Int, count: Int) throws(BackupFault) -> [UInt8] {
    if current?.name != name {
      current = (name, try OpenFile(place + name, fault: place + name))
    }
    return try current?.file.read(at: offset, count: count, fault: place + name) ?? []
  }
}

/// The files of a backup in a folder of a tar archive.
final class ArchiveFiles: BackupFiles {
  private let archive: OpenFile
  private let members: [String: Range<Int>]
  let place: String
  private let folder: String

  /// - Parameters:
  ///   - members: the position of each file in the archive, by path.
  ///   - folder: ends in a slash, or is empty.
  init(_ archive: OpenFile, _ members: [String: Range<Int>], folder: String) {
    self.archive = archive
    self.members = members
    self.folder = folder
    place = "\(archive.path): \(folder)"
  }

  func read(_ name: String, at offset: Int, count: Int) throws(BackupFault) -> [UInt8] {
    guard let range = members[folder + name] else {
      throw BackupFault(place + name, "the file is missing")
    }
    let start = min(range.upperBound, range.lowerBound + offset)
    return try archive.read(
      at: start, count: min(count, range.upperBound - start), fault: place + name)
  }
}

/// The full backup with all complete incremental ones, and the missing manifest of an interrupted
/// one.
typealias FoundBackup = (chain: BackupChain, missing: String?)

enum BackupStore {
  /// The most incremental backups to open, and the latest time at which one may have begun.
  private typealias Limit = (increments: Int, time: UInt64, endsAtDamage: Bool)

  /// Opens a full backup with all incremental ones, from a folder or a tar archive. `-` reads an
  /// archive from standard input. The folder of an incremental backup ends the chain there.
  /// - Parameters:
  ///   - until: leaves out those that began later, in milliseconds since 1970.
  ///   - endsAtDamage: a missing or damaged manifest ends the chain, even if others follow.
  static func open(_ path: String, until: UInt64? = nil, endsAtDamage: Bool = false)
    throws(BackupFault) -> FoundBackup
  {
    var status = stat()
    if path != "-", stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFDIR {
      let (full, number) = increment(at: path) ?? (path, .max)
      return try folder(full, (number, until ?? .max, endsAtDamage))
    }
    return try archive(
      path == "-" ? standardInput() : OpenFile(path, fault: path),
      (.max, until ?? .max, endsAtDamage))
  }

  /// For the folder of a finished incremental backup: that of its full backup, and its number.
  static func increment(at path: String) -> (folder: String, number: Int)? {
    guard (try? BackupVolume(BackupFolder(path)))?.manifest.base != nil,
      let resolved = realpath(path, nil)
    else { return nil }
    defer { free(resolved) }
    var parts = String(cString: resolved).split(separator: "/")
    guard let number = parts.popLast().flatMap({ ChainFolders.number(of: String($0)) }) else {
      return nil
    }
    return ("/" + parts.joined(separator: "/"), number)
  }

  private static func folder(_ path: String, _ limit: Limit) throws(BackupFault) -> FoundBackup {
    let path = path.count > 1 && path.hasSuffix("/") ? String(path.dropLast()) : path
    guard let names = Files.names(in: path) else {
      throw BackupFault(path, "cannot read the folder: \(String(cString: strerror(errno)))")
    }
    return try chain(
      among: names, place: path + "/", limit,
      hasManifest: { access("\(path)/\($0)/\(BackupManifest.name)", F_OK) == 0 },
      files: { BackupFolder($0.isEmpty ? path : "\(path)/\($0)") })
  }

  /// The first bytes of compressed files, and the programs that decompress them.
  private static let compressions: [(mark: [UInt8], program: String)] = [
    ([0x1F, 0x8B], "zcat"), ([0x28, 0xB5, 0x2F, 0xFD], "zstdcat"), ([0xFD, 0x37, 0x7A], "xzcat"),
    (Array("BZh".utf8), "bzcat"),
  ]

  private static func archive(_ file: OpenFile, _ limit: Limit) throws(BackupFault) -> FoundBackup {
    guard let size = file.size else { throw BackupFault(file.path, "this is not a regular file") }
    let beginning = try file.read(at: 0, count: 4, fault: file.path)
    if let program = compressions.first(where: { beginning.starts(with: $0.mark) })?.program {
      throw BackupFault(
        file.path, "the file is compressed: unpack it with '\(program)' and pipe the result to '-'")
    }
    let contents = try TarContents(of: file.path, size: size) { offset, count throws(BackupFault) in
      try file.read(at: offset, count: count, fault: file.path)
    }
    func hasManifest(_ folder: String) -> Bool {
      contents.files[folder + BackupManifest.name] != nil
    }
    // With a slash at the end.
    let folders = [""] + contents.folders.filter { !$0.isEmpty }.map { $0 + "/" }.sorted()
    // The paths of incremental backups start with the folder of the full one.
    guard let root = folders.first(where: hasManifest) else {
      throw BackupFault(
        file.path,
        "the archive has no \(BackupManifest.name): it contains no backup, or an unfinished one")
    }
    if let other = folders.first(where: { hasManifest($0) && !$0.hasPrefix(root) }) {
      throw BackupFault(file.path, "the archive has several backups, such as \(root) and \(other)")
    }
    return try chain(
      among: folders.filter { $0.hasPrefix(root) }.map {
        String($0.dropFirst(root.count).dropLast())
      },
      place: "\(file.path): \(root)", limit, hasManifest: { hasManifest("\(root)\($0)/") },
      files: {
        ArchiveFiles(file, contents.files, folder: $0.isEmpty ? root : "\(root)\($0)/")
      })
  }

  /// - Parameters:
  ///   - names: the entries of the full backup's folder.
  ///   - files: opens a folder inside it; an empty name is the folder itself.
  private static func chain(
    among names: [String], place: String, _ limit: Limit, hasManifest: (String) -> Bool,
    files: (String) -> any BackupFiles
  ) throws(BackupFault) -> FoundBackup {
    var volumes = [try BackupVolume(files(""))]
    // What comes after the wanted backup may be damaged or missing.
    while true {
      let name = ChainFolders.name(volumes.count)
      if volumes.count > limit.increments { return (try BackupChain(volumes), nil) }
      if limit.endsAtDamage, (try? BackupVolume(files(name))) == nil,
        names.contains(where: { ChainFolders.number(of: $0) ?? 0 >= volumes.count })
      {
        return (try BackupChain(volumes), "\(place)\(name)/\(BackupManifest.name)")
      }
      guard hasManifest(name) else { break }
      let next = try BackupVolume(files(name))
      if next.manifest.began > limit.time { return (try BackupChain(volumes), nil) }
      volumes.append(next)
    }
    let folders = try ChainFolders(among: names, place: place, hasManifest: hasManifest)
    return (
      try BackupChain(volumes), folders.unfinished.map { "\(place)\($0)/\(BackupManifest.name)" }
    )
  }

  /// Copies standard input to a temporary file, because the manifest with the checksums is at the
  /// end of an archive.
  private static func standardInput() throws(BackupFault) -> OpenFile {
    let name = "standard input"
    let input = OpenFile(name, descriptor: dup(STDIN_FILENO))
    if input.size != nil { return input }
    let copy = try OpenFile.temporary(name)
    var block = [UInt8](repeating: 0, count: 1 << 20)
    while true {
      let count = Glibc.read(STDIN_FILENO, &block, block.count)
      if count == 0 { return copy }
      if count < 0, errno == EINTR { continue }
      guard count > 0 else { throw BackupFault(name, String(cString: strerror(errno))) }
      try copy.append(Array(block[..<count]))
    }
  }
}
