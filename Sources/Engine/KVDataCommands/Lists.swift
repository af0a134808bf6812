import KVKeyspace
import KVRESP
import KVRedisCommands
import KVShardMap

extension CommandFunction {
  static let lists = [
    CommandFunction("lpush") { call in try call.push(at: .left, isNew: true) },
    CommandFunction("rpush") { call in try call.push(at: .right, isNew: true) },
    CommandFunction("lpushx") { call in try call.push(at: .left, isNew: false) },
    CommandFunction("rpushx") { call in try call.push(at: .right, isNew: false) },
    CommandFunction("lpop") { call in try call.popElementsOfOne(.left) },
    CommandFunction("rpop") { call in try call.popElementsOfOne(.right) },
    CommandFunction("lmpop") { call in
      try call.popElements(MultiPop(call, sides: ["left", "right"]))
    },
    CommandFunction("lmove", "rpoplpush") { call in
      let (from, to) = try call.endsOfMove()
      return try call.moveElement(from, to)
    },
    CommandFunction("linsert") { call in try call.insertElement() },
    CommandFunction("lset") { call in
      guard let list = try call.collection(1, .list) else { throw CommandError.noSuchKey }
      guard let position = try call.position(2, in: list.count) else {
        throw CommandError("ERR index out of range")
      }
      return try call.setElement(position)
    },
    CommandFunction("lrem") { call in try call.removeEqualElements() },
    CommandFunction("ltrim") { call in
      let (start, end) = (try call.integer(2), try call.integer(3))
      let length = try call.elementCount(1, .list)
      if length == 0 { return .ok }
      let kept = positions(start, end, length)
      try call.change(1, .list) { list in
        list.removeElements(kept.upperBound..<length)
        list.removeElements(0..<kept.lowerBound)
      }
      call.noteRemoval(of: length, "ltrim")
      return .ok
    },
    CommandFunction("llen") { call in .integer(Int64(try call.elementCount(1, .list))) },
    CommandFunction("lindex") { call in
      guard let list = try call.collection(1, .list),
        let position = try call.position(2, in: list.count)
      else { return .null }
      if call.wantsLongAnswer, case let spot = list.spot(position, .list),
        let element = spot.run.element(at: spot.place)
      {
        return call.answer(inParts: [list.text(element.name, at: spot)])
      }
      return call.answer(withElement: list.listElement(position))
    },
    CommandFunction("lrange") { call in
      let (start, end) = (try call.integer(2), try call.integer(3))
      let list = try call.collection(1, .list)
      return call.answer(
        with: list.map { ElementRange($0, .list, positions(start, end, $0.count)) })
    },
    CommandFunction("lpos") { call in try ElementSearch(call).reply(&call) },
  ]
}

extension CommandCall {
  static func end(_ name: String) -> CollectionValue.End { name == "left" ? .left : .right }

  /// - Parameter isNew: whether a missing list is created.
  fileprivate mutating func push(
    at end: CollectionValue.End, isNew: Bool
  ) throws(CommandError) -> RESPReply {
    if !isNew, try elementCount(1, .list) == 0 { return .integer(0) }
    let arguments = arguments
    var length = arguments.count == 3 ? try pushInPlace(arguments[2], at: end) : nil
    if length == nil {
      length = try change(1, .list) { list in
        for place in 2..<arguments.count { list.push(arguments[place], at: end) }
        return list.count
      }
    }
    note(.list, end == .left ? "lpush" : "rpush", 1)
    return .integer(Int64(length ?? 0))
  }

  /// - Returns: the length of the list afterwards; `nil`: nothing was done, because more of it must
  ///   change than an end.
  private mutating func pushInPlace(
    _ element: UnsafeRawBufferPointer, at end: CollectionValue.End
  ) throws(CommandError) -> Int? {
    func plan(_ run: UnsafeRawBufferPointer) -> RunEdit {
      RunEdit(run, at: end == .left ? Run.headBytes : run.count, by: element)
    }
    if let length = try edit(.list, { (plan($0), Run.count($0) + 1) }) { return length }
    let now = now
    return change(1) { $0.editEnd(of: $1, end, now: now) { (plan($0.value), ()) } }?.count
  }

  private mutating func popInPlace(
    at end: CollectionValue.End
  ) throws(CommandError) -> [UInt8]? {
    func plan(_ run: UnsafeRawBufferPointer) -> (RunEdit, [UInt8]) {
      let element = Run.element(at: end, of: run, hasValues: false)
      return (RunEdit(run, replacing: element), Array(run[element.name]))
    }
    if let element = try edit(.list, { plan($0) }) { return element }
    let now = now
    if end == .right { return change(1) { $0.popLast(of: $1, now: now) } }
    return change(1) { $0.editEnd(of: $1, end, now: now) { plan($0.value) } }?.result
  }

