import KVBasics
import Testing

@testable import KVKeyspace

/// Changes in place give the same runs as changes of a copy, which released programs make.
struct InPlaceTests {
  private static func runs(_ value: CollectionValue) -> [[UInt8]] {
    var found: [[UInt8]] = []
    value.store.map.forEach { element in
      found += [Array(element.key), Array(element.value), Array("\(element.marks)".utf8)]
      return true
    }
    return found
  }

  @Test(arguments: 1...3 as ClosedRange<UInt64>) func aHashHasTheSameRuns(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    var quick = CollectionValue(.hash, RunStore(), rules: .seven)
    var general = quick
    for step in 0..<12_000 {
      let name = Array("f\(random.next(in: 0..<2_000))".utf8)
      let length = random.chance(0.01) ? 5_000 : random.next(in: 0..<60)
      let value = [UInt8](repeating: UInt8(step % 256), count: length)
      let removes = random.chance(step < 6_000 ? 0.2 : 0.8)
      name.withUnsafeBytes { name in
        let (spot, old) = general.find(name, .fields)
        if removes {
          if old != nil { general.replace(spot, .fields, removing: 1) }
          #expect(quick.remove(named: name, .fields) == (old != nil))
          return
        }
        value.withUnsafeBytes { value in
          let element = Run.element(name, value: value)
          general.replace(spot, .fields, removing: old == nil ? 0 : 1, with: element, count: 1)
          #expect(quick.put(field: name, value: value) == (old == nil))
        }
      }
      guard step % 500 == 499 else { continue }
      let isSame = Self.runs(quick) == Self.runs(general) && quick.count == general.count
      #expect(isSame, "after step \(step)")
    }
  }

  /// Groups of level 4 can give a sorted set the runs of a hash.
  @Test func aMixedUpSetChangesAsInReleasedVersions() {
    var set = CollectionValue(.sortedSet, RunStore(), rules: .six)
    for number in 0..<200 { Array("m\(number)".utf8).withUnsafeBytes { set.set($0, to: 1) } }
    Array("x".utf8).withUnsafeBytes { member in
      for value in [[0x33], [0x34]] as [[UInt8]] {
        let element = value.withUnsafeBytes { Run.element(member, value: $0) }
        set.replace(set.find(member, .fields).spot, .fields, removing: 0, with: element, count: 1)
      }
      // Each insertion comes before the equal member, and each removal takes the first one.
      #expect(set.score(of: member)?.bitPattern == ~0x34)
      set.set(member, to: 5)
      set.removeMember(member)
      #expect(set.score(of: member)?.bitPattern == ~0x33)
    }
  }

  @Test(arguments: [FeatureLevel.six, .seven]) func scoresFollowAModel(rules: FeatureLevel) {
    var random = SeededGenerator(seed: 1)
    var set = CollectionValue(.sortedSet, RunStore(), rules: rules)
    var model: [String: Double] = [:]
    for step in 0..<9_000 {
      let (name, score) = ("m\(random.next(in: 0..<2_000))", Double(random.next(in: 0..<90)))
      Array(name.utf8).withUnsafeBytes { member in
        #expect(set.score(of: member) == model[name])
        if random.chance(step < 6_000 ? 0.2 : 0.7) {
          #expect(set.removeMember(member) == (model.removeValue(forKey: name) != nil))
        } else {
          set.set(member, to: score)
          model[name] = score
        }
      }
    }
    let ranked = (0..<set.count).map { rank in
      set.member(rank).map { String(decoding: $0.member, as: UTF8.self) }
    }
    let isSame = ranked == model.sorted { ($0.value, $0.key) < ($1.value, $1.key) }.map(\.key)
    #expect(isSame)
  }
}
