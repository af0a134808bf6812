import KVDataCommands
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVShardMap

/// How much memory commands may allocate besides their arguments, if they run one after the other
/// on a state. A leader needs that before it proposes them, because replicas apply every entry.
/// Sizes are bytes.
package struct GrowthEstimate: Sendable {
  /// Less than this is covered by what each write reserves.
  package static let bytesMin = Workload.bytesMin

  /// What all commands so far store.
  package private(set) var bytes = 0
  /// The size of their long answers, and of the large values that their reads go through.
  package private(set) var answerBytes = 0
  /// What they need besides for a moment; 0 if a node's reserve has room for that.
  package var temporaryBytes: Int { peak + moved > Workload.freeTemporaryBytes ? peak + moved : 0 }

  private var peak = 0
  private var moved = 0
  private let isRetaining: Bool
  private var sizes = ExpectedSizes()
  /// Other writes, whose effects on ``sizes`` are only computed if a later command depends on them;
  /// `nil`: they are ignored.
  private var otherWrites: [KeyedCommand]?

  /// - Parameters:
  ///   - isRetaining: whether a copy of the state exists, so that the first change of a value
  ///     copies it.
  ///   - followsWrites: whether later commands may copy what any write adds to a key.
  package init(isRetaining: Bool, followsWrites: Bool = true) {
    self.isRetaining = isRetaining
    otherWrites = followsWrites ? [] : nil
  }

  /// Adds the next command. One with invalid arguments allocates nothing.
  package mutating func add(_ command: KeyedCommand, _ machine: ShardGroupMachine) {
    if let creation = command.description.creation, creation.extendsString {
      return command.withArguments { extend($0, $1, creation, machine) }
    }
    if command.description.creation != nil {
      for write in otherWrites ?? [] { note(write, machine) }
      otherWrites?.removeAll()
    } else if otherWrites != nil, command.isWrite {
      otherWrites?.append(command)
    }
    let workload = machine.workload(of: command, after: sizes)
    bytes += workload.stored
    (peak, moved) = (max(peak, workload.temporary), moved + workload.moved)
    if workload.scanned >= Self.bytesMin { answerBytes += workload.scanned }
    if let result = workload.result {
      (sizes.replaced[result.key], sizes.added[result.key]) = (result.size, nil)
    }
  }

  /// The estimate for a state on which the commands have run, and which therefore shows the sizes
  /// of the collections that they have made.
  package var forgettingCollections: GrowthEstimate {
    var estimate = self
    estimate.sizes.replaced = sizes.replaced.filter { $0.value.elements == 0 }
    return estimate
  }

  /// A write adds at most its arguments to each key, or moves what its first key has to the second.
  private mutating func note(_ write: KeyedCommand, _ machine: ShardGroupMachine) {
    let (keys, name) = (Array(write.keys), write.description.name)
    if keys.count == 2, name.hasSuffix("move") || name.hasSuffix("poplpush") {
      let stored = keys[0].withUnsafeBytes(machine.weight)
      sizes.added[keys[1], default: .zero] += sizes.replaced[keys[0]] ?? stored
    } else if write.growsData {
      let isString = [.string, .bitmap, .hyperloglog].contains(write.description.group)
      let added = Weight(
        elements: isString ? 0 : write.arguments.count, bytes: write.arguments.argumentBytes)
      for key in keys { sizes.added[key, default: .zero] += added }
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
    let given = sizes.replaced.isEmpty ? nil : sizes.replaced[Array(arguments[1])]?.bytes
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
    sizes.replaced[Array(arguments[1])] = Weight(elements: 0, bytes: size)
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
    commands.lazy.filter { $0.facts.flags.contains(.scansKeys) }.reduce(0) {
      $0 + workload(of: $1, after: ExpectedSizes()).scanned
    }
  }

  /// What a command would cost now, if earlier ones have given keys these sizes.
  func workload(of command: KeyedCommand, after sizes: ExpectedSizes) -> Workload {
    if command.isWrite, !command.hasWorkloadRule {
      guard !command.runsScript, let read = command.readOfKeptValue else { return .none }
      return workload(of: read, after: sizes)
    }
    if sizes.isEmpty, !command.hasWorkloadRule {
      let bytes = command.withArguments { facts, arguments in
        facts.keyPlaces.reduce(0) { $0 + weight(of: arguments[$1]).bytes }
      }
      if bytes < Workload.bytesMin { return .none }
    }
    var call = makeReadingCall(now: clock)
    return call.workload(of: command, after: sizes)
  }

  /// The size of a key's value; zero if it is not here.
  fileprivate func weight(of key: UnsafeRawBufferPointer) -> Weight {
    let shard = layout.shard(of: key).index
    return shards[shard].keys.map.find(key).map { shards[shard].keys.weight(of: $0) } ?? .zero
  }
}

extension ShardGroupMachine {
  /// The keys that a command reads by the patterns of BY and GET.
  func patternKeys(of command: KeyedCommand) -> [[UInt8]] {
    guard command.facts.flags.contains(.readsPatterns), ownsAll || layout.mapping == .databases,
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
}
