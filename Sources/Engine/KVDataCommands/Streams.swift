import KVKeyspace
import KVRESP
import KVRedisCommands

extension CommandFunction {
  static let streams = [
    CommandFunction("xadd") { call in try call.addEntry() },
    CommandFunction("xlen") { call in .integer(Int64(try call.elementCount(1, .stream))) },
    CommandFunction("xrange", "xrevrange") { call in
      let isReversed = call.description.name == "xrevrange"
      let (low, high) = (isReversed ? 3 : 2, isReversed ? 2 : 3)
      let range = try call.idRange(low, high)
      var most = Int.max
      var place = 4
      while place < call.count {
        guard call.option(place) == "count", place + 1 < call.count else {
          throw CommandError.syntax
        }
        most = Int(max(0, try call.integer(place + 1)))
        place += 2
      }
      guard let stream = try call.collection(1, .stream) else { return .array([]) }
      // Redis answers a count of 0 with a null.
      if most == 0 { return .nullArray }
      var entries = stream.entries(range.lowerBound, range.upperBound)
      if isReversed {
        entries =
          max(
            entries.lowerBound, entries.upperBound - min(most, entries.count))..<entries.upperBound
      } else {
        entries = entries.lowerBound..<entries.lowerBound + min(most, entries.count)
      }
      if call.wantsLongAnswer {
        call.longAnswer = .found(
          .entries(ElementRange(stream, .entries, entries, isReversed: isReversed)))
        return .null
      }
      var reply = BoundedReply(call)
      stream.forEachEntry(entries, isReversed: isReversed) { id, fields in
        reply.add(entry(id, fields), bytes: fields.count + 64)
      }
      return call.finish(reply)
    },
    CommandFunction("xdel") { call in
      guard try call.collection(1, .stream) != nil else { return .integer(0) }
      var ids: [StreamID] = []
      for place in 2..<call.count { ids.append(try call.streamID(place)) }
      let found = ids
      let deleted = try call.change(1, .stream) { stream in found.count { stream.deleteEntry($0) } }
      if deleted > 0 { call.note(.stream, "xdel", 1) }
      return .integer(Int64(deleted))
    },
    CommandFunction("xtrim") { call in
      let trimming = try Trimming(call, isAddition: false)
      guard try call.collection(1, .stream) != nil else { return .integer(0) }
      let deleted = try call.change(1, .stream) { trimming.apply(to: &$0) }
      if deleted > 0 { call.note(.stream, "xtrim", 1) }
      return .integer(Int64(deleted))
    },
    CommandFunction("xsetid") { call in try call.setLastID() },
    CommandFunction("xread", "xreadgroup") { call in
      let question = try call.streamReadOptions()
      return try question.group == nil ? call.read(question) : call.readForGroup(question)
    },
  ]

  /// An entry as clients get it.
  static func entry(_ id: StreamID, _ fields: RunBytes) -> RESPReply {
    .array([id.reply, .array(Self.fields(fields))])
  }

  static func fields(_ bytes: RunBytes) -> [RESPReply] {
    let run = Run([0, 0, 0] + bytes, hasValues: false)
    return run.elements.map { .bulk(Array(run.name($0))) }
  }
}

/// The options of XADD before the ID, and those of XTRIM.
struct Trimming {
  private enum Rule {
    case length(Int64)
    case least(StreamID)
  }

  private var rule: Rule?
  /// The most entries to delete; 0: any number.
  private var most: Int64 = 0
  private(set) var createsNone = false
  /// The position after the options.
  private(set) var end = 2

  init(_ call: CommandCall, isAddition: Bool) throws(CommandError) {
    var isExact = true
    var limit: Int64?
    loop: while end < call.count {
      let hasMore = end + 1 < call.count
      switch call.option(end) {
      case let name where (name == "maxlen" || name == "minid") && hasMore:
        guard rule == nil else {
          throw CommandError(
            "ERR syntax error, MAXLEN and MINID options at the same time are not compatible")
        }
        let sign = call.option(end + 1)
        let hasSign = (sign == "~" || sign == "=") && end + 2 < call.count
        isExact = !hasSign || sign == "="
        end += hasSign ? 2 : 1
        if name == "maxlen" {
          let length = try call.integer(end)
          if length < 0 { throw CommandError("ERR The MAXLEN argument must be >= 0.") }
          rule = .length(length)
        } else {
          rule = .least(try call.streamID(end))
        }
      case "limit" where hasMore:
        let most = try call.integer(end + 1)
        if most < 0 { throw CommandError("ERR The LIMIT argument must be >= 0.") }
        limit = most
        end += 1
      case "nomkstream" where isAddition: createsNone = true
      default:
        if isAddition { break loop }
        throw .syntax
      }
      end += 1
    }
    if limit ?? 0 != 0, rule == nil {
      throw CommandError(
        "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy")
    }
    if !isAddition, rule == nil {
      throw CommandError("ERR syntax error, XTRIM must be called with a trimming strategy")
    }
    if limit != nil, isExact {
      throw CommandError(
        "ERR syntax error, LIMIT cannot be used without the special ~ option")
    }
    if call.rules.correctsCommands { most = limit ?? 0 }
  }

  /// Deletes the oldest entries. Where `~` allows more to stay, only LIMIT lets them.
  /// - Returns: how many were deleted.
  func apply(to stream: inout CollectionValue) -> Int {
    var number: Int
    switch rule {
    case .length(let length): number = stream.count - Int(min(Int64(stream.count), length))
    case .least(let id): number = stream.numbers(from: id.bytes, below: nil, .entries).lowerBound
    case nil: number = 0
    }
    if most > 0 { number = Int(min(Int64(number), most)) }
    stream.trim(number)
    return number
  }
}

