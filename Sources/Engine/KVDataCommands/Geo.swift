import KVKeyspace
import KVRESP
import KVRedisCommands

extension CommandFunction {
  /// Places are members of sorted sets, whose scores say where they are.
  static let places = [
    CommandFunction("geoadd") { call in
      let options = try ScoreOptions(places: call)
      var members: [ScoredMember] = []
      for place in stride(from: options.first, to: call.count, by: 3) {
        members.append(ScoredMember(score: try call.point(place).score, place: place + 2))
      }
      return try call.add(members, options)
    },
    CommandFunction("geohash") { call in
      let set = try call.collection(1, .sortedSet)
      return .array(
        (2..<call.count).map { place in
          set?.score(of: call[place]).map { .bulk(GeoPoint(score: $0).geohash) } ?? .null
        })
    },
    CommandFunction("geopos") { call in
      let set = try call.collection(1, .sortedSet)
      return .array(
        (2..<call.count).map { place in
          set?.score(of: call[place]).map { GeoPoint(score: $0).reply } ?? .nullArray
        })
    },
    CommandFunction("geodist") { call in
      guard call.count < 6 else { throw CommandError.syntax }
      let meters = call.count == 5 ? try call.unit(4) : 1
      guard let set = try call.collection(1, .sortedSet), let one = set.score(of: call[2]),
        let other = set.score(of: call[3])
      else { return .null }
      let distance = GeoPoint(score: one).distance(to: GeoPoint(score: other))
      return .bulk(GeoPoint.text(ofDistance: distance / meters))
    },
    CommandFunction("geosearch", "georadius_ro", "georadiusbymember_ro") { call in
      try call.reply(to: GeoSearch(call))
    },
    CommandFunction("geosearchstore", "georadius", "georadiusbymember") { call in
      let search = try GeoSearch(call)
      guard let target = search.target else { return try call.reply(to: search) }
      let places = try search.places(call)
      let event = call.description.name.hasPrefix("geosearch") ? "geosearchstore" : "georadiusstore"
      return try call.store(places.count, .sortedSet, event, at: target) { set in
        for place in places {
          let score = search.storesDistances ? place.distance / search.meters : place.score
          place.member.withUnsafeBytes { set.set($0, to: score) }
        }
      }
    },
  ]
}

extension ScoreOptions {
  /// The options of GEOADD.
  fileprivate init(places call: CommandCall) throws(CommandError) {
    self.init(first: 2, isIncrement: false)
    loop: while first < call.count {
      switch call.option(first) {
      case "nx": onlyIfNew = true
      case "xx": onlyIfThere = true
      case "ch": countsChanges = true
      default: break loop
      }
      first += 1
    }
    let left = call.count - first
    guard left > 0, left % 3 == 0, !(onlyIfNew && onlyIfThere) else { throw .syntax }
  }
}

extension GeoPoint {
  fileprivate var reply: RESPReply {
    .array([longitude, latitude].map { .decimal(LongDouble($0).decimalText) })
  }

  /// A distance with four digits behind the point.
  static func text(ofDistance distance: Double) -> String {
    let rounded = (distance * 10_000).rounded(.toNearestOrEven)
    guard let number = Int64(exactly: rounded) else { return "\(distance)" }
    let rest = String(number % 10_000)
    return "\(number / 10_000)." + String(repeating: "0", count: 4 - rest.utf8.count) + rest
  }
}

extension CommandCall {
  fileprivate func point(_ place: Int) throws(CommandError) -> GeoPoint {
    let point = GeoPoint(try double(place), try double(place + 1))
    guard GeoPoint.longitudes ~= point.longitude, GeoPoint.latitudes ~= point.latitude else {
      func text(_ value: Double) -> String {
        let millionths = (value * 1_000_000).rounded(.toNearestOrEven)
        guard let number = Int64(exactly: millionths) else { return "\(value)" }
        let rest = String(number.magnitude % 1_000_000)
        let zeros = String(repeating: "0", count: 6 - rest.utf8.count)
        return "\(value < 0 ? "-" : "")\(number.magnitude / 1_000_000).\(zeros)\(rest)"
      }
      throw CommandError(
        "ERR invalid longitude,latitude pair \(text(point.longitude)),\(text(point.latitude))")
    }
    return point
  }

