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
  func point(_ place: Int) throws(CommandError) -> GeoPoint {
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
  func polygon(_ place: inout Int) throws(CommandError) -> GeoPolygon {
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
  func unit(_ place: Int) throws(CommandError) -> Double {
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