extension CommandCall {
  /// The ID in an argument; a time alone has the number 0.
  func streamID(_ place: Int) throws(CommandError) -> StreamID {
    try StreamID(text: self[place], rules: rules)
  }

  /// Both ends of a range of IDs, where `(` excludes one.
  func idRange(_ low: Int, _ high: Int) throws(CommandError) -> (
    lowerBound: StreamID, upperBound: StreamID
  ) {
    func bound(_ place: Int, _ missing: UInt64) throws(CommandError) -> (StreamID, Bool) {
      let text = self[place]
      let isExclusive = text.count > 1 && text.first == UInt8(ascii: "(")
      return (
        try StreamID(
          text: text.dropFirst(isExclusive ? 1 : 0), missing: missing, allowsEnds: !isExclusive,
          rules: rules),
        isExclusive
      )
    }
    var (first, isAfter) = try bound(low, 0)
    if isAfter {
      guard let next = first.next else {
        throw CommandError("ERR invalid start ID for the interval")
      }
      first = next
    }
    isAfter = false
    var (last, isBefore) = try bound(high, .max)
    if isBefore {
      guard let previous = last.previous else {
        throw CommandError("ERR invalid end ID for the interval")
      }
      last = previous
    }
    isBefore = false
    return (first, last)
  }

  fileprivate mutating func addEntry() throws(CommandError) -> RESPReply {
    let trimming = try Trimming(self, isAddition: true)
    let first = trimming.end + 1
    guard trimming.end < count else { throw .arity("xadd") }
    // `nil`: the number, or the whole ID, follows from the last entry.
    var wanted: (time: UInt64, number: UInt64?)?
    let text = Array(self[trimming.end])
    if text != [UInt8(ascii: "*")] {
      if text.suffix(2) == Array("-*".utf8)[...] {
        guard let time = StreamID.number(text.dropLast(2)[...], rules: rules) else {
          throw StreamID.invalid
        }
        wanted = (time, nil)
      } else {
        let id = try StreamID(text: text, rules: rules)
        wanted = (id.time, id.number)
      }
    }
    guard count - first >= 2, (count - first) % 2 == 0 else { throw .arity("xadd") }
    if let wanted, wanted.time == 0, wanted.number == 0 {
      throw CommandError("ERR The ID specified in XADD must be greater than 0-0")
    }
    let before = try collection(1, .stream).map(\.stream.last)
    if before == nil, trimming.createsNone { return .null }
    let last = before ?? .zero
    if last == .most {
      throw CommandError(
        "ERR The stream has exhausted the last possible ID, unable to add more items")
    }
    let id = Self.newID(wanted, after: last, now: clock)
    guard let id, id > last else {
      throw CommandError(
        "ERR The ID specified in XADD is equal or smaller than the target stream top item")
    }
    return try add(id, fieldsFrom: first, trimming)
  }

  /// `nil`: there is none after the last one with this time.
  private static func newID(
    _ wanted: (time: UInt64, number: UInt64?)?, after last: StreamID, now: UInt64
  ) -> StreamID? {
    guard let wanted else { return now > last.time ? StreamID(time: now, number: 0) : last.next }
    if let number = wanted.number { return StreamID(time: wanted.time, number: number) }
    guard wanted.time == last.time else { return StreamID(time: wanted.time, number: 0) }
    return last.number < .max ? StreamID(time: last.time, number: last.number + 1) : nil
  }

  private mutating func add(
    _ id: StreamID, fieldsFrom first: Int, _ trimming: Trimming
  ) throws(CommandError) -> RESPReply {
    let arguments = arguments
    let trimmed = try change(1, .stream) { stream in
      var fields: [UInt8] = []
      for place in first..<arguments.count { fields += Run.element(arguments[place]) }
      stream.set(id.bytes, to: fields, .entries)
      stream.stream.last = id
      stream.stream.added += 1
      return trimming.apply(to: &stream)
    }
    note(.stream, "xadd", 1)
    if trimmed > 0 { note(.stream, "xtrim", 1) }
    return id.reply
  }

  fileprivate mutating func setLastID() throws(CommandError) -> RESPReply {
    let id = try streamID(2)
    var added: UInt64?
    var deleted: StreamID?
    var place = 3
    while place < count {
      guard place + 1 < count else { throw .syntax }
      switch option(place) {
      case "entriesadded":
        let number = try integer(place + 1)
        if number < 0 { throw CommandError("ERR entries_added must be positive") }
        added = UInt64(number)
      case "maxdeletedid":
        let highest = try streamID(place + 1)
        if id < highest {
          throw CommandError(
            "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id")
        }
        deleted = highest
      default: throw .syntax
      }
      place += 2
    }
    guard let found = try collection(1, .stream) else { throw .noSuchKey }
    if rules.hasNewerRedis, id < found.stream.deleted {
      throw CommandError(
        "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id")
    }
    if let top = found.entryID(found.count - 1), id < top {
      throw CommandError(
        "ERR The ID specified in XSETID is smaller than the target stream top item")
    }
    if let added, found.count > added {
      throw CommandError(
        "ERR The entries_added specified in XSETID is smaller than the target stream length")
    }
    return try set(id, added, deleted)
  }

  private mutating func set(
    _ id: StreamID, _ added: UInt64?, _ deleted: StreamID?
  ) throws(CommandError) -> RESPReply {
    try change(1, .stream) { stream in
      stream.stream.last = id
      if let added { stream.stream.added = added }
      if let deleted, deleted != .zero { stream.stream.deleted = deleted }
    }
    note(.stream, "xsetid", 1)
    return .ok
  }
}
