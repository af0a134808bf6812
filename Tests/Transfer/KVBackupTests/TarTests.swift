import KVBackup
import KVBasics
import Testing

struct TarTests {
  /// An archive as some program packs it.
  private struct Archive {
    var bytes: [UInt8] = []

    /// Adds a member. Further parameters: bytes that stand at places of its head.
    mutating func add(
      _ name: String, _ content: [UInt8], kind: Character = "0", _ places: [Int: [UInt8]] = [:]
    ) {
      var head = Tar.head(name: name, bytes: content.count, modified: 0)
      head[156] = kind.asciiValue ?? 0
      for (place, bytes) in places {
        head.replaceSubrange(place..<place + bytes.count, with: bytes)
      }
      head.replaceSubrange(148..<156, with: Array("        ".utf8))
      let sum = String(head.reduce(0) { $0 + Int($1) }, radix: 8)
      head.replaceSubrange(
        148..<155, with: Array("\(String(repeating: "0", count: 6 - sum.count))\(sum)\0".utf8))
      bytes += head + content + Tar.padding(after: content.count)
    }

    /// Of a pax archive.
    mutating func add(records: [String], kind: Character = "x") {
      let lines = records.map { record in
        // The count is part of what it counts.
        let count = (record.utf8.count...).first { "\($0) \(record)\n".utf8.count == $0 } ?? 0
        return "\(count) \(record)\n"
      }
      add("PaxHeaders/x", Array(lines.joined().utf8), kind: kind)
    }

    func contents(_ rest: [UInt8] = Tar.end) throws(BackupFault) -> TarContents {
      let all = bytes + rest
      return try TarContents(of: "a.tar", size: all.count) { offset, count throws(BackupFault) in
        Array(all.dropFirst(offset).prefix(count))
      }
    }

    func files() throws(BackupFault) -> [String: String] {
      let contents = try contents()
      return contents.files.mapValues { String(decoding: bytes[$0], as: UTF8.self) }
    }
  }

  /// GNU's magic has a space where POSIX has a zero.
  private let isGNU: [Int: [UInt8]] = [257: Array("ustar  \0".utf8)]

  @Test func whatIsWrittenIsRead() throws {
    var archive = Archive()
    for (name, text) in [("shard-0001-0001.skb", String(repeating: "x", count: 600)), ("b", "")] {
      archive.bytes += Tar.head(name: name, bytes: text.utf8.count, modified: 1_763_697_600)
      archive.bytes += Array(text.utf8) + Tar.padding(after: text.utf8.count)
    }
    let files = try archive.files()
    #expect(files == ["shard-0001-0001.skb": String(repeating: "x", count: 600), "b": ""])
    // Programs fill the last record, and what stands behind the end means nothing.
    #expect(try archive.contents(Tar.end + [1, 2, 3]).files.count == 2)
  }

  @Test func nothingIsCalledEmpty() {
    let fault = #expect(throws: BackupFault.self) { try Archive().contents([]) }
    #expect(fault?.description.contains("the archive is empty") == true)
  }

  @Test func paddingFillsTheBlock() {
    #expect([0, 1, 511, 512, 513].map { Tar.padding(after: $0).count } == [0, 511, 1, 0, 511])
  }

  @Test func pathsAreTheSameHoweverTheyWerePacked() throws {
    var archive = Archive()
    archive.add("./", [], kind: "5")
    archive.add("./b//c/", [], kind: "5")
    archive.add("./b/one", Array("1".utf8))
    archive.add("/b/./two", Array("2".utf8), kind: "\0")
    archive.add("old/", [], kind: "\0")
    archive.add("three", Array("3".utf8), [345: Array("b/far".utf8)])
    archive.add("b/one", Array("newer".utf8))
    archive.add("b/same", [], kind: "1", [157: Array("./b/one".utf8)])
    #expect(
      try archive.files() == [
        "b/one": "newer", "b/two": "2", "b/far/three": "3", "b/same": "newer",
      ])
    #expect(try archive.contents().folders == ["", "b", "b/c", "old", "b/far"])
  }

  @Test func gnuArchivesAreRead() throws {
    var archive = Archive()
    let long = String(repeating: "deep/", count: 30) + "file"
    archive.add("././@LongLink", Array("\(long)\0".utf8), kind: "L", isGNU)
    archive.add(String(long.prefix(100)), Array("1".utf8), isGNU)
    // Where POSIX has the beginning of the path stand times, and folders are followed by lists.
    let times = isGNU.merging([345: Array("15126145000".utf8)]) { $1 }
    archive.add("b/", Array("Ytwo\0\0".utf8), kind: "D", times)
    archive.add("b/two", Array("2".utf8), times)
    // Sizes from 8 GiB on are no digits.
    archive.add("b/three", Array("3".utf8), [124: [0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1]])
    #expect(try archive.files() == [long: "1", "b/two": "2", "b/three": "3"])
    archive.add("b/holes", [], kind: "S", isGNU)
    #expect(throws: BackupFault.self) { try archive.files() }
  }

  @Test func paxArchivesAreRead() throws {
    var archive = Archive()
    archive.add(records: ["comment=by somebody"], kind: "g")
    archive.add(records: ["mtime=1.5", "path=b/ü=1", "size=3"])
    archive.add("b/u", Array("abc".utf8), [124: Array("00000000000\0".utf8)])
    archive.add("b/next", Array("2".utf8))
    #expect(try archive.files() == ["b/ü=1": "abc", "b/next": "2"])
    for record in ["8 path=x\n", "99 path=x\n", "x", "10 path=xyz", "12 size=-12\n", "3 \n"] {
      var damaged = Archive()
      damaged.add("x", Array(record.utf8), kind: "x")
      damaged.add("a", [])
      #expect(throws: BackupFault.self) { try damaged.files() }
    }
  }

  @Test func damagedArchivesAreRefused() throws {
    var archive = Archive()
    archive.add("a", [1])
    // The sum ends with a zero and a space that say nothing.
    for offset in 0..<Tar.blockBytes where !(154..<156).contains(offset) {
      var bad = archive
      bad.bytes[offset] ^= 1
      #expect(throws: BackupFault.self) { try bad.contents() }
    }
    for count in [1, 511, 512, 513, 1023, 1024] {
      var cut = archive
      cut.bytes = Array(cut.bytes.prefix(count))
      #expect(throws: BackupFault.self) { try cut.contents([]) }
    }
  }
}

struct ChainFoldersTests {
  private func found(_ names: [String], whole: Set<String>) throws(BackupFault) -> ChainFolders {
    try ChainFolders(among: names, place: "b/", hasManifest: { whole.contains($0) })
  }

  @Test func foldersAreTakenInTheirOrder() throws {
    let (one, two, three) = ("incremental-0001", "incremental-0002", "incremental-0003")
    let others = ["manifest.json", "incremental-1", "incremental-x", "shard-0001-0001.skb"]
    #expect(try found(others, whole: []).finished.isEmpty)
    #expect(try found(others + [two, one], whole: [one, two]).finished == [one, two])
    let cut = try found([one, two], whole: [one])
    #expect(cut.finished == [one] && cut.unfinished == two)
    // What builds on something that is missing is no end of the chain.
    #expect(throws: BackupFault.self) { try found([one, two], whole: [two]) }
    #expect(throws: BackupFault.self) { try found([one, three], whole: [one, three]) }
    #expect(throws: BackupFault.self) { try found([three], whole: []) }
  }
}