  /// The arguments of the BYPOLYGON at `place`, which then is the position of the last one.
  fileprivate func polygon(_ place: inout Int) throws(CommandError) -> GeoPolygon {
    guard let number = strictInteger(self[place + 1]) else {
      throw CommandError("ERR invalid number of vertices")
    }
    guard number >= 3, number <= (count - place - 2) / 2 else {
      throw CommandError("ERR GEOSEARCH BYPOLYGON must have at least 3 vertices")
    }
    guard number <= GeoPolygon.verticesMax else {
      throw CommandError("ERR a polygon may have at most \(GeoPolygon.verticesMax) vertices")
    }
    var vertices: [GeoPoint] = []
    for index in 1...Int(number) { vertices.append(try point(place + 2 * index)) }
    place += 1 + 2 * vertices.count
    return GeoPolygon(vertices)
  }

  /// The length of a unit in meters.
  fileprivate func unit(_ place: Int) throws(CommandError) -> Double {
    switch option(place) {
    case "m": return 1
    case "km": return 1_000
    case "ft": return 0.3048
    case "mi": return 1_609.34
    default: throw CommandError("ERR unsupported unit provided. please use M, KM, FT, MI")
    }
  }

  fileprivate mutating func reply(to search: GeoSearch) throws(CommandError) -> RESPReply {
    var reply = BoundedReply(self)
    for place in try search.places(self) {
      var parts = [RESPReply.bulk(place.member)]
      if search.withDistance {
        parts.append(.bulk(GeoPoint.text(ofDistance: place.distance / search.meters)))
      }
      if search.withScore {
        parts.append(.integer(Int64(exactly: place.score.rounded(.towardZero)) ?? .max))
      }
      if search.withPoint { parts.append(place.point.reply) }
      let answer = parts.count == 1 ? parts[0] : .array(parts)
      if !reply.add(answer, bytes: place.member.count + parts.count * 32) { break }
    }
    return finish(reply)
  }
}

/// The arguments of GEOSEARCH and of the older commands.
private struct GeoSearch {
  struct Place {
    let member: [UInt8]
    let score: Double
    let point: GeoPoint
    /// In meters.
    let distance: Double
  }

  private enum Area {
    case circle(radius: Double)
    case box(width: Double, height: Double)
    case polygon(GeoPolygon)
  }

  /// `nil`: the key does not exist.
  private var center: GeoPoint?
  private var area: Area?
  /// The length of the unit.
  private(set) var meters = 1.0
  private var isDescending: Bool?
  private var count: Int64 = 0
  private var isAny = false
  private(set) var withDistance = false
  private(set) var withScore = false
  private(set) var withPoint = false
  /// The position of the key that gets the result; `nil`: the client does.
  private(set) var target: Int?
  private(set) var storesDistances = false
  /// The position of the key with the places.
  private var source = 1

  init(_ call: CommandCall) throws(CommandError) {
    let name = call.description.name
    if name == "geosearchstore" { (target, source) = (1, 2) }
    let set = try call.collection(source, .sortedSet)
    var place = source + 1
    var hasCenter = false
    if name.hasPrefix("georadiusbymember") {
      if let set { try readCircle(call, 3, center: try Self.point(of: 2, in: set, call)) }
      place = 5
    } else if name.hasPrefix("georadius") {
      try readCircle(call, 4, center: try call.point(2))
      place = 6
    }
    while place < call.count {
      if name.hasPrefix("geosearch") {
        try readSearchOption(call, &place, set, &hasCenter)
      } else {
        try readOption(call, &place, mayStore: !name.hasSuffix("_ro"))
      }
      place += 1
    }
    try check(call, hasCenter: hasCenter)
  }

