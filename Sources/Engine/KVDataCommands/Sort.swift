import KVKeyspace
import KVRESP
import KVRedisCommands

extension CommandFunction {
  static let sorting = [
    CommandFunction("sort", "sort_ro") { call in
      let options = try SortOptions(call)
      let elements = try options.ordered(call)
      if call.patternKeys != nil {
        // Only the names are wanted, and the values could take much memory together.
        for element in elements { _ = try options.output(element, call) }
        return .null
      }
      guard let key = options.target else {
        var reply = BoundedReply(call)
        for element in elements {
          for value in try options.output(element, call) {
            if let value { reply.add(value) } else { reply.add(.null) }
          }
          if reply.isExcessive { break }
        }
        return call.finish(reply)
      }
      var stored: [[UInt8]] = []
      for element in elements { stored += try options.output(element, call).map { $0 ?? [] } }
      let found = stored
      return try call.store(found.count, .list, "sortstore", at: key) { list in
        for element in found { element.withUnsafeBytes { list.push($0, at: .right) } }
      }
    }
  ]
}

extension CommandCall {
  /// Reads a key that BY or GET of SORT derives from an element; `nil`: there is no such value.
  fileprivate func value(
    _ pattern: [UInt8], _ element: [UInt8]
  ) throws(CommandError) -> [UInt8]? {
    if pattern == [UInt8(ascii: "#")] { return element }
    guard let star = pattern.firstIndex(of: UInt8(ascii: "*")) else { return nil }
    guard ownsAll || hasDatabase(of: Array(pattern[..<star])) else {
      throw CommandError(
        "ERR BY and GET read keys of other names, which only a cluster with one group can do, or a "
          + "request whose only database stays in one group")
    }
    // A field of a hash follows `->` behind the star.
    let rest = pattern[(star + 1)...]
    let arrow = rest.indices.dropLast(2).first {
      rest[$0] == UInt8(ascii: "-") && rest[$0 + 1] == UInt8(ascii: ">")
    }
    let name = pattern[..<star] + element + rest[..<(arrow ?? rest.endIndex)]
    patternKeys?.pointee.append(Array(name))
    if isLockedInDatabase?(Array(name)) == true {
      throw CommandError("TRYAGAIN a transaction over several databases has locked one of the keys")
    }
    let keys = keyspace(named: Array(name))
    return Array(name).withUnsafeBytes { name in
      guard let arrow else {
        return keys.read(name, now: now) { $0.marks.kind == .string ? Array($0.value) : nil } ?? nil
      }
      let hash = (try? keys.collection(name, .hash, now: now, rules: .newerRedis)) ?? nil
      return Array(rest[(arrow + 2)...]).withUnsafeBytes { hash?.value(of: $0)?.asArray }
    }
  }
}

/// The arguments of SORT.
struct SortOptions {
  private var isDescending = false
  private var isAlphabetic = false
  private var start: Int64 = 0
  private var count: Int64 = -1
  private var by: [UInt8]?
  private(set) var gets: [[UInt8]] = []
  /// The position of the key that gets the result; `nil`: the client does.
  private(set) var target: Int?

  init(_ call: CommandCall) throws(CommandError) {
    var place = 2
    while place < call.count {
      let left = call.count - place - 1
      switch call.option(place) {
      case "asc": isDescending = false
      case "desc": isDescending = true
      case "alpha": isAlphabetic = true
      case "limit" where left >= 2:
        start = try call.integer(place + 1)
        count = try call.integer(place + 2)
        place += 2
      case "store" where left >= 1 && call.description.name == "sort":
        target = place + 1
        place += 1
      case "by" where left >= 1:
        by = Array(call[place + 1])
        place += 1
      case "get" where left >= 1:
        gets.append(Array(call[place + 1]))
        place += 1
      default: throw .syntax
      }
      place += 1
    }
  }

  /// How many of so many elements are in the output.
  func outputCount(of elements: Int) -> Int {
    count < 0 ? elements : Int(min(count, Int64(elements)))
  }

  /// A BY without a star means that nothing is sorted.
  private var isUnsorted: Bool { by.map { !$0.contains(UInt8(ascii: "*")) } ?? false }

  /// Whether only the elements within LIMIT are read from a collection of this kind.
  func readsPage(of kind: ValueKind?) -> Bool {
    isUnsorted && (kind == .list || kind == .sortedSet)
  }

  /// The positions within LIMIT among so many elements.
  private func page(of elements: Int) -> Range<Int> {
    let first = Int(min(max(start, 0), Int64(elements)))
    return first..<first + outputCount(of: elements - first)
  }

  /// The stored positions of that page, if nothing is sorted.
  func ranks(among elements: Int) -> Range<Int> {
    let page = page(of: elements)
    return isDescending ? elements - page.upperBound..<elements - page.lowerBound : page
  }

  /// Visits the elements that the command reads, in their stored order, until `body` returns
  /// `false`.
  private func forEachName(_ call: CommandCall, _ body: (RunBytes) -> Bool) throws(CommandError) {
    guard let source = try call.sortable(call.read(1) { $0.marks.kind } ?? .list) else { return }
    let ranks = readsPage(of: source.kind) ? ranks(among: source.count) : 0..<source.count
    if ranks.isEmpty { return }
    switch source.kind {
    case .list: source.forEachElement(ranks, body)
    case .sortedSet: source.forEachMember(ranks) { member, _ in body(member) }
    default: source.forEach { member, _ in body(member) }
    }
  }

