import KVKeyspace
import KVRESP
import KVRedisCommands

/// What a command will cost besides its arguments. A leader needs to know that before it proposes
/// the command, because every replica must then carry it out. Sizes are bytes.
///
/// Finding it out takes at most about as long as the command itself, however large its keys are.
package struct Workload: Equatable, Sendable {
  /// Less than this needs no attention: it is covered by what each write reserves.
  package static let bytesMin = 64 << 10
  /// A node's reserve has room for so much ``temporary`` memory.
  package static let freeTemporaryBytes = 4 << 20
  /// What a text takes in an array or a reply besides its bytes: the header of its allocation, the
  /// rounding, and its share in an array that grows.
  static let objectBytes = 96

  /// The size of the stored values that it goes through, or answers with and leaves stored.
  package var scanned = 0
  /// The memory that stays allocated.
  package var stored = 0
  /// The memory that is free again after the command has been answered.
  package var temporary = 0
  /// The size of a short value that it copies and then deletes. That memory is soon free again, but
  /// not before the next command.
  package var moved = 0
  /// The key that it replaces, and the size of the new value.
  package var result: Result?

  package static let none = Workload()

  package struct Result: Equatable, Sendable {
    package let key: [UInt8]
    package let size: Weight
  }

  /// The memory of a reply with so many objects and bytes of texts, as far as one can be so long.
  /// Every node has room for the longest single value, so that much is left out.
  static func memory(ofReply size: Weight, max: Int) -> Int {
    let counted = size.bytes + size.elements * MachineLimits.replyUpkeepBytes
    let memory = size.bytes + size.elements * objectBytes
    let built = counted <= max ? memory : Int(Double(memory) * Double(max) / Double(counted))
    return built - min(size.bytes, built, longestValueBytes)
  }

  private static let longestValueBytes = 17 << 20
}

extension Weight {
  /// The objects of a reply, and the bytes of its texts.
  init(_ reply: RESPReply) {
    switch reply {
    case .array(let parts), .set(let parts), .push(let parts):
      self = parts.reduce(Weight(elements: 1, bytes: 0)) { $0 + Weight($1) }
    case .map(let pairs), .pairs(let pairs), .table(let pairs):
      self = pairs.reduce(Weight(elements: 1, bytes: 0)) { $0 + Weight($1.key) + Weight($1.value) }
    default:
      self.init(elements: 1, bytes: ReplyBudget.bytes(of: reply) - MachineLimits.replyUpkeepBytes)
    }
  }
}

/// What earlier commands of the same request will have done to the sizes of keys.
package struct ExpectedSizes: Sendable {
  /// The keys that they replace, with the sizes of the new values.
  package var replaced: [[UInt8]: Weight] = [:]
  /// The most that they add to keys after that.
  package var added: [[UInt8]: Weight] = [:]

  package init() {}

  package var isEmpty: Bool { replaced.isEmpty && added.isEmpty }

  /// The size of a key afterwards.
  package func size(of key: [UInt8], stored: @autoclosure () -> Weight) -> Weight {
    (replaced[key] ?? stored()) + (added[key] ?? .zero)
  }
}

extension CommandCall {
  /// What a command would cost on these keys, which do not change. One with invalid arguments costs
  /// nothing.
  package mutating func workload(of command: KeyedCommand, after sizes: ExpectedSizes) -> Workload {
    command.withArguments { facts, arguments in
      begin(facts, arguments, in: nil, replyBytesMax: limits.replyBytesMax)
      guard let rule = WorkloadRule.byRow[Int(facts.number)] else {
        return facts.flags.contains(.readOnly) ? tryRead(facts, arguments, sizes) : Workload()
      }
      return (try? rule.measure(WorkloadProbe(call: self, sizes: sizes))) ?? Workload()
    }
  }

  /// A read that goes only through what it answers with. It is tried without keeping the answer.
  private mutating func tryRead(
    _ facts: CommandFacts, _ arguments: CallArguments, _ sizes: ExpectedSizes
  ) -> Workload {
    let probe = WorkloadProbe(call: self, sizes: sizes)
    let whole = keys.reduce(.zero) { $0 + probe.size($1) }
    guard whole.bytes >= Workload.bytesMin else { return Workload() }
    var answer = whole
    if !keys.contains(where: probe.isReplaced) {
      var parts = Weight.zero
      let reply = withUnsafeMutablePointer(to: &parts) { meter in
        self.meter = meter
        defer { self.meter = nil }
        // A string is refused before it is copied.
        let isString = [.string, .bitmap].contains(description.group)
        let bytesMax = isString ? Workload.bytesMin : replyBytesMax
        return execute(facts, arguments, in: nil, replyBytesMax: bytesMax)
      }
      if !isExcessive || parts != .zero { answer = parts + Weight(reply) }
    }
    let temporary = Workload.memory(ofReply: answer, max: limits.replyBytesMax)
    return Workload(scanned: answer.bytes + answer.elements, temporary: temporary)
  }

  /// Throws if the present command is a read outside of the log, and needs more memory than the
  /// node has left.
  func checkTemporaryMemory() throws(CommandError) {
    guard temporaryBytesMax < .max, let rule = WorkloadRule.byRow[description.number] else {
      return
    }
    let probe = WorkloadProbe(call: self, sizes: ExpectedSizes())
    // No rule expects more than this, so most commands need no closer look.
    let whole = keys.reduce(.zero) { $0 + probe.size($1) }
    guard 4 * (whole.bytes + whole.elements * Workload.objectBytes) > temporaryBytesMax,
      let needed = try? rule.measure(probe).temporary, needed > temporaryBytesMax
    else { return }
    throw CommandError(
      "OOM '\(description.name)' would need about \(needed >> 20) MiB of memory for these keys, "
        + "and this node has \(temporaryBytesMax >> 20) MiB left")
  }
}

extension KeyedCommand {
  /// Whether its ``Workload`` follows from a rule. That of other reads is their answer.
  package var hasWorkloadRule: Bool {
    // Most pops take one element.
    (arguments.count > 2 || !facts.flags.contains(.fast))
      && WorkloadRule.byRow[Int(facts.number)] != nil
  }
}

/// A command whose ``Workload`` is being found out, and the sizes of its keys.
struct WorkloadProbe {
  let call: CommandCall
  let sizes: ExpectedSizes

  /// The size of a key's value when the command runs.
  func size(_ key: Int) -> Weight {
    sizes.isEmpty ? storedSize(key) : sizes.size(of: Array(call[key]), stored: storedSize(key))
  }

  /// The size of a part of a key's value, which was measured on the present one.
  func size(_ key: Int, part: @autoclosure () throws -> Weight) rethrows -> Weight {
    guard !sizes.isEmpty else { return try part() }
    return isReplaced(key) ? size(key) : try part() + (sizes.added[Array(call[key])] ?? .zero)
  }

  func isReplaced(_ key: Int) -> Bool {
    !sizes.replaced.isEmpty && sizes.replaced[Array(call[key])] != nil
  }

  private func storedSize(_ key: Int) -> Weight {
    let keys = call.keyspace(key)
    return keys.map.find(call[key]).map(keys.weight) ?? .zero
  }

  /// The result for a command that replaces a key by a value of this size.
  func result(_ key: Int, _ size: Weight) -> Workload.Result {
    Workload.Result(key: Array(call[key]), size: size)
  }
}