  private static func point(
    of member: Int, in set: CollectionValue, _ call: CommandCall
  ) throws(CommandError) -> GeoPoint {
    guard let score = set.score(of: call[member]) else {
      throw CommandError("ERR could not decode requested zset member")
    }
    return GeoPoint(score: score)
  }

  private mutating func readCircle(
    _ call: CommandCall, _ place: Int, center: GeoPoint?
  ) throws(CommandError) {
    let radius = try call.double(place, or: CommandError("ERR need numeric radius"))
    if radius < 0 { throw CommandError("ERR radius cannot be negative") }
    meters = try call.unit(place + 1)
    area = .circle(radius: radius * meters)
    if let center { self.center = center }
  }

  /// What only GEOSEARCH and GEOSEARCHSTORE have.
  private mutating func readSearchOption(
    _ call: CommandCall, _ place: inout Int, _ set: CollectionValue?, _ hasCenter: inout Bool
  ) throws(CommandError) {
    let left = call.count - place - 1
    switch call.option(place) {
    case "storedist" where target != nil: storesDistances = true
    case "bypolygon"
    where call.rules.allowsNewerSources && left >= 2 && (isPolygon || !hasCenter && area == nil):
      let polygon = try call.polygon(&place)
      (area, center, hasCenter) = (.polygon(polygon), polygon.centroid, true)
    case _ where isPolygon: try readOption(call, &place, mayStore: false)
    case "frommember" where left >= 1 && (!hasCenter || isFromMember):
      if let set { center = try Self.point(of: place + 1, in: set, call) }
      (hasCenter, isFromMember) = (true, true)
      place += 1
    case "fromlonlat" where left >= 2 && !isFromMember:
      center = try call.point(place + 1)
      hasCenter = true
      place += 2
    case "byradius" where left >= 2 && !isBox:
      try readCircle(call, place + 1, center: nil)
      place += 2
    case "bybox" where left >= 3 && (area == nil || isBox):
      let width = try call.double(place + 1, or: CommandError("ERR need numeric width"))
      let height = try call.double(place + 2, or: CommandError("ERR need numeric height"))
      if width < 0 || height < 0 {
        throw CommandError("ERR height or width cannot be negative")
      }
      meters = try call.unit(place + 3)
      area = .box(width: width * meters, height: height * meters)
      place += 3
    default: try readOption(call, &place, mayStore: false)
    }
  }

  private var isFromMember = false
  private var isPolygon: Bool { if case .polygon? = area { true } else { false } }
  private var isBox: Bool { if case .box? = area { true } else { false } }

  private mutating func readOption(
    _ call: CommandCall, _ place: inout Int, mayStore: Bool
  ) throws(CommandError) {
    let hasMore = place + 1 < call.count
    switch call.option(place) {
    case "withdist": withDistance = true
    case "withhash": withScore = true
    case "withcoord": withPoint = true
    case "any": isAny = true
    case "asc": isDescending = false
    case "desc": isDescending = true
    case "count" where hasMore:
      count = try call.integer(place + 1)
      if count <= 0 { throw CommandError("ERR COUNT must be > 0") }
      place += 1
    case let name where (name == "store" || name == "storedist") && mayStore && hasMore:
      target = place + 1
      storesDistances = name == "storedist"
      place += 1
    default: throw .syntax
    }
  }

