/// Finds the files in a tar archive from any program: in any order, with `./` or folders before
/// their names, and in all formats that GNU tar writes.
package struct TarContents {
  /// The position of each file by its path, without `.` and double slashes. The last one counts if
  /// there are several, as when the archive is extracted.
  package private(set) var files: [String: Range<Int>] = [:]
  /// All folders, including parents of files.
  package private(set) var folders: Set<String> = []

  /// The size limit for names and extended headers.
  private static let notesBytesMax = 1 << 20

  /// Reads only the headers.
  /// - Parameters:
  ///   - archive: the name for errors.
  ///   - size: the size of the archive.
  ///   - read: returns the requested bytes, or fewer at the end.
  package init(
    of archive: String, size: Int,
    read: (_ offset: Int, _ count: Int) throws(BackupFault) -> [UInt8]
  ) throws(BackupFault) {
    var offset = 0
    var notes = Notes()
    while true {
      let block = try read(offset, Tar.blockBytes)
      guard block.count == Tar.blockBytes else {
        throw BackupFault(
          archive, at: offset + block.count, "the archive is \(size == 0 ? "empty" : "cut off")")
      }
      if block.allSatisfy({ $0 == 0 }) { return }
      guard var head = TarHead(block) else {
        throw BackupFault(archive, at: offset, "this is not the header of a file in a tar archive")
      }
      offset += Tar.blockBytes
      let isNote = [.longName, .longLink, .extended, .global].contains(head.kind)
      if !isNote {
        if let path = notes.path { head.path = path }
        if let link = notes.link { head.link = link }
        if let bytes = notes.bytes, head.kind != .link { head.bytes = bytes }
        // In the oldest format, a slash at the end marks a folder.
        if head.kind == .file, head.path.hasSuffix("/") { head.kind = .folder }
      }
      guard head.bytes <= size - offset else {
        throw BackupFault(archive, at: size, "the archive is cut off within \(head.path)")
      }
      // Global headers, such as comments, contain nothing that matters here.
      if isNote, head.kind != .global {
        guard head.bytes <= Self.notesBytesMax else {
          throw BackupFault(archive, at: offset, "a name of \(head.bytes) bytes is too long")
        }
        guard notes.take(try read(offset, head.bytes), head.kind) else {
          throw BackupFault(archive, at: offset, "the extended header of a file is damaged")
        }
      } else if !isNote {
        if notes.isSparse { head.kind = .sparse }
        guard add(head, at: offset) else {
          throw BackupFault(
            archive, at: offset,
            "\(head.path) was packed as a sparse file: pack it without '--sparse'")
        }
        notes = Notes()
      }
      offset += head.bytes + (Tar.blockBytes - head.bytes % Tar.blockBytes) % Tar.blockBytes
    }
  }

  /// Records the position of a member. Returns `false` if its data is incomplete.
  private mutating func add(_ head: TarHead, at offset: Int) -> Bool {
    let path = Self.plain(head.path)
    switch head.kind {
    case .file: files[path] = offset..<offset + head.bytes
    case .link: files[path] = files[Self.plain(head.link)]
    case .folder: folders.insert(path)
    case .sparse: return false
    default: return true
    }
    var parent = path[...]
    while let slash = parent.lastIndex(of: "/") {
      parent = parent[..<slash]
      guard folders.insert(String(parent)).inserted else { break }
    }
    return true
  }

  private static func plain(_ path: String) -> String {
    path.split(separator: "/").filter { $0 != "." }.joined(separator: "/")
  }
}

/// Headers that extend the next member's.
private struct Notes {
  var path: String?
  var link: String?
  var bytes: Int?
  var isSparse = false

  /// Processes such a header. Returns `false` if it is damaged.
  mutating func take(_ bytes: [UInt8], _ kind: TarHead.Kind) -> Bool {
    switch kind {
    case .longName: path = TarHead.text(bytes[...])
    case .longLink: link = TarHead.text(bytes[...])
    default: return take(records: bytes[...])
    }
    return true
  }

  /// Parses records such as `18 path=some/file` with a newline. The number is the record's length
  /// (POSIX.1-2001, pax).
  private mutating func take(records: ArraySlice<UInt8>) -> Bool {
    var rest = records
    while !rest.isEmpty {
      let digits = rest.prefix { 0x30...0x39 ~= $0 }
      guard let count = Int(String(decoding: digits, as: UTF8.self)), count <= rest.count,
        count > digits.count + 1, rest.dropFirst(digits.count).first == UInt8(ascii: " ")
      else { return false }
      let record = rest.prefix(count).dropFirst(digits.count + 1)
      rest = rest.dropFirst(count)
      guard record.last == UInt8(ascii: "\n"), let sign = record.firstIndex(of: UInt8(ascii: "="))
      else { return false }
      let value = String(decoding: record[(sign + 1)...].dropLast(), as: UTF8.self)
      switch String(decoding: record[..<sign], as: UTF8.self) {
      case "path": path = value
      case "linkpath": link = value
      case "size":
        guard let size = Int(value), size >= 0 else { return false }
        bytes = size
      case let name where name.hasPrefix("GNU.sparse."): isSparse = true
      default: break
      }
    }
    return true
  }
}
