import KVDataCommands
import KVRESP
import KVRedisCommands

/// Some members of a set or sorted set, which stand for it in a ``ScratchStore``.
struct Excerpt {
  /// If a command concerns more members, its keys are copied and it runs beside the event loop.
  static let membersMax: Int64 = 10_000

  let key: [UInt8]
  let isSorted: Bool
  /// For each member that was asked for, its score; `nil`: the key lacks it.
  var scores: [Double?] = []

  /// The command that stores those of the asked members that it has; `nil`: there are none.
  /// - Parameter extras: further members.
  func addition(of members: [[UInt8]], extras: [[UInt8]] = []) -> [[UInt8]]? {
    var words: [[UInt8]] = []
    for case (let member, let score?) in Array(zip(members, scores)) + extras.map({ ($0, 0) }) {
      words += isSorted ? [Array("\(score)".utf8), member] : [member]
    }
    return words.isEmpty ? nil : [Array((isSorted ? "ZADD" : "SADD").utf8), key] + words
  }
}

/// The read that finds the members which a command stores from its one source. It finds one more
/// than ``Excerpt/membersMax`` at most.
struct MemberQuery {
  let source: [UInt8]
  private(set) var words: [[UInt8]]
  /// The member around which a geospatial search looks.
  private(set) var center: [UInt8]?

  /// For a valid ZRANGESTORE; `nil`: its range has too many members.
  /// - Parameter count: the number of members in the source.
  init?(range arguments: RESPRequest, count: Int64) {
    (source, words) = (arguments[2], [Array("ZRANGE".utf8)] + arguments.dropFirst(2))
    let options = arguments.dropFirst(5).map(option)
    func number(_ place: Int) -> Int64 { strictInteger(arguments[place]) ?? 0 }
    if options.contains("byscore") || options.contains("bylex") {
      let place = options.lastIndex(of: "limit").map { $0 + 5 }
      let (offset, limit) = place.map { (number($0 + 1), number($0 + 2)) } ?? (0, -1)
      let most = limit < 0 ? Excerpt.membersMax + 1 : min(limit, Excerpt.membersMax + 1)
      words += ["LIMIT", "\(offset)", "\(most)"].map { Array($0.utf8) }
    } else {
      let ends = [number(3), number(4)].map { min(count, max(0, $0 < 0 ? count + $0 : $0)) }
      if ends[1] - ends[0] > Excerpt.membersMax { return nil }
    }
  }

  /// For a valid GEOSEARCHSTORE, GEORADIUS or GEORADIUSBYMEMBER; `nil`: its COUNT is too high.
  init?(search command: KeyedCommand) {
    let (arguments, name) = (command.arguments, command.description.name)
    let isRadius = name != "geosearchstore"
    var place = !isRadius ? 3 : name == "georadius" ? 6 : 5
    source = arguments[isRadius ? 1 : 2]
    words = [Array((isRadius ? name + "_ro" : "geosearch").utf8)]
    words += arguments.prefix(place).dropFirst(isRadius ? 1 : 2)
    if name == "georadiusbymember" { center = arguments[2] }
    var hasCount = false
    while place < arguments.count {
      let word = option(arguments[place])
      let value = place + 1 < arguments.count ? arguments[place + 1] : []
      if word == "store" || word == "storedist" {
        place += isRadius ? 2 : 1
        continue
      }
      if word == "count" {
        if strictInteger(value) ?? 0 > Excerpt.membersMax { return nil }
        hasCount = true
      }
      if word == "frommember" { center = value }
      words += word == "frommember" ? [arguments[place], value] : [arguments[place]]
      place += word == "frommember" ? 2 : 1
    }
    if !hasCount { words += ["COUNT", "\(Excerpt.membersMax + 1)", "ANY"].map { Array($0.utf8) } }
  }
}
