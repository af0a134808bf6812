import KVBalancing
import KVChecksums
import Testing

/// What takes too many choices for a debug build.
struct BalancingScenarios {
  /// The hashes of a million keys.
  private static let hashes = (0..<1_000_000).map { CRC32.checksum(Array("key-\($0)".utf8)) }

  /// From 3 to 100 equal backends of one port, as replicas on machines of their own are.
  @Test func theRingSharesAMillionKeysEvenlyAndNewBackendsMoveOnlyTheirOwn() {
    var owners: [Int] = []
    var before = 0
    for count in Array(3...8) + stride(from: 12, through: 100, by: 11) {
      let ring = KetamaRing(
        (1...count).map { KetamaRing.Member(BackendAddress("10.0.0.\($0):7000")) })
      let next = Self.hashes.map { ring.member(at: ring.position(hash: $0)) ?? -1 }
      #expect(deviation(next, count) <= 0.1, "\(count) backends")
      let strays = zip(owners, next).count { $0 != $1 && $1 < before }
      #expect(strays == 0, "of \(count) backends not only those behind \(before) got keys")
      owners = next
      before = count
    }
  }

  /// The standard deviation of the shares as a part of their mean.
  private func deviation(_ owners: [Int], _ count: Int) -> Double {
    var shares = Array(repeating: 0.0, count: count)
    for owner in owners { shares[owner] += 1 }
    let mean = Double(owners.count) / Double(count)
    let variance = shares.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / Double(count)
    return variance.squareRoot() / mean
  }
}
