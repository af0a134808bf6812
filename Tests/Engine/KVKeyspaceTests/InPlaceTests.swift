import KVBasics
import Testing

@testable import KVKeyspace

/// Released programs change a copy of the run, and all replicas must end up with the same runs.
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
    var quick = CollectionValue(.hash, RunStore(), rules: .six)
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
