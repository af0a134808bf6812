import Glibc
import KVLiveCopy
import Synchronization

/// A queue of bytes on the disk, which one thread fills and another empties. A master drops a
/// replica that does not read, and the cluster can be minutes behind. The files have no names, so
/// nothing remains of them.
final class Spool: Sendable {
  private static let segmentBytes: Int = 32 << 20

  private struct Segment {
    let descriptor: Int32
    var written: Int = 0
    var read: Int = 0
  }

  private let folder: String
  private let segments: Mutex<[Segment]> = Mutex([])

  init(in folder: String) { self.folder = folder }

  deinit { segments.withLock { for segment in $0 { close(segment.descriptor) } } }

  func append(_ bytes: [UInt8]) throws(SourceError) {
    try segments.withLock { segments throws(SourceError) in
      if segments.last?.written ?? .max >= Self.segmentBytes {
        var path: [CChar] = Array((folder + "/changes-XXXXXX").utf8CString)
        let descriptor: Int32 = mkstemp(&path)
        guard descriptor >= 0 else { throw Self.failure(folder) }
        unlink(path)
        segments.append(Segment(descriptor: descriptor))
      }
      try Self.write(bytes, to: segments[segments.count - 1].descriptor, folder)
      segments[segments.count - 1].written += bytes.count
    }
  }

  /// Removes and returns the first bytes; none: it is empty.
  func take(max: Int) throws(SourceError) -> [UInt8] {
    try segments.withLock { segments throws(SourceError) in
      if segments.count > 1, segments[0].read == segments[0].written {
        close(segments.removeFirst().descriptor)
      }
      guard let first = segments.first, first.read < first.written else { return [] }
      var bytes: [UInt8] = [UInt8](repeating: 0, count: min(max, first.written - first.read))
      guard pread(first.descriptor, &bytes, bytes.count, first.read) == bytes.count else {
        throw Self.failure(folder)
      }
      segments[0].read += bytes.count
      return bytes
    }
  }

  static func write(_ bytes: [UInt8], to descriptor: Int32, _ folder: String) throws(SourceError) {
    var rest: ArraySlice<UInt8> = bytes[...]
    while !rest.isEmpty {
      let count: Int = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
      if count < 0, errno != EINTR { throw failure(folder) }
      rest = rest.dropFirst(max(0, count))
    }
  }

  /// The latest system call has failed for a file in this folder.
  static func failure(_ folder: String) -> SourceError {
    SourceError(
      "cannot use \(folder): \(String(cString: strerror(errno))). Name another folder with "
        + "--progress DIR",
      isPermanent: true)
  }
}
