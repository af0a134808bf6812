import KVRESP
import KVRedisCommands

/// The longest common subsequence of two values, found with a table of the lengths for all
/// prefixes.
struct LongestCommon {
  private let first: [UInt8]
  private let second: [UInt8]

  /// The options of LCS.
  struct Options {
    var isLength = false
    var isIndexes = false
    var hasLengths = false
    var lengthMin: Int64 = 0

    init(_ call: CommandCall) throws(CommandError) {
      var index = 3
      while index < call.count {
        switch call.option(index) {
        case "idx": isIndexes = true
        case "len": isLength = true
        case "withmatchlen": hasLengths = true
        case "minmatchlen" where index + 1 < call.count:
          index += 1
          lengthMin = max(0, try call.integer(index))
        default: throw .syntax
        }
        index += 1
      }
      if isIndexes && isLength {
        throw CommandError(
          "ERR If you want both the length and indexes, please just use IDX.")
      }
    }
  }

  /// A common part: its end in both values, and its length.
  private struct Match {
    var firstEnd: Int
    var secondEnd: Int
    var length = 1
  }

  init(_ first: [UInt8], _ second: [UInt8]) {
    self.first = first
    self.second = second
  }

  /// The most cells of the table: two values of 4,000 bytes each. Other clients wait meanwhile.
  private static let cellsMax = 4_001 * 4_001

  func reply(_ options: Options) -> RESPReply {
    guard (first.count + 1) * (second.count + 1) <= Self.cellsMax else {
      return .error("ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len")
    }
    let lengths = table()
    let total = Int64(lengths.last ?? 0)
    if options.isLength { return .integer(total) }
    let (common, matches) = walk(lengths)
    guard options.isIndexes else { return .bulk(common) }
    let shown = matches.filter { $0.length >= options.lengthMin }.map { match in
      var parts: [RESPReply] = [
        Self.range(end: match.firstEnd, match.length),
        Self.range(end: match.secondEnd, match.length),
      ]
      if options.hasLengths { parts.append(.integer(Int64(match.length))) }
      return RESPReply.array(parts)
    }
    return .map([.init(.bulk("matches"), .array(shown)), .init(.bulk("len"), .integer(total))])
  }

  private static func range(end: Int, _ length: Int) -> RESPReply {
    .array([.integer(Int64(end - length + 1)), .integer(Int64(end))])
  }

  private func table() -> [UInt32] {
    let width = second.count + 1
    var lengths = [UInt32](repeating: 0, count: width * (first.count + 1))
    // Without checks of each index, which take most of the time.
    lengths.withUnsafeMutableBufferPointer { cells in
      second.withUnsafeBufferPointer { second in
        for (row, byte) in first.enumerated() {
          let above = row * width
          var left: UInt32 = 0
          for column in 0..<second.count {
            left =
              second[column] == byte
              ? cells[above + column] + 1 : max(cells[above + column + 1], left)
            cells[above + width + column + 1] = left
          }
        }
      }
    }
    return lengths
  }

  /// Goes back from the end. Of two equally long ways it takes the one that skips a byte of the
  /// second value.
  private func walk(_ lengths: [UInt32]) -> (common: [UInt8], matches: [Match]) {
    let width = second.count + 1
    var reversed: [UInt8] = []
    var matches: [Match] = []
    var isOpen = false
    var row = first.count
    var column = second.count
    while row > 0, column > 0 {
      if first[row - 1] == second[column - 1] {
        reversed.append(first[row - 1])
        if isOpen {
          matches[matches.count - 1].length += 1
        } else {
          matches.append(Match(firstEnd: row - 1, secondEnd: column - 1))
          isOpen = true
        }
        row -= 1
        column -= 1
      } else {
        isOpen = false
        let above = lengths[(row - 1) * width + column]
        if above > lengths[row * width + column - 1] { row -= 1 } else { column -= 1 }
      }
    }
    return (reversed.reversed(), matches)
  }
}
