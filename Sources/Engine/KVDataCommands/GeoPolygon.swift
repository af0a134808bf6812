/// The area of Valkey's BYPOLYGON. Its edges are straight lines on a map of longitudes and
/// latitudes, so none crosses the 180th meridian.
struct GeoPolygon {
  /// A search tests each nearby place against every edge.
  static let verticesMax: Int = 16_384

  private let vertices: [GeoPoint]
  /// The middle of the bounding box, and half of its sides in degrees.
  let middle: GeoPoint
  let reach: GeoPoint.Reach

  init(_ vertices: [GeoPoint]) {
    self.vertices = vertices
    let (longitudes, latitudes) = (vertices.map(\.longitude), vertices.map(\.latitude))
    let (west, east) = (longitudes.min() ?? 0, longitudes.max() ?? 0)
    let (south, north) = (latitudes.min() ?? 0, latitudes.max() ?? 0)
    middle = GeoPoint((west + east) / 2, (south + north) / 2)
    reach = ((east - west) / 2, (north - south) / 2)
  }

  /// The point from which distances are measured: the mean direction of the vertices, seen from
  /// the center of the Earth.
  var centroid: GeoPoint {
    var sum = SIMD3<Double>.zero
    for vertex in vertices {
      let (around, up) = (vertex.longitude * GeoPoint.degree, vertex.latitude * GeoPoint.degree)
      let radius = GeoPoint.cosine(up)
      sum += [radius * GeoPoint.cosine(around), radius * GeoPoint.sine(around), GeoPoint.sine(up)]
    }
    let radius = (sum.x * sum.x + sum.y * sum.y).squareRoot()
    return GeoPoint(Self.degrees(x: sum.x, y: sum.y), Self.degrees(x: radius, y: sum.z))
  }

  /// The even-odd rule: whether a ray to the east crosses an odd number of edges.
  func contains(_ point: GeoPoint) -> Bool {
    let crossings = vertices.indices.count { place in
      let (end, start) = (vertices[place], vertices[(place == 0 ? vertices.count : place) - 1])
      guard (end.latitude > point.latitude) != (start.latitude > point.latitude) else {
        return false
      }
      let (width, height) = (start.longitude - end.longitude, start.latitude - end.latitude)
      return point.longitude < end.longitude + width * (point.latitude - end.latitude) / height
    }
    return crossings % 2 == 1
  }

  /// The angle of a vector, from -180 to 180. Unlike `atan2`, it is the same on all machines.
  private static func degrees(x: Double, y: Double) -> Double {
    let length = (x * x + y * y).squareRoot()
    guard length > 0 else { return 0 }
    // The arcsine loses digits near 1.
    let small = GeoPoint.arcsine(min(abs(x), abs(y)) / length) / GeoPoint.degree
    let acute = abs(y) > abs(x) ? 90 - small : small
    return Double(signOf: y, magnitudeOf: x < 0 ? 180 - acute : acute)
  }
}
