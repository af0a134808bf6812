import KVBasics
import KVRedisCommands
import Testing

@testable import KVKeyspace
@testable import KVKeyspaceFixtures
@testable import ShardKV

/// Changes of one element in its place, beside the same changes of whole collections.
struct ElementEditTests {
  private struct Entry: Equatable {
    let key: [UInt8]
    let value: [UInt8]
    let marks: EntryMarks
  }

  private static func entries(_ map: ByteMap) -> [Entry] {
    var entries: [Entry] = []
    map.forEach {
      entries.append(Entry(key: Array($0.key), value: Array($0.value), marks: $0.marks))
      return true
    }
    return entries
  }

  private static func expectSame(_ one: Keyspace, _ other: Keyspace) {
    #expect(one.changes == other.changes)
    #expect(one.bytes == other.bytes)
    #expect(entries(one.map) == entries(other.map))
    #expect(entries(one.runs.map) == entries(other.runs.map))
    for number in stride(from: 0, to: 3_000, by: 97) {
      let places = [one, other].map { $0.runs.map.withEntry(ofElement: number) { $1 } }
      #expect(places[0] == places[1])
    }
  }

  private static func element(_ random: inout SeededGenerator) -> [UInt8] {
    let size = random.next(in: 0..<20) == 0 ? random.next(in: 0...1_500) : random.next(in: 0...20)
    return (0..<size).map { _ in UInt8(random.next(in: 48...57)) }
  }

  @Test(arguments: 1...4) func listsChangeAlike(seed: Int) throws {
    var random = SeededGenerator(seed: UInt64(seed))
    var (direct, whole) = (Keyspace(), Keyspace())
    var edits = 0
    // Other lists around it.
    let keys = ["a", "b", "c"].map { Array($0.utf8) }
    for step in 0..<6_000 {
      let key = keys[random.next(in: 0..<keys.count)]
      let end: CollectionValue.End = random.next(in: 0..<2) == 0 ? .left : .right
      // Long phases in which lists grow, and in which they shrink.
      let grows = random.next(in: 0..<10) < (step / 1_500 % 2 == 0 ? 8 : 2)
      let element = Self.element(&random)
      try key.withUnsafeBytes { key in
        try element.withUnsafeBytes { element in
          func plan(_ run: UnsafeRawBufferPointer) -> RunEdit {
            grows
              ? RunEdit(run, at: end == .left ? Run.headBytes : run.count, by: element)
              : RunEdit(run, replacing: Run.element(at: end, of: run, hasValues: false))
          }
          let isThere = whole.read(key, now: 0) { _ in true } ?? false
          if !grows, !isThere { return }
          func change(_ keys: inout Keyspace) throws {
            _ = try keys.change(key, .list, now: 0, rules: .newest) { list in
              if grows { list.push(element, at: end) } else { _ = list.pop(at: end) }
            }
          }
          try change(&whole)
          if try direct.edit(key, .list, now: 0, { (plan($0), ()) }) != nil
            || (!grows && end == .right
              ? direct.popLast(of: key, now: 0) != nil
              : direct.editEnd(of: key, end, now: 0, { (plan($0.value), ()) }) != nil)
          {
            edits += 1
          } else {
            try change(&direct)
          }
        }
      }
      if step % 500 == 0 { Self.expectSame(direct, whole) }
    }
    Self.expectSame(direct, whole)
    #expect(edits > 3_000)
  }

  /// The last run changes between two pops, and the keyspace returns to earlier states.
  @Test(arguments: 1...4) func rememberedStartsNeverMislead(seed: Int) throws {
    var random = SeededGenerator(seed: UInt64(seed))
    var (keys, list) = (Keyspace(), [[UInt8]]())
    var saved = (keys, list)
    var direct = 0
    try [UInt8]("list".utf8).withUnsafeBytes { key in
      for step in 0..<6_000 {
        let element = (0..<random.next(in: 0...6)).map { _ in UInt8(random.next(in: 0...6)) }
        let choice = list.count < 400 ? 0 : random.next(in: 0..<20)
        if step % 100 == 0 { saved = (keys, list) }
        switch choice {
        case 0..<6:
          _ = try keys.change(key, .list, now: 0, rules: .newest) { value in
            element.withUnsafeBytes { value.push($0, at: .right) }
          }
          list.append(element)
        case 6, 7:
          let position = list.count - random.next(in: 1...3)
          _ = try keys.change(key, .list, now: 0, rules: .newest) { value in
            element.withUnsafeBytes { value.setElement(position, to: $0) }
          }
          list[position] = element
        case 8 where step % 5 == 0: (keys, list) = saved
        default:
          let popped = keys.popLast(of: key, now: 0)
          if popped != nil { direct += 1 }
          let found =
            try popped
            ?? keys.change(key, .list, now: 0, rules: .newest) { $0.pop(at: .right) }.result
          try #require(found == list.removeLast())
        }
      }
    }
    #expect(direct > 1_000)
  }

  @Test(arguments: 1...4) func hashesAndSetsChangeAlike(seed: Int) throws {
    var random = SeededGenerator(seed: UInt64(seed))
    var (direct, whole) = (Keyspace(), Keyspace())
    var edits = 0
    for step in 0..<4_000 {
      let kind: ValueKind = random.next(in: 0..<2) == 0 ? .hash : .set
      let key = Array("\(kind)\(random.next(in: 0..<20))".utf8)
      let name = Array("field:\(random.next(in: 0..<60))".utf8)
      let value = Self.element(&random)
      try key.withUnsafeBytes { key in
        try name.withUnsafeBytes { name in
          try value.withUnsafeBytes { value in
            func change(_ keys: inout Keyspace) throws -> Bool {
              try keys.change(key, kind, now: 0, rules: .newest) {
                kind == .hash ? $0.set(name, to: value) : $0.insert(name)
              }.result
            }
            let isNew = try change(&whole)
            let found = try direct.edit(key, kind, now: 0) {
              kind == .hash
                ? CollectionValue.planToSet(name, to: value, in: $0)
                : CollectionValue.planToInsert(name, in: $0)
            }
            if found != nil { edits += 1 }
            #expect(try found ?? change(&direct) == isNew)
          }
        }
      }
      if step % 500 == 0 { Self.expectSame(direct, whole) }
    }
    Self.expectSame(direct, whole)
    #expect(edits > 1_000)
  }

  @Test(arguments: 1...4) func sortedSetsChangeAlike(seed: Int) throws {
    var random = SeededGenerator(seed: UInt64(seed))
    var (direct, whole) = (Keyspace(), Keyspace())
    var edits = 0
    for step in 0..<3_000 {
      let key = Array("set\(random.next(in: 0..<20))".utf8)
      let member = Array("m\(random.next(in: 0..<60))".utf8)
      let score = Double(random.next(in: -1...1))
      let scored = Score.bytes(score) + member
      try key.withUnsafeBytes { key in
        try member.withUnsafeBytes { member in
          func change(_ keys: inout Keyspace) throws {
            _ = try keys.change(key, .sortedSet, now: 0, rules: .newest) { set in
              if set.score(of: member) != score { set.set(member, to: score) }
            }
          }
          try change(&whole)
          let found = try direct.edit(key, .sortedSet, now: 0) { run in
            scored.withUnsafeBytes { CollectionValue.planToSet($0, in: run) }
          }
          if found ?? nil != nil { edits += 1 } else { try change(&direct) }
        }
      }
      if step % 500 == 0 { Self.expectSame(direct, whole) }
    }
    Self.expectSame(direct, whole)
    #expect(edits > 500)
  }
}
