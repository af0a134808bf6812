import KVBasics
import KVChecksums

/// A hash ring on which each member owns many points. A key belongs to the member with the first
/// point at or after the key's hash. When a member is added or removed, only its own keys change
/// their owner. With 160 points for each unit of weight, this is the ring of Pingora and of nginx'
/// `hash … consistent`, except for IPv6 addresses in nginx.
package struct KetamaRing: Sendable {
  /// The name from which a member's points are derived, and its weight.
  package struct Member: Hashable, Sendable {
    /// Unique among the members. It must not change while the member exists, because its points are
    /// derived from it.
    package let base: [UInt8]
    /// With weight 0 the member gets no points.
    package let weight: Int

    package init(base: [UInt8], weight: Int = 1) {
      self.base = base
      self.weight = weight
    }

    /// The name of a backend: its host, a zero byte, and its port. nginx hashes an IPv6 address
    /// with brackets, and this ring without them, so the points of such backends differ from
    /// nginx'.
    package init(_ address: BackendAddress, weight: Int = 1) {
      base = Array(address.hostText.utf8) + [0] + Array(String(address.port).utf8)
      self.weight = weight
    }
  }

  /// The number of points for each unit of weight in nginx and Pingora.
  package static let pointsPerWeight = 160
  /// The most points of a ring, which take 128 MiB.
  package static let pointsMax = 1 << 24

  /// The hash in the upper half, and the number of the member in the lower half; in ascending
  /// order, and each hash only once.
  private let points: [UInt64]

  /// Creates the ring in O(points × log points). If two members have the same point, the first one
  /// gets it, so all processes must use the same order. The ring must not have more than
  /// ``pointsMax`` points.
  package init(_ members: [Member]) {
    var points: [UInt64] = []
    let count = members.reduce(0) { $0 + max(0, $1.weight) } * Self.pointsPerWeight
    invariant(count <= Self.pointsMax, "a ring of \(count) points, more than \(Self.pointsMax)")
    points.reserveCapacity(count)
    for (number, member) in members.enumerated() {
      let state = CRC32.checksum(member.base)
      var previous: UInt32 = 0
      for _ in 0..<max(0, member.weight) * Self.pointsPerWeight {
        previous = CRC32.checksum(little: previous, continuing: state)
        points.append(UInt64(previous) << 32 | UInt64(UInt32(truncatingIfNeeded: number)))
      }
    }
    points.sort()
    var kept = 0
    for point in points where kept == 0 || points[kept - 1] >> 32 != point >> 32 {
      points[kept] = point
      kept += 1
    }
    points.removeLast(points.count - kept)
    self.points = points
  }

  /// The number of points; a point that several members have counts once.
  package var count: Int { points.count }

  /// The point to which a key belongs: the first one whose hash is not below the key's, otherwise
  /// 0; also 0 in an empty ring. O(log points).
  package func position(of key: [UInt8]) -> Int { position(hash: CRC32.checksum(key)) }

  package func position(hash: UInt32) -> Int {
    let wanted = UInt64(hash) << 32
    var low = 0
    var high = points.count
    while low < high {
      let middle = low + (high - low) / 2
      if points[middle] < wanted { low = middle + 1 } else { high = middle }
    }
    return low == points.count ? 0 : low
  }

  /// The number of the member that owns the point; positions continue around the ring. `nil` in an
  /// empty ring.
  package func member(at position: Int) -> Int? {
    points.isEmpty ? nil : Int(truncatingIfNeeded: points[position % points.count] & 0xFFFF_FFFF)
  }

  /// The number of the member that owns a key; `nil` in an empty ring.
  package func member(of key: [UInt8]) -> Int? { member(at: position(of: key)) }
}
