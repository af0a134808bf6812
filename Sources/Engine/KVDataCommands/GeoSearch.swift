import KVKeyspace
import KVRESP
import KVRedisCommands

/// The arguments of GEOSEARCH and of the older commands.
struct GeoSearch {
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
  private(set) var isAny = false
  private(set) var withDistance = false
  private(set) var withScore = false
  private(set) var withPoint = false
  /// The position of the key that gets the result; `nil`: the client does.
  private(set) var target: Int?
  private(set) var storesDistances = false
  /// The position of the key with the places.
  private(set) var source = 1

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

  /// The most places in the result.
  var countMax: Int { count == 0 ? .max : Int(clamping: count) }

  /// The ranks of the members that may be in the area.
  func candidates(in set: CollectionValue) -> [Range<Int>] {
    guard let center, let area else { return [] }
    return Self.scores(around: center, area).map { range in
      let first = set.rank(atLeast: Score.bytes(Double(range.lowerBound)))
      return first..<max(first, set.rank(atLeast: Score.bytes(Double(range.upperBound))))
    }
  }

  /// The places in the area, in the order that the client wants.
  func places(_ call: CommandCall) throws(CommandError) -> [Place] {
    guard let set = try call.collection(source, .sortedSet), let center, let area else { return [] }
    var places: [Place] = []
    for ranks in candidates(in: set) where !isAny || places.count < countMax {
      set.forEachMember(ranks) { member, score in
        let point = GeoPoint(score: score)
        if let distance = Self.distance(center, point, area) {
          places.append(
            Place(member: Array(member), score: score, point: point, distance: distance))
        }
        return !isAny || places.count < countMax
      }
    }
    if let isDescending {
      places.sort { isDescending ? $0.distance > $1.distance : $0.distance < $1.distance }
    }
    return Array(places.prefix(countMax))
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
