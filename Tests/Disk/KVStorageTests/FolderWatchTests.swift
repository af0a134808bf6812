import Glibc
import KVJournal
import Testing

@testable import KVStorage

/// Data folders that disappear while they are open.
struct FolderWatchTests {
  /// A folder with the files by which it is recognized.
  private static func make(_ path: String) throws -> Folder {
    let folder = try Folder(path, create: true)
    try folder.perform([.create(FileNames.identity), .create(FileNames.identityCopy)])
    return folder
  }

  @Test func folderIsLostWhenItsFilesAreDeleted() throws {
    let scratch = try Scratch()
    let folder = try Self.make(scratch.data)
    let watch = try #require(FolderWatch(scratch.data))
    #expect(!watch.isLost)
    try folder.perform(.remove(FileNames.identity))
    #expect(!watch.isLost, "recovery restores it from its copy")
    try folder.perform(.remove(FileNames.identityCopy))
    #expect(watch.isLost)
  }

  @Test func aFileIsDeletedIfItHasExistedAndIsStillNeeded() {
    var record = FileWatch.Record()
    let rounds: [([String: Bool], [String])] = [
      (["new": false, "old": true, "log": true], ["new", "old", "log"]),
      (["new": false, "old": false, "log": true], ["new", "old", "log"]),
      (["new": false, "old": false, "log": false], ["new", "log"]),
      (["new": false, "log": false], ["new", "log"]),
    ]
    #expect(rounds.map { record.take($0, needed: $1) } == [nil, nil, nil, "log"])
  }

  @Test(arguments: [
    FileEffect.remove("wal-1.log"), .rename("copy", to: "wal-1.log"),
    .truncate("wal-1.log", size: 1),
  ])
  func aSegmentIsLostIfSomebodyChangesIt(effect: FileEffect) throws {
    let scratch = try Scratch()
    let folder = try Self.make(scratch.data)
    let names = ["wal-1.log", "snap-1"]
    for name in names + ["copy", "new"] {
      try folder.perform([.create(name), .write(name, offset: 0, bytes: [1, 2, 3])])
    }
    var inspector = FileWatch.Inspector(scratch.data)
    #expect(inspector.inspect(names) == ["wal-1.log": true, "snap-1": true])
    try folder.perform([effect, .rename("new", to: "snap-1")])
    #expect(inspector.inspect(names) == ["wal-1.log": false, "snap-1": true])
    #expect(inspector.inspect([]).isEmpty)
  }

  @Test func folderIsLostWhenAnotherIsInItsPlace() throws {
    let scratch = try Scratch()
    _ = try Self.make(scratch.data)
    let watch = try #require(FolderWatch(scratch.data))
    let moved = scratch.path + "/moved"
    #expect(rename(scratch.data, moved) == 0)
    #expect(watch.isLost)
    _ = try Self.make(scratch.data)
    #expect(watch.isLost)
    for name in [FileNames.identity, FileNames.identityCopy, Folder.lockName] {
      unlink("\(moved)/\(name)")
    }
    rmdir(moved)
    #expect(FolderWatch(moved) == nil)
  }
}
