/// A place on Earth, and its form as the score of a sorted set.
///
/// Distances are calculated without the functions of C's library: they may differ in the last digit
/// between machines, and all replicas must store the same.
struct GeoPoint: Equatable {
  let longitude: Double
  let latitude: Double

  static let longitudes = -180.0...180.0
  /// Those of a map whose width is its height.
  static let latitudes = -85.05112878...85.05112878
  /// In meters.
  private static let earthRadius = 6_372_797.560856
  /// How often longitude and latitude are halved.
  static let steps = 26
  static let degree = Double.pi / 180

  init(_ longitude: Double, _ latitude: Double) {
    self.longitude = longitude
    self.latitude = latitude
  }

  /// The middle of the cell that a score stands for.
  init(score: Double) {
    // Other scores than those of places give something, too.
    let whole = score.rounded(.towardZero)
    let bits = UInt64(exactly: whole) ?? Int64(exactly: whole).map { UInt64(bitPattern: $0) } ?? 0
    func middle(_ number: UInt64, _ range: ClosedRange<Double>) -> Double {
      let scale = Double(1 << Self.steps)
      let width = range.upperBound - range.lowerBound
      let low = range.lowerBound + Double(number) / scale * width
      let high = range.lowerBound + Double(number + 1) / scale * width
      return min(max((low + high) / 2, range.lowerBound), range.upperBound)
    }
    longitude = middle(Self.everySecondBit(bits >> 1), Self.longitudes)
    latitude = middle(Self.everySecondBit(bits), Self.latitudes)
  }

  private static func everySecondBit(_ bits: UInt64) -> UInt64 {
    var found: UInt64 = 0
    for place in 0..<UInt64(32) { found |= (bits >> (2 * place) & 1) << place }
    return found
  }

  /// The score: from the highest on, bits of the longitude and of the latitude in turn.
  var score: Double { Double(Self.bits(cell(Self.longitudes, Self.latitudes))) }

  /// The number of the cell in each direction.
  func cell(
    _ longitudes: ClosedRange<Double>, _ latitudes: ClosedRange<Double>
  ) -> (longitude: UInt64, latitude: UInt64) {
    func number(_ value: Double, _ range: ClosedRange<Double>) -> UInt64 {
      let part = (value - range.lowerBound) / (range.upperBound - range.lowerBound)
      return UInt64(max(0, part * Double(1 << Self.steps)))
    }
    return (number(longitude, longitudes), number(latitude, latitudes))
  }

  static func bits(_ cell: (longitude: UInt64, latitude: UInt64)) -> UInt64 {
    var bits: UInt64 = 0
    for place in 0...UInt64(steps) {
      bits |= (cell.latitude >> place & 1) << (2 * place)
      bits |= (cell.longitude >> place & 1) << (2 * place + 1)
    }
    return bits
  }

  /// The usual text for the place, which divides the latitudes from -90 to 90. Its last letter is
  /// always 0, since a score has two bits too few.
  var geohash: [UInt8] {
    let alphabet = Array("0123456789bcdefghjkmnpqrstuvwxyz".utf8)
    let bits = Self.bits(cell(-180...180, -90...90))
    return (1...10).map { alphabet[Int(bits >> UInt64(52 - 5 * $0) & 0x1F)] } + [alphabet[0]]
  }

  /// The distance in meters.
  func distance(to other: GeoPoint) -> Double {
    let across = Self.sine((other.longitude * Self.degree - longitude * Self.degree) / 2)
    if across == 0 { return latitudeDistance(to: other) }
    let (own, others) = (latitude * Self.degree, other.latitude * Self.degree)
    let along = Self.sine((others - own) / 2)
    let part = along * along + Self.cosine(own) * Self.cosine(others) * across * across
    return 2 * Self.earthRadius * Self.arcsine(part.squareRoot())
  }

  func latitudeDistance(to other: GeoPoint) -> Double {
    Self.earthRadius * abs(other.latitude * Self.degree - latitude * Self.degree)
  }

  typealias Reach = (longitude: Double?, latitude: Double)

  /// How far away places may be in degrees, if they are at most so many meters to the side and
  /// along. `nil`: they can have any longitude.
  func reach(_ width: Double, _ height: Double) -> Reach {
    let latitude = height / Self.earthRadius / Self.degree
    let farthest = abs(self.latitude) + latitude
    guard farthest < 90, width / Self.earthRadius < .pi else { return (nil, latitude) }
    let part =
      Self.sine(width / Self.earthRadius / 2) / Self.cosine(farthest * Self.degree)
    return (part < 1 ? 2 * Self.arcsine(part) / Self.degree : nil, latitude)
  }

  // Angles in radians.

  /// For angles up to a half turn.
  static func sine(_ angle: Double) -> Double {
    let (quarters, rest) = reduced(angle)
    switch quarters & 3 {
    case 0: return series(rest, first: rest, power: 1)
    case 1: return series(rest, first: 1, power: 0)
    case 2: return -series(rest, first: rest, power: 1)
    default: return -series(rest, first: 1, power: 0)
    }
  }

  static func cosine(_ angle: Double) -> Double { sine(.pi / 2 - abs(angle)) }

  /// The nearest number of quarter turns, and what is left.
  private static func reduced(_ angle: Double) -> (quarters: Int, rest: Double) {
    let quarters = (angle / (.pi / 2)).rounded()
    // The quarter turn in two parts, since one has too few digits.
    return (Int(quarters), angle - quarters * (.pi / 2) - quarters * 6.123233995736766e-17)
  }

  /// The Taylor series of sine or cosine, for angles up to an eighth of a turn.
  private static func series(_ angle: Double, first: Double, power: Int) -> Double {
    var (terms, term) = ([first], first)
    for step in stride(from: power + 2, through: 20, by: 2) {
      term *= -angle * angle / Double(step * (step - 1))
      terms.append(term)
    }
    // The smallest first, which loses least.
    return terms.reversed().reduce(0, +)
  }

  /// For numbers from 0 to 1.
  static func arcsine(_ value: Double) -> Double {
    var (value, factor) = (min(value, 1), 1.0)
    // Half of the angle, until the series is short.
    while value > 0.1 {
      value /= (2 * (1 + ((1 - value) * (1 + value)).squareRoot())).squareRoot()
      factor *= 2
    }
    var (terms, term) = ([value], value)
    for step in 1..<10 {
      term *= value * value * Double(2 * step - 1) / Double(2 * step)
      terms.append(term / Double(2 * step + 1))
    }
    return factor * terms.reversed().reduce(0, +)
  }
}
