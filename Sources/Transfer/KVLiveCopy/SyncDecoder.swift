/// Divides what a master sends after PSYNC into its answer, its RDB file, and its stream of
/// changes.
package struct SyncDecoder: Sendable {
  package enum Part: Equatable, Sendable {
    /// The stream goes on where it was asked for. `history`: the master's replication ID, if it has
    /// named it.
    case continues(history: String?)
    /// A file follows, and then the stream from this offset on.
    case beginsAgain(history: String, offset: UInt64)
    case file([UInt8])
    case endOfFile
    case changes([UInt8])
  }

  private enum Stage: Sendable {
    case answer, fileHead
    /// So many bytes of the file follow.
    case counted(Int)
    /// The file ends with these bytes, after which the master waits.
    case marked([UInt8])
    case changes
  }

  private static let lineBytesMax: Int = 4 << 10
  private static let markBytes: Int = 40

  private var stage: Stage = .answer
  private var buffer: [UInt8] = []

  package init() {}

  /// Takes the next bytes of the connection. Throws if the master refuses, or sends something else.
  package mutating func take(_ bytes: [UInt8]) throws(SourceError) -> [Part] {
    buffer = buffer.isEmpty ? bytes : buffer + bytes
    var parts: [Part] = []
    while !buffer.isEmpty {
      switch stage {
      case .answer, .fileHead:
        guard let line = try takeLine() else { return parts }
        // The master sends line ends while it prepares the file.
        if line.isEmpty { continue }
        if line.first == UInt8(ascii: "-") { throw Self.refusal(line.dropFirst()) }
        if case .answer = stage { parts.append(try answer(line)) } else { try beginFile(line) }
      case .counted(let left):
        let count: Int = min(left, buffer.count)
        parts.append(.file(Array(buffer[..<count])))
        buffer.removeFirst(count)
        stage = count < left ? .counted(left - count) : .changes
        if count == left { parts.append(.endOfFile) }
      case .marked(let mark):
        let count: Int = max(0, buffer.count - mark.count)
        if count > 0 { parts.append(.file(Array(buffer[..<count]))) }
        buffer.removeFirst(count)
        guard buffer == mark else { return parts }
        (stage, buffer) = (.changes, [])
        parts.append(.endOfFile)
      case .changes:
        parts.append(.changes(buffer))
        buffer = []
      }
    }
    return parts
  }

  private mutating func takeLine() throws(SourceError) -> [UInt8]? {
    guard let end = buffer.prefix(Self.lineBytesMax).firstIndex(of: 0x0A) else {
      if buffer.count >= Self.lineBytesMax { throw Self.malformed }
      return nil
    }
    defer { buffer.removeFirst(end + 1) }
    return Array(buffer[..<end].prefix { $0 != 0x0D })
  }

  private mutating func answer(_ line: [UInt8]) throws(SourceError) -> Part {
    let words: [String] = String(decoding: line, as: UTF8.self).split(separator: " ").map {
      String($0)
    }
    guard
      words.count < 2
        || words[1].count == 40 && words[1].allSatisfy({ $0.isASCII && $0.isHexDigit })
    else { throw Self.malformed }
    if words.first == "+CONTINUE" {
      stage = .changes
      return .continues(history: words.count > 1 ? words[1] : nil)
    }
    guard words.count == 3, words[0] == "+FULLRESYNC", let offset = Int64(words[2]), offset >= 0
    else { throw Self.malformed }
    stage = .fileHead
    return .beginsAgain(history: words[1], offset: UInt64(offset))
  }

  private mutating func beginFile(_ line: [UInt8]) throws(SourceError) {
    if line.starts(with: "$EOF:".utf8), line.count == 5 + Self.markBytes {
      stage = .marked(Array(line.suffix(Self.markBytes)))
    } else if line.first == UInt8(ascii: "$"),
      let count = Int(String(decoding: line.dropFirst(), as: UTF8.self)), count > 0
    {
      stage = .counted(count)
    } else {
      throw Self.malformed
    }
  }

  private static let malformed: SourceError = SourceError(
    "its answer to PSYNC is not that of Redis", isPermanent: true)

  private static func refusal(_ text: ArraySlice<UInt8>) -> SourceError {
    let error: SourceError = SourceError(refused: "PSYNC", text)
    guard error.isPermanent else { return error }
    return SourceError(
      "\(error.message)\nA live copy needs a user with +psync +replconf +ping. Managed services "
        + "often "
        + "allow PSYNC on request, or under another name (--psync-command). Otherwise stop the "
        + "writers, let the service export an RDB file, and import that file.", isPermanent: true)
  }
}
