import KVDataCommands
import KVKeyspace
import KVRDB
import KVRESP
import KVRedisCommands
import KVShardMap

/// How much memory commands may allocate besides their arguments, if they run one after the other
/// on a state. A leader needs that before it proposes them, because replicas apply every entry.
package struct GrowthEstimate: Sendable {
  /// Less than this is covered by what each write reserves.
  package static let bytesMin = 64 << 10

  /// The sum for all commands so far, in bytes.
  package private(set) var bytes = 0
  private let isRetaining: Bool
  /// The sizes that these commands have given to keys.
  private var sizes: [[UInt8]: Int] = [:]
  /// Other writes, whose effects on ``sizes`` are only computed if a later command depends on them.
  private var otherWrites: [KeyedCommand] = []

  /// - Parameter isRetaining: whether a copy of the state exists, so that the first change of a
  ///   value copies it.
  package init(isRetaining: Bool) { self.isRetaining = isRetaining }

  /// Adds the next command. One with invalid arguments allocates nothing.
  package mutating func add(_ command: KeyedCommand, _ machine: ShardGroupMachine) {
    switch command.description.creation {
    case nil: if command.isWrite { otherWrites.append(command) }
    case .payload?:
      let arguments = command.arguments
      guard arguments.count > 3 else { return }
      let size = RDBPayload.expandedBytes(arguments.bytes[arguments.range(3)])
      // It is expanded, and then stored.
      bytes += 2 * size
      sizes[arguments[1]] = size + arguments.argumentBytes
    case let creation? where creation.extendsString:
      command.withArguments { extend($0, $1, creation, machine) }
    case let creation?:
      for write in otherWrites { note(write, machine) }
      otherWrites = []
      store(Array(command.keys), creation, machine)
      guard command.facts.flags.contains(.readsPatterns) else { return }
      let found = machine.patternBytes(of: command)
      bytes += found
      if let target = Array(command.keys).dropFirst().last {
        sizes[target, default: 0] += found / 2
      }
    }
  }

  /// A write adds at most its arguments to a key, or moves what its first key has to the second.
  private mutating func note(_ write: KeyedCommand, _ machine: ShardGroupMachine) {
    let (keys, name) = (Array(write.keys), write.description.name)
    let moves =
      keys.count == 2
      && (name.hasPrefix("rename") || name.hasSuffix("move") || name.hasSuffix("poplpush"))
    guard moves || write.growsData else { return }
    let added =
      moves ? sizes[keys[0]] ?? machine.memoryBytes(of: keys[0]) : write.arguments.argumentBytes
    for key in keys.dropFirst(moves ? 1 : 0) {
      sizes[key] = (sizes[key] ?? machine.memoryBytes(of: key)) + added
    }
  }

  /// Allocates nothing itself unless the string grows, because bitmaps get many such commands.
  private mutating func extend(
    _ facts: CommandFacts, _ arguments: CallArguments, _ creation: CommandDescription.Creation,
    _ machine: ShardGroupMachine
  ) {
    guard case .served(let shard?) = machine.place(of: facts, arguments, spansShards: false) else {
      return
    }
    let given = sizes.isEmpty ? nil : sizes[Array(arguments[1])]
    let entry = machine.shards[shard].keys.map.find(arguments[1])
    let known = given ?? entry?.value.count ?? 0
    let length =
      creation == .suffix ? known + arguments[2].count : Self.length(of: arguments, creation)
    let isCopied = given == nil && (isRetaining || entry?.isKept == true)
    // Each write reserves memory for short strings.
    guard length <= Limits.valueBytesMax, creation != .suffix || known >= Self.bytesMin,
      isCopied || length > max(known, given ?? entry?.valueCapacity ?? 0)
    else { return }
    // A value that grows is copied into a larger block, with room for a quarter more.
    let size = length <= known ? known : known == 0 ? length : length + length / 4
    bytes += size
    sizes[Array(arguments[1])] = size
  }

  private mutating func store(
    _ keys: [[UInt8]], _ creation: CommandDescription.Creation, _ machine: ShardGroupMachine
  ) {
    guard keys.count > 1 else {
      // SORT without STORE copies the elements.
      return bytes += keys.reduce(0) { $0 + (sizes[$1] ?? machine.memoryBytes(of: $1)) }
    }
    let sources = (creation == .first ? keys.prefix(1) : keys.dropFirst()).lazy.map {
      [sizes] in sizes[$0] ?? machine.memoryBytes(of: $0)
    }
    let size: Int? =
      switch creation {
      case .sum: sources.reduce(0, +)
      case .largest: sources.max()
      case .smallest: sources.min()
      case .first, .second, .range, .bit, .fields, .suffix, .payload: sources.first
      }
    bytes += size ?? 0
    sizes[keys[creation == .first ? keys.count - 1 : 0]] = size
  }

  /// The length in bytes up to which a command extends its string.
  private static func length(of arguments: CallArguments, _ creation: CommandDescription.Creation)
    -> Int
  {
    func number(_ place: Int, after skipped: Int = 0) -> Int {
      let text = UnsafeRawBufferPointer(rebasing: arguments[place].dropFirst(skipped))
      return Int(min(max(0, strictInteger(text) ?? 0), 1 << 40))
    }
    if creation == .bit { return number(2) / 8 + 1 }
    if creation == .range { return arguments[3].isEmpty ? 0 : number(2) + arguments[3].count }
    var bits = 0
    for place in stride(from: 2, to: arguments.count - 2, by: 1)
    where ["set", "incrby"].contains(option(arguments[place])) {
      let width = min(64, number(place + 1, after: 1))
      let isIndex = arguments[place + 2].first == UInt8(ascii: "#")
      bits = max(bits, width + (isIndex ? number(place + 2, after: 1) * width : number(place + 2)))
    }
    return (bits + 7) / 8
  }
}

