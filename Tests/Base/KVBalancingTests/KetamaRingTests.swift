import KVBalancing
import Testing

/// The vectors of Pingora's ring, which is nginx' `hash … consistent`.
struct KetamaRingTests {
  /// A ring of equal backends in the order of their addresses, as in a pool.
  private struct Ring {
    let addresses: [BackendAddress]
    let ring: KetamaRing

    init(_ texts: [String]) {
      addresses = texts.map { BackendAddress($0) }.sorted()
      ring = KetamaRing(addresses.map { KetamaRing.Member($0) })
    }

    /// The owners of the first points from a key's point on.
    func owners(_ key: String, _ count: Int = 1) -> [String] {
      let start = ring.position(of: Array(key.utf8))
      return (start..<start + count).compactMap { ring.member(at: $0) }.map { addresses[$0].text }
    }
  }

  @Test func twoBackendsAndPaths() {
    let ring = Ring(["127.0.0.1:7777", "127.0.0.1:7778"])
    #expect(ring.ring.count == 320)
    let expected = [
      "/some/path": "127.0.0.1:7778", "/some/longer/path": "127.0.0.1:7777",
      "/sad/zaidoon": "127.0.0.1:7778", "/g": "127.0.0.1:7777",
      "/pingora/team/is/cool/and/this/is/a/long/uri": "127.0.0.1:7778",
      "/i/am/not/confident/in/this/code": "127.0.0.1:7777",
    ]
    for (path, address) in expected { #expect(ring.owners(path) == [address], "\(path)") }
  }

  @Test(arguments: [
    ("127.0.0.1", [7778, 7779, 7779, 7777, 7777, 7778, 7778, 7779]),
    ("[::1]", [7777, 7778, 7777, 7778, 7778, 7777, 7779]),
  ])
  func theOrderFromAKey(host: String, ports: [UInt16]) {
    let ring = Ring((7777...7779).map { "\(host):\($0)" })
    #expect(ring.owners("doghash", ports.count) == ports.map { "\(host):\($0)" })
  }

  @Test(arguments: [10, 11])
  func anEleventhBackendTakesNeitherOfTwoKeys(count: Int) {
    let ring = Ring((1...count).map { "127.0.0.\($0):6443" })
    #expect(ring.owners("a") == ["127.0.0.10:6443"])
    #expect(ring.owners("b") == ["127.0.0.5:6443"])
  }

  @Test func onlyTheKeysOfTheBackendThatLeftMove() {
    let (b1, b2, b3) = ("1.1.1.1:80", "1.0.0.1:80", "1.0.0.255:80")
    func owners(_ backends: [String]) -> [String] {
      let ring = Ring(backends)
      return (0...9).flatMap { ring.owners("test\($0)") }
    }
    #expect(owners([b1, b2, b3]) == [b2, b1, b1, b1, b1, b3, b1, b3, b1, b2])
    #expect(owners([b1, b2]) == [b2, b1, b1, b1, b1, b2, b1, b1, b1, b2])
  }

  @Test func nineHeavyBackendsHaveAllTheirPointsButThoseInWhichTheyMeet() {
    let ring = KetamaRing((1...9).map { .init(BackendAddress("10.0.0.\($0):443"), weight: 100) })
    #expect(ring.count <= 144_000 && ring.count > 143_990)
  }

  @Test func withoutWeightThereIsNoRing() {
    for ring in [KetamaRing([]), KetamaRing([.init(base: [1], weight: 0)])] {
      #expect(ring.count == 0)
      #expect(ring.member(of: [1]) == nil)
      #expect(ring.member(at: 5) == nil)
    }
  }

  @Test func ofTwoMembersThatMeetTheFirstHasThePoint() {
    let ring = KetamaRing([.init(base: [1]), .init(base: [1])])
    #expect(ring.count == 160)
    #expect((0..<160).allSatisfy { ring.member(at: $0) == 0 })
  }

  @Test func aKeyBehindTheLastPointBelongsToTheFirst() {
    let ring = KetamaRing([.init(base: [1])])
    #expect(ring.position(hash: .max) == 0)
    #expect(ring.position(hash: 0) == 0)
    #expect(ring.member(at: ring.count) == ring.member(at: 0))
  }
}
