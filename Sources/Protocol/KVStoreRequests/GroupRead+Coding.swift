import KVBasics
import KVRedisCommands
import KVShardCommands
import KVShardMap

// The form in bytes between nodes. The numbers of kinds never change.

extension ByteWriter {
  mutating func groupRead(_ question: GroupRead) {
    blobs(question.keys)
    u8(question.expected == nil ? 0 : 1)
    if let expected = question.expected { return witness(expected) }
    u8(
      (question.showsValues ? 1 : 0) | (question.commands.isTouching ? 2 : 0)
        | (question.isRun ? 4 : 0))
    conditions(question.conditions)
    blobs(question.shown)
    commandList(question.commands)
  }

  mutating func observed(_ answer: GroupReadAnswer) {
    switch answer {
    case .seen(let trial, let found):
      u8(0)
      prepared(.locked(trial))
      witness(found)
    case .unchanged: u8(1)
    case .changed: u8(2)
    case .needsLocks: u8(3)
    case .tooLong: u8(4)
    }
  }

  private mutating func witness(_ witness: Witness) {
    u64(witness.leadership)
    varint(witness.configuration.rawValue)
    varint(witness.marks.count)
    for mark in witness.marks { varint(mark) }
  }
}

extension ByteReader {
  mutating func groupRead() throws(ByteError) -> GroupRead {
    var question = GroupRead()
    question.keys = try blobs("keys")
    if try u8("round") == 1 {
      question.expected = try witness()
      return question
    }
    let flags = try u8("options")
    question.conditions = try conditions()
    question.shown = try blobs("keys")
    question.commands = try commandList(.newest)
    (question.showsValues, question.commands.isTouching) = (flags & 1 != 0, flags & 2 != 0)
    question.isRun = flags & 4 != 0
    return question
  }

  mutating func observed() throws(ByteError) -> GroupReadAnswer {
    switch try u8("answer") {
    case 0:
      guard case .locked(let trial) = try prepared() else { break }
      return .seen(trial, try witness())
    case 1: return .unchanged
    case 2: return .changed
    case 3: return .needsLocks
    case 4: return .tooLong
    default: break
    }
    throw .malformed(field: "answer", offset: offset)
  }

  private mutating func witness() throws(ByteError) -> Witness {
    var witness = Witness(
      leadership: try u64("leadership"),
      configuration: ConfigNumber(rawValue: try varint("configuration")), marks: [])
    for _ in 0..<(try count("number of keys", limit: remaining)) {
      witness.marks.append(try varint("revision"))
    }
    return witness
  }
}