extension CommandDescription.Creation {
  fileprivate var extendsString: Bool {
    self == .range || self == .bit || self == .fields || self == .suffix
  }
}

extension ShardGroupMachine {
  /// About how many bytes of memory all keys take, with their values.
  package var memoryBytes: Int { shards.indices.reduce(0) { $0 + shards[$1].keys.memoryBytes } }

  /// The size of the values that reads go through, in bytes. Their time follows from it.
  package func scannedBytes(of commands: KeyedCommands) -> Int {
    commands.lazy.filter { $0.facts.flags.contains(.scansKeys) }.reduce(0) { sum, command in
      let sizes = command.keys.map(memoryBytes(of:))
      // An intersection only goes through the smallest.
      let isIntersection = command.description.name.dropFirst().hasPrefix("inter")
      return sum + (isIntersection ? sizes.count * (sizes.min() ?? 0) : sizes.reduce(0, +))
    }
  }

  /// About how many bytes the answer has that a command would get now, or else how many it would go
  /// through; 0: few, or it frees what it answers with.
  package func longAnswerBytes(of command: KeyedCommand) -> Int {
    if command.isWrite {
      return command.readsOfKeptValues.reduce(0) { $0 + longAnswerBytes(of: $1) }
    }
    let flags = command.facts.flags
    if command.runsScript || !flags.contains(.readOnly) { return 0 }
    let size = command.withArguments { facts, arguments in
      facts.keyPlaces.reduce(0) { $0 + memoryBytes(ofKey: arguments[$1]) }
    }
    guard size >= GrowthEstimate.bytesMin else { return 0 }
    if flags.contains(.scansKeys) { return size }
    // Most reads of a large collection are short.
    var call = makeReadingCall(now: clock)
    let reply = call.execute(command, in: nil, replyBytesMax: GrowthEstimate.bytesMin)
    return call.isExcessive || ReplyBudget.bytes(of: reply) >= GrowthEstimate.bytesMin ? size : 0
  }

  /// The size of a key's value in bytes; 0 if it is not here.
  fileprivate func memoryBytes(of key: [UInt8]) -> Int {
    key.withUnsafeBytes { memoryBytes(ofKey: $0) }
  }

  private func memoryBytes(ofKey key: UnsafeRawBufferPointer) -> Int {
    let shard = layout.shard(of: key).index
    return shards[shard].keys.map.find(key).map { shards[shard].keys.valueBytes(of: $0) } ?? 0
  }
}

extension ShardGroupMachine {
  /// The keys that a command reads by the patterns of BY and GET.
  func patternKeys(of command: KeyedCommand) -> [[UInt8]] {
    guard command.facts.flags.contains(.readsPatterns), ownsAll,
      command.arguments.dropFirst(2).contains(where: { $0.contains(UInt8(ascii: "*")) })
    else { return [] }
    var keys: [[UInt8]] = []
    var call = makeReadingCall(now: clock)
    withUnsafeMutablePointer(to: &keys) {
      call.patternKeys = $0
      _ = call.execute(command, in: nil, replyBytesMax: replyBytesMax)
    }
    return keys
  }

  /// How many bytes SORT may allocate for the values that its patterns find.
  func patternBytes(of command: KeyedCommand) -> Int {
    var call = makeReadingCall(now: clock)
    call.measuresPatterns = true
    guard case .integer(let bytes) = call.execute(command, in: nil, replyBytesMax: replyBytesMax)
    else { return 0 }
    return Int(bytes)
  }
}