  private mutating func check(_ call: CommandCall, hasCenter: Bool) throws(CommandError) {
    let isSearch = call.description.name.hasPrefix("geosearch")
    if target != nil, withDistance || withScore || withPoint {
      throw CommandError(
        "ERR \(isSearch ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS") is not compatible with "
          + "WITHDIST, WITHHASH and WITHCOORD options")
    }
    let name = String(decoding: call[0], as: UTF8.self)
    if isSearch, !hasCenter {
      throw CommandError(
        "ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for \(name)")
    }
    if isSearch, area == nil {
      throw CommandError("ERR exactly one of BYRADIUS and BYBOX can be specified for \(name)")
    }
    if isAny, count == 0 { throw CommandError("ERR the ANY argument requires COUNT argument") }
    if count > 0, isDescending == nil, !isAny { isDescending = false }
  }

  /// The places in the area, in the order that the client wants.
  func places(_ call: CommandCall) throws(CommandError) -> [Place] {
    guard let set = try call.collection(source, .sortedSet), let center, let area else { return [] }
    let most = count == 0 ? Int.max : Int(clamping: count)
    var places: [Place] = []
    for range in Self.scores(around: center, area) {
      let first = set.rank(atLeast: Score.bytes(Double(range.lowerBound)))
      let end = set.rank(atLeast: Score.bytes(Double(range.upperBound)))
      set.forEachMember(first..<max(first, end)) { member, score in
        let point = GeoPoint(score: score)
        if let distance = Self.distance(center, point, area) {
          places.append(
            Place(member: Array(member), score: score, point: point, distance: distance))
        }
        return !isAny || places.count < most
      }
      if isAny, places.count >= most { break }
    }
    if let isDescending {
      places.sort { isDescending ? $0.distance > $1.distance : $0.distance < $1.distance }
    }
    return Array(places.prefix(most))
  }

  /// `nil`: the point is outside.
  private static func distance(_ center: GeoPoint, _ point: GeoPoint, _ area: Area) -> Double? {
    switch area {
    case .circle(let radius):
      let distance = center.distance(to: point)
      return distance <= radius ? distance : nil
    case .box(let width, let height):
      guard center.latitudeDistance(to: point) <= height / 2 else { return nil }
      let across = point.distance(to: GeoPoint(center.longitude, point.latitude))
      return across <= width / 2 ? center.distance(to: point) : nil
    case .polygon(let polygon): return polygon.contains(point) ? center.distance(to: point) : nil
    }
  }

  /// Ranges of scores that contain the area, in ascending order. They are those of a few cells of
  /// one size.
  private static func scores(around center: GeoPoint, _ area: Area) -> [Range<UInt64>] {
    // A little more, because of rounding.
    let more = 1.000_001
    return switch area {
    case .circle(let radius): scores(around: center, center.reach(radius * more, radius * more))
    case .box(let width, let height):
      scores(around: center, center.reach(width / 2 * more, height / 2 * more))
    case .polygon(let polygon): scores(around: polygon.middle, polygon.reach)
    }
  }

  private static func scores(around center: GeoPoint, _ reach: GeoPoint.Reach) -> [Range<UInt64>] {
    let size = UInt64(1) << UInt64(GeoPoint.steps)
    func latitude(_ value: Double) -> UInt64 {
      let range = GeoPoint.latitudes
      let point = GeoPoint(0, min(max(value, range.lowerBound), range.upperBound))
      return min(point.cell(GeoPoint.longitudes, range).latitude, size - 1)
    }
    let latitudes =
      latitude(
        center.latitude - reach.latitude - 1e-6)...latitude(
        center.latitude + reach.latitude + 1e-6)
    var longitudes = (first: UInt64(0), count: size)
    if let width = reach.longitude, width < 179 {
      // The area may reach over the line where the longitudes begin.
      let cellWidth = 360 / Double(size)
      let first = ((center.longitude + 180 - width) / cellWidth).rounded(.down) - 1
      let count = (2 * width / cellWidth).rounded(.up) + 3
      longitudes = (UInt64(first < 0 ? first + Double(size) : first), min(size, UInt64(count)))
    }
    // Cells so large that each direction has at most five.
    var shift = UInt64(0)
    while latitudes.upperBound >> shift - latitudes.lowerBound >> shift > 4
      || longitudes.count >> shift > 3
    {
      shift += 1
    }
    var cells: Set<UInt64> = []
    let last = longitudes.first + longitudes.count - 1
    for row in latitudes.lowerBound >> shift...latitudes.upperBound >> shift {
      for column in longitudes.first >> shift...last >> shift {
        cells.insert(GeoPoint.bits((column % (size >> shift), row)))
      }
    }
    // What lies exactly on the upper bounds has scores behind all others.
    let edge = size * size..<4 * size * size
    return cells.sorted().map { $0 << (2 * shift)..<($0 + 1) << (2 * shift) } + [edge]
  }
}