  /// The ends that LMOVE, RPOPLPUSH and their blocking forms name.
  func endsOfMove() throws(CommandError) -> (CollectionValue.End, CollectionValue.End) {
    guard description.name.hasSuffix("move") else { return (.right, .left) }
    let names = (option(3), option(4))
    guard ["left", "right"].contains(names.0), ["left", "right"].contains(names.1) else {
      throw .syntax
    }
    return (Self.end(names.0), Self.end(names.1))
  }

  /// LMPOP and BLMPOP.
  mutating func popElements(_ pop: MultiPop) throws(CommandError) -> RESPReply {
    for key in keys where try elementCount(key, .list) > 0 {
      let elements = try self.pop(pop.count, from: key, Self.end(pop.side))
      if elements.isExcessive { return refuseReply() }
      return .array([.bulk(name(key)), .array(elements.parts)])
    }
    return .nullArray
  }

  /// The position that an argument names, where negative ones count from the end; `nil`: there is
  /// none.
  fileprivate func position(_ place: Int, in length: Int) throws(CommandError) -> Int? {
    let number = try integer(place)
    let position = number < 0 ? number + Int64(length) : number
    return 0..<Int64(length) ~= position ? Int(position) : nil
  }

  fileprivate mutating func setElement(_ position: Int) throws(CommandError) -> RESPReply {
    let arguments = arguments
    try change(1, .list) { $0.setElement(position, to: arguments[3]) }
    note(.list, "lset", 1)
    return .ok
  }

  fileprivate mutating func popElementsOfOne(
    _ end: CollectionValue.End
  ) throws(CommandError) -> RESPReply {
    guard count < 4 else { throw .arity(description.name) }
    // One element fits into the reply, so that it can be read and removed in one step.
    if count == 2, replyBytesMax > valueBytesMax + MachineLimits.replyUpkeepBytes {
      guard try elementCount(1, .list) > 0 else { return .null }
      var element = try popInPlace(at: end)
      if element == nil { element = try change(1, .list) { $0.pop(at: end) } }
      noteRemoval(of: 1, end == .left ? "lpop" : "rpop")
      return .bulk(element ?? [])
    }
    var wanted: Int?
    if count == 3 {
      guard let number = strictInteger(self[2]), number >= 0 else {
        throw CommandError("ERR value is out of range, must be positive")
      }
      wanted = Int(number)
    }
    guard try elementCount(1, .list) > 0 else { return wanted == nil ? .null : .nullArray }
    if wanted == 0 { return .array([]) }
    let elements = try pop(wanted ?? 1, from: 1, end)
    if elements.isExcessive { return refuseReply() }
    return wanted == nil ? elements.parts.first ?? .null : .array(elements.parts)
  }

  /// Removes elements at an end of a list. They are not removed if the reply is too long.
  mutating func pop(
    _ wanted: Int, from key: Int, _ end: CollectionValue.End
  ) throws(CommandError) -> BoundedReply {
    var reply = BoundedReply(self)
    let length = try elementCount(key, .list)
    let number = min(wanted, length)
    let positions = end == .left ? 0..<number : length - number..<length
    try collection(key, .list)?.forEachElement(positions, isReversed: end == .right) {
      reply.add($0)
    }
    if reply.isExcessive { return reply }
    try change(key, .list) { $0.removeElements(positions) }
    noteRemoval(of: number, end == .left ? "lpop" : "rpop", key)
    return reply
  }

  /// LMOVE, also with the same list.
  mutating func moveElement(
    _ from: CollectionValue.End, _ to: CollectionValue.End
  ) throws(CommandError) -> RESPReply {
    guard try elementCount(1, .list) > 0 else { return .null }
    _ = try elementCount(2, .list)
    if self[1].elementsEqual(self[2]) { return try rotate(from, to) }
    guard case .bulk(let element)? = try pop(1, from: 1, from).parts.first else {
      return refuseElement(instead: .null)
    }
    // Redis announces the push first.
    let eventsOfPop = events ?? []
    events?.removeAll()
    defer { events?.append(contentsOf: eventsOfPop) }
    try change(2, .list) { list in element.withUnsafeBytes { list.push($0, at: to) } }
    note(.list, to == .left ? "lpush" : "rpush", 2)
    return .bulk(element)
  }

  /// Moves an element within a list, which keeps its deadline even if it has no other element.
  private mutating func rotate(
    _ from: CollectionValue.End, _ to: CollectionValue.End
  ) throws(CommandError) -> RESPReply {
    let element = try change(1, .list) { list in
      let position = from == .left ? 0 : list.count - 1
      let element = list.listElement(position)?.asArray ?? []
      list.removeElements(position..<position + 1)
      element.withUnsafeBytes { list.push($0, at: to) }
      return element
    }
    note(.list, to == .left ? "lpush" : "rpush", 1)
    note(.list, from == .left ? "lpop" : "rpop", 1)
    return .bulk(element)
  }

