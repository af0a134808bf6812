import KVKeyspace
import KVRDB
import KVRESP
import KVRedisCommands

/// Finds out the ``Workload`` of some commands. Every command needs a rule that creates data or
/// goes through more than it answers with, and so does every write with a long answer.
struct WorkloadRule: Sendable {
  typealias Measure = @Sendable (WorkloadProbe) throws -> Workload

  let names: [String]
  let measure: Measure

  init(_ names: String..., measure: @escaping Measure) {
    self.names = names
    self.measure = measure
  }

  /// The rules by the numbers of their rows.
  static let byRow: [WorkloadRule?] = CommandTable.standard.all.map { row in
    (copies + combinations + searches + pops + streams).first { $0.names.contains(row.name) }
  }

  private static let copies = [
    WorkloadRule("copy", "rename", "renamenx") { probe in
      let (call, size) = (probe.call, probe.size(1))
      let isMove =
        call.description.name != "copy"
        || call.count == 4 && call[3].elementsEqual(CommandDescription.moveOption)
      // A collection that stays in its shard keeps its runs.
      let keepsRuns = isMove && size.elements > 0 && call.shard(1) == call.shard(2)
      let (bytes, result) = (keepsRuns ? 0 : size.storedBytes, probe.result(2, size))
      // A full node can still rename keys, unless that would take much of its reserve.
      let isShort = isMove && (size.elements == 0 || bytes <= Workload.freeTemporaryBytes)
      return isShort
        ? Workload(moved: bytes, result: result) : Workload(stored: bytes, result: result)
    },
    WorkloadRule("bitop") { probe in
      let bytes = probe.call.keys.dropFirst().map { probe.size($0).bytes }.max() ?? 0
      return Workload(stored: bytes, result: probe.result(2, Weight(elements: 0, bytes: bytes)))
    },
    WorkloadRule("dump") { probe in
      let size = probe.size(1)
      guard size.elements > 0 else { return Workload(scanned: size.bytes) }
      // A copy of all elements, and the payload while it grows.
      let texts = probe.textsPerElement(1) * size.elements
      return Workload(
        scanned: size.bytes, temporary: 4 * size.bytes + texts * Workload.objectBytes)
    },
    WorkloadRule("restore") { probe in
      let payload = Array(probe.call[3])
      let expanded = RDBPayload.expandedBytes(payload[...])
      let size = Weight(
        elements: payload.count + expanded < 4_096 ? 0 : RDBPayload.textCount(payload),
        bytes: payload.count + expanded)
      // It is expanded, and then stored.
      return Workload(
        stored: 2 * expanded, temporary: size.elements * 2 * Workload.objectBytes,
        result: probe.result(1, size))
    },
  ]

  private static let combinations = [
    WorkloadRule("sunion", "zunion", "sunionstore", "zunionstore") { probe in
      let all = probe.sources.reduce(.zero) { $0 + probe.size($1) }
      return probe.combination(of: all, scanned: all.bytes)
    },
    WorkloadRule(
      "sinter", "zinter", "sinterstore", "zinterstore", "sintercard", "zintercard"
    ) { probe in
      let smallest = probe.sources.map(probe.size).min { $0.bytes < $1.bytes } ?? .zero
      return probe.combination(of: smallest, scanned: probe.sources.count * smallest.bytes)
    },
    WorkloadRule("sdiff", "zdiff", "sdiffstore", "zdiffstore") { probe in
      let first = probe.sources.first.map(probe.size) ?? .zero
      return probe.combination(of: first, scanned: probe.sources.count * first.bytes)
    },
    WorkloadRule("zrangestore") { probe in
      let question = try RangeQuestion(probe.call, first: 3)
      let set = try probe.call.collection(2, .sortedSet)
      let part = probe.size(
        2, part: set.map { $0.size(ofRanks: [question.ranks(in: $0)]) } ?? .zero)
      return probe.combination(of: part, scanned: 0)
    },
    WorkloadRule("sort", "sort_ro") { probe in
      let options = try SortOptions(probe.call)
      var size = probe.size(1)
      if let kind = probe.call.read(1, { $0.marks.kind }), options.readsPage(of: kind),
        let source = try probe.call.collection(1, kind)
      {
        let ranks = options.ranks(among: source.count)
        let bytes = source.bytes(of: ranks, kind == .list ? .list : .scores)
        size = probe.size(1, part: Weight(elements: ranks.count, bytes: min(bytes, size.bytes)))
      }
      let found = try options.patternBytes(probe.call)
      let count = options.outputCount(of: size.elements)
      // The elements within LIMIT may be the longest ones.
      let own = count == 0 ? 0 : size.bytes
      let output = Weight(elements: count * max(1, options.gets.count), bytes: own + found.get)
      // The output is collected, and then stored or written.
      return Workload(
        scanned: size.bytes + found.by + found.get,
        stored: options.target == nil ? 0 : output.bytes,
        temporary: size.memoryAsObjects + found.by + size.elements * 32 + output.memoryAsObjects,
        result: options.target.map { probe.result($0, output) })
    },
  ]

