import KVBasics
import KVShardMap

/// Reads the commands in a master's stream of changes, each with its size, by which positions in
/// the stream are counted.
struct ChangeParser: Sendable {
  private static let lineBytesMax: Int = 24
  /// What an argument costs in memory besides its bytes.
  private static let upkeepBytes: Int = 40

  private var buffer: [UInt8] = []
  private var place: Int = 0
  /// The arguments of the present command so far, their size in the stream, and how many follow.
  private var words: [[UInt8]] = []
  private var size: Int = 0
  private var missing: Int = 0

  mutating func append(_ bytes: [UInt8]) {
    buffer.removeFirst(place)
    place = 0
    buffer += bytes
  }

  /// The next command; `nil`: it has not arrived completely. Throws the reason why the stream
  /// cannot be read any further.
  mutating func next() throws(Failure) -> (words: [[UInt8]], size: Int)? {
    if missing == 0 {
      guard let (count, end) = try number(after: "*") else { return nil }
      guard count > 0 else { throw Self.malformed }
      (missing, size, place) = (count, end - place, end)
    }
    while missing > 0 {
      guard let (count, start) = try number(after: "$") else { return nil }
      guard count <= Limits.commandBytesMax - size - words.count * Self.upkeepBytes else {
        throw ChangeTranslation.refusal(
          words, "it has more than \(sized(UInt64(Limits.commandBytesMax)))")
      }
      let end: Int = start + count + 2
      guard end <= buffer.count else { return nil }
      guard buffer[end - 2] == 0x0D, buffer[end - 1] == 0x0A else { throw Self.malformed }
      words.append(Array(buffer[start..<start + count]))
      (missing, size, place) = (missing - 1, size + end - place, end)
    }
    defer { words = [] }
    return (words, size)
  }

  /// The number in the line at ``place``, and where the next line begins; `nil`: it is incomplete.
  private func number(after mark: Unicode.Scalar) throws(Failure) -> (Int, end: Int)? {
    guard place < buffer.count else { return nil }
    guard buffer[place] == UInt8(ascii: mark) else { throw Self.malformed }
    var number: Int = 0
    for index in place + 1..<buffer.count {
      if buffer[index] == 0x0D, index > place + 1 {
        guard index + 1 < buffer.count else { return nil }
        guard buffer[index + 1] == 0x0A else { throw Self.malformed }
        return (number, index + 2)
      }
      guard 0x30...0x39 ~= buffer[index], number < 1 << 40, index - place < Self.lineBytesMax else {
        throw Self.malformed
      }
      number = number * 10 + Int(buffer[index] - 0x30)
    }
    return nil
  }

  private static var malformed: Failure {
    Failure(.damagedData, "the source's stream of changes is malformed")
  }
}