  fileprivate mutating func insertElement() throws(CommandError) -> RESPReply {
    let side = option(2)
    guard side == "before" || side == "after" else { throw .syntax }
    guard let list = try collection(1, .list) else { return .integer(0) }
    let length = list.count
    var position: Int?
    var current = 0
    let pivot = self[3]
    list.forEachElement(0..<length) { element in
      if element.elementsEqual(pivot) { position = current }
      current += 1
      return position == nil
    }
    guard let position else { return .integer(-1) }
    return try insertElement(at: side == "before" ? position : position + 1, length)
  }

  private mutating func insertElement(
    at position: Int, _ length: Int
  ) throws(CommandError) -> RESPReply {
    let arguments = arguments
    try change(1, .list) { $0.insert(arguments[4], at: position) }
    note(.list, "linsert", 1)
    return .integer(Int64(length + 1))
  }

  fileprivate mutating func removeEqualElements() throws(CommandError) -> RESPReply {
    let wanted = try integer(2)
    let sought = self[3]
    var (found, span) = (0, 0..<0)
    if let list = try collection(1, .list) {
      let most = wanted == 0 || wanted == .min ? Int64.max : abs(wanted)
      var current = wanted < 0 ? list.count - 1 : 0
      list.forEachElement(0..<list.count, isReversed: wanted < 0) { element in
        if element.elementsEqual(sought) {
          if found == 0 { span = current..<current }
          span = min(span.lowerBound, current)..<max(span.upperBound, current + 1)
          found += 1
        }
        current += wanted < 0 ? -1 : 1
        return found < most
      }
    }
    if found == 0 { return .integer(0) }
    try change(1, .list) { [span] in $0.removeElements(equalTo: sought, in: span) }
    noteRemoval(of: found, "lrem")
    return .integer(Int64(found))
  }
}

/// The options of LPOS.
struct ElementSearch {
  private var rank: Int64 = 1
  /// How many positions are returned; `nil`: one, and not in a list. 0: all.
  private var count: Int64?
  /// How many elements are compared; 0: all.
  private var looks: Int64 = 0

  init(_ call: CommandCall) throws(CommandError) {
    var place = 3
    while place < call.count {
      guard place + 1 < call.count else { throw .syntax }
      switch call.option(place) {
      case "rank":
        rank = try call.integer(place + 1)
        guard rank != .min else {
          throw CommandError(
            "ERR value is out of range, value must between -9223372036854775807 and "
              + "9223372036854775807")
        }
        guard rank != 0 else {
          throw CommandError(
            "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... "
              + "or use negative to start from the end of the list")
        }
      case "count":
        count = try Self.positive(call, place + 1, "ERR COUNT can't be negative")
      case "maxlen":
        looks = try Self.positive(call, place + 1, "ERR MAXLEN can't be negative")
      default: throw .syntax
      }
      place += 2
    }
  }

  private static func positive(
    _ call: CommandCall, _ place: Int, _ text: String
  ) throws(CommandError) -> Int64 {
    guard let number = strictInteger(call[place]), number >= 0 else { throw CommandError(text) }
    return number
  }

  func reply(_ call: inout CommandCall) throws(CommandError) -> RESPReply {
    var (found, first) = (BoundedReply(call), RESPReply.null)
    _ = try search(call, bytesMax: .max) { position in
      first = .integer(Int64(position))
      return count == nil || found.add(first)
    }
    return count == nil ? first : call.finish(found)
  }

  /// Reports the wanted positions until `take` returns `false`.
  /// - Returns: the size of the elements that were compared; `nil`: they have more than `bytesMax`
  ///   bytes, and the search was given up.
  func search(_ call: CommandCall, bytesMax: Int, _ take: (Int) -> Bool) throws(CommandError)
    -> Int?
  {
    guard let list = try call.collection(1, .list) else { return 0 }
    let (sought, isReversed) = (call[2], rank < 0)
    var position = isReversed ? list.count - 1 : 0
    var (skipped, looksLeft) = (abs(rank) - 1, looks == 0 ? Int64.max : looks)
    var (wanted, bytes) = (count == 0 ? Int64.max : count ?? 1, 0)
    list.forEachElement(0..<list.count, isReversed: isReversed) { element in
      if element.elementsEqual(sought) {
        if skipped > 0 { skipped -= 1 } else { wanted = take(position) ? wanted - 1 : 0 }
      }
      position += isReversed ? -1 : 1
      looksLeft -= 1
      bytes += element.count + 1
      return wanted > 0 && looksLeft > 0 && bytes <= bytesMax
    }
    return bytes <= bytesMax ? bytes : nil
  }
}