  private static let searches = [
    WorkloadRule("lpos") { probe in
      let search = try ElementSearch(probe.call)
      let size = probe.size(1)
      guard size.bytes >= Workload.bytesMin, !probe.isReplaced(1) else {
        return Workload(scanned: size.bytes)
      }
      let compared = try search.search(probe.call, bytesMax: Workload.bytesMin) { _ in true }
      return Workload(scanned: compared ?? size.bytes)
    },
    WorkloadRule("bitcount", "bitpos") { probe in
      let (call, first) = (probe.call, probe.call.description.name == "bitpos" ? 3 : 2)
      let size = Int64(probe.size(1).bytes)
      let start = call.count > first ? try call.integer(first) : 0
      let end = call.count > first + 1 ? try call.integer(first + 1) : -1
      let bits = CommandCall.bits(start, end, isBits: try call.isBits(first + 2), size)
      return Workload(scanned: (bits?.count ?? 0) / 8)
    },
    WorkloadRule("lcs") { probe in Workload(scanned: probe.size(1).bytes + probe.size(2).bytes) },
    WorkloadRule(
      "geosearch", "geosearchstore", "georadius", "georadius_ro", "georadiusbymember",
      "georadiusbymember_ro"
    ) { probe in
      let search = try GeoSearch(probe.call)
      let set = try probe.call.collection(search.source, .sortedSet)
      let near = probe.size(
        search.source, part: set.map { $0.size(ofRanks: search.candidates(in: $0)) } ?? .zero)
      let result = near.prefix(search.countMax)
      // A place in the answer can have six objects.
      let places = (search.isAny ? result : near).memoryAsObjects
      return Workload(
        scanned: search.isAny ? result.bytes : near.bytes,
        stored: search.target == nil ? 0 : result.storedBytes,
        temporary: places + (search.target == nil ? 3 : 1) * result.memoryAsObjects,
        result: search.target.map { probe.result($0, result) })
    },
  ]

  private static let pops = [
    WorkloadRule(
      "lpop", "rpop", "spop", "zpopmin", "zpopmax", "lmpop", "blmpop", "zmpop", "bzmpop"
    ) { probe in
      let call = probe.call
      let hasCount =
        call.description.hasMovableKeys ? call.option(call.count - 2) == "count" : call.count == 3
      guard hasCount, case let wanted = try call.integer(call.count - 1), wanted > 1_024,
        let largest = call.keys.map(probe.size).max(by: { $0.elements < $1.elements })
      else { return Workload() }
      var popped = largest.prefix(Int(wanted))
      if call.description.group == .sortedSet { popped.elements *= 2 }
      return Workload(temporary: Workload.memory(ofReply: popped, max: call.replyBytesMax))
    }
  ]
}

extension WorkloadProbe {
  /// The keys that a combination of sets reads.
  fileprivate var sources: [Int] { Array(call.keys.dropFirst(isStoring ? 1 : 0)) }

  private var isStoring: Bool { call.description.flags.contains(.write) }

  /// The workload of a command that collects the members of a result of this size in tables, sorts
  /// them, and stores them or answers with them.
  fileprivate func combination(of size: Weight, scanned: Int) -> Workload {
    let temporary = size.bytes + 2 * size.memoryAsObjects
    guard isStoring else { return Workload(scanned: scanned, temporary: temporary) }
    // A sorted set has each member twice, with a score, also if the sources are plain sets.
    let hasPlainSets =
      call.description.group == .sortedSet
      && sources.contains { key in call.read(key) { $0.marks.kind } != .sortedSet }
    let bytes = hasPlainSets ? 2 * size.bytes + 17 * size.elements : size.bytes
    let stored = Weight(elements: size.elements, bytes: bytes)
    return Workload(stored: stored.storedBytes, temporary: temporary, result: result(1, stored))
  }

  /// How many texts an element of the key has in a payload or an answer.
  func textsPerElement(_ key: Int) -> Int {
    guard let stream = try? call.collection(key, .stream) else {
      return call.read(key) { $0.marks.kind } == .list ? 1 : 2
    }
    var texts = 4
    stream.forEachEntry(0..<1) { _, fields in
      texts += Run.count(ofTexts: fields)
      return false
    }
    return texts
  }
}

extension Weight {
  /// The memory of a stored value of this size. Each run has a share in the nodes of its map, and
  /// room that its allocation does not use.
  fileprivate var storedBytes: Int { elements == 0 ? bytes : bytes + bytes / 8 }

  /// The memory of an array with a copy of each element.
  fileprivate var memoryAsObjects: Int { bytes + elements * Workload.objectBytes }

  /// The size of at most so many elements of average size.
  func prefix(_ count: Int) -> Weight {
    count >= elements ? self : Weight(elements: count, bytes: (bytes / elements + 1) * count)
  }
}

extension CollectionValue {
  /// The size that a sorted set of the members with these ranks would have.
  fileprivate func size(ofRanks ranges: [Range<Int>]) -> Weight {
    ranges.reduce(.zero) { $0 + Weight(elements: $1.count, bytes: 2 * bytes(of: $1, .scores)) }
  }
}