  /// The most bytes of the values that BY finds, and of those in the output that GET finds.
  func patternBytes(_ call: CommandCall) throws(CommandError) -> (by: Int, get: Int) {
    guard by != nil || !gets.isEmpty else { return (0, 0) }
    var (weights, outputs) = (0, [Int]())
    var failure: CommandError?
    try forEachName(call) { name in
      do throws(CommandError) {
        let element = Array(name)
        if let by { weights += try call.value(by, element)?.count ?? 0 }
        var bytes = 0
        for pattern in gets { bytes += try call.value(pattern, element)?.count ?? 0 }
        if bytes > 0 { outputs.append(bytes) }
      } catch {
        failure = error
      }
      return failure == nil
    }
    if let failure { throw failure }
    if outputCount(of: outputs.count) < outputs.count { outputs.sort() }
    return (weights, outputs.suffix(outputCount(of: outputs.count)).reduce(0, +))
  }

  /// The elements in their order, as far as LIMIT wants them.
  func ordered(_ call: CommandCall) throws(CommandError) -> [[UInt8]] {
    let kind = call.read(1) { $0.marks.kind } ?? .list
    var elements: [[UInt8]] = []
    try forEachName(call) {
      elements.append(Array($0))
      return true
    }
    if readsPage(of: kind) { return isDescending ? elements.reversed() : elements }
    if !isUnsorted {
      elements = try sorted(elements, call)
    } else if target != nil {
      // The members of a set have no order, so they get one before they are stored.
      elements.sort { $0.lexicographicallyPrecedes($1) }
      if isDescending { elements.reverse() }
    }
    return Array(elements[page(of: elements.count)])
  }

  private func sorted(
    _ elements: [[UInt8]], _ call: CommandCall
  ) throws(CommandError) -> [[UInt8]] {
    if isAlphabetic { return try sortedAlphabetically(elements, call) }
    var scores: [Double] = []
    scores.reserveCapacity(elements.count)
    for element in elements {
      guard let weight = try weight(of: element, call), !weight.isEmpty else {
        scores.append(0)
        continue
      }
      let text = Array(weight.drop { $0 == 0x20 || (0x09...0x0D) ~= $0 })
      guard let score = text.withUnsafeBytes({ strictDouble($0) }) else {
        throw CommandError("ERR One or more scores can't be converted into double")
      }
      scores.append(score)
    }
    return order(elements) { one, other in
      scores[one] == scores[other]
        ? Self.compare(elements[one], elements[other]) : scores[one] < scores[other] ? -1 : 1
    }
  }

  private func weight(of element: [UInt8], _ call: CommandCall) throws(CommandError) -> [UInt8]? {
    if let by { try call.value(by, element) } else { element }
  }

  /// Keeps only the beginnings of the values that a pattern finds, since they may be all the data.
  private func sortedAlphabetically(_ elements: [[UInt8]], _ call: CommandCall) throws(CommandError)
    -> [[UInt8]]
  {
    let keptBytes = by == nil ? Int.max : 256
    var weights: [[UInt8]?] = []
    weights.reserveCapacity(elements.count)
    for element in elements {
      weights.append(
        try weight(of: element, call).map {
          $0.count > keptBytes ? Array($0.prefix(keptBytes)) : $0
        })
    }
    func whole(_ place: Int) -> [UInt8] { (try? weight(of: elements[place], call)) ?? [] }
    // An element without a value is the lowest.
    return order(elements) { one, other in
      guard let left = weights[one], let right = weights[other] else {
        return weights[one] == nil && weights[other] != nil
          ? -1 : weights[one] != nil && weights[other] == nil ? 1 : 0
      }
      return left.count == keptBytes && left == right
        ? Self.compare(whole(one), whole(other)) : Self.compare(left, right)
    }
  }

  private func order(
    _ elements: [[UInt8]], _ compare: (Int, Int) -> Int
  ) -> [[UInt8]] {
    elements.indices.sorted { one, other in
      let order = compare(one, other)
      return isDescending ? order > 0 : order < 0
    }.map { elements[$0] }
  }

  private static func compare(_ one: [UInt8], _ other: [UInt8]) -> Int {
    one == other ? 0 : one.lexicographicallyPrecedes(other) ? -1 : 1
  }

  /// What the client gets for an element: itself, or a value for each GET.
  func output(_ element: [UInt8], _ call: CommandCall) throws(CommandError) -> [[UInt8]?] {
    if gets.isEmpty { return [element] }
    var values: [[UInt8]?] = []
    for pattern in gets { values.append(try call.value(pattern, element)) }
    return values
  }
}

extension CommandCall {
  fileprivate func sortable(_ kind: ValueKind) throws(CommandError) -> CollectionValue? {
    guard [.list, .set, .sortedSet].contains(kind) else { throw .wrongType }
    return try collection(1, kind)
  }
}
