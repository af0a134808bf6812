import Glibc
import KVArguments

package enum Secret {
  private static let bytesMax = 512

  /// Reads a secret from the first line of a file, without a byte order mark and the line ending.
  /// Warns if every user can read the file.
  /// - Parameters:
  ///   - name: the kind of secret for messages, such as `password`.
  ///   - flag: the flag that gives the file.
  package static func read(
    _ file: String, _ name: String, of flag: String, _ program: String
  ) throws(UsageError) -> [UInt8] {
    // UTF-16 takes twice as many bytes, and a byte order mark.
    let saved = try contents(of: file, max: 2 * bytesMax + 4, name, of: flag, program)
    return try checked(
      firstLine(ofSaved: saved), name, in: "\(file) (--\(flag))", shown: file, program)
  }

  /// The first bytes of a file with secrets, with the same checks of who can read it.
  package static func contents(
    of file: String, max count: Int, _ name: String, of flag: String, _ program: String
  ) throws(UsageError) -> [UInt8] {
    let descriptor = open(file, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else {
      throw UsageError("cannot read \(file) (--\(flag)): \(String(cString: strerror(errno)))")
    }
    defer { close(descriptor) }
    var status = stat()
    guard fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
      throw UsageError("\(file) (--\(flag)) is not a regular file")
    }
    guard isKept(status.st_mode, by: isOutsideContainer(status.st_uid) ? 0 : status.st_uid) else {
      throw UsageError(
        "other users can read \(file) (--\(flag)): run 'chmod 600 \(file)'")
    }
    if status.st_mode & 0o004 != 0 {
      EventLog.put(
        "\(program): warning: every user of this machine can read the \(name) in \(file)\n",
        on: STDERR_FILENO)
    }
    return Files.bytes(of: descriptor, max: count) ?? []
  }

  /// Reads a secret from the first line of an environment variable; `nil`: it is not set.
  package static func read(variable: String, _ name: String, _ program: String) throws(UsageError)
    -> [UInt8]?
  {
    guard let value = getenv(variable) else { return nil }
    let bytes: [UInt8] = Array(UnsafeRawBufferPointer(start: value, count: strlen(value)))
    return try checked(firstLine(ofSaved: bytes), name, in: variable, shown: variable, program)
  }

  /// - Parameters:
  ///   - source: where the line is from, for errors.
  ///   - shown: the same for warnings.
  private static func checked(
    _ line: [UInt8], _ name: String, in source: String, shown: String, _ program: String
  ) throws(UsageError) -> [UInt8] {
    let blanks: [UInt8] = [0x20, 0x09]
    if let first = line.first, let last = line.last, blanks.contains(first) || blanks.contains(last)
    {
      EventLog.put(
        "\(program): warning: the \(name) in \(shown) begins or ends with a space, which clients "
          + "must send, too\n", on: STDERR_FILENO)
    }
    guard !line.isEmpty, line.count <= bytesMax else {
      throw UsageError("the first line of \(source) must have 1 to \(bytesMax) bytes")
    }
    return line
  }

  /// Whether this is the owner that a rootless container sees for the files of the machine's root:
  /// the overflow user, in a namespace that does not map all users (user_namespaces(7)).
  private static func isOutsideContainer(_ owner: uid_t) -> Bool {
    guard Files.text("/proc/sys/kernel/overflowuid") == "\(owner)\n" else { return false }
    return Files.text("/proc/self/uid_map").map { !$0.hasSuffix(" 4294967295\n") } ?? false
  }

  /// Whether a file with this mode and owner protects a secret. Files of root may be readable by
  /// everyone, because services get them so: systemd uses mode 0440, Docker 0444 and Kubernetes
  /// 0644. A file that others can write to is never safe.
  static func isKept(_ mode: mode_t, by owner: uid_t) -> Bool {
    mode & 0o077 == 0 || owner == 0 && mode & 0o022 == 0
  }
}
