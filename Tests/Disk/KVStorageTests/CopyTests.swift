import Foundation
import Glibc
import KVJournal
import KVStorage
import Testing

/// One for all commands: a process that is started here has all open files for a moment, and with
/// them the locks of folders that other tests are about to open again.
private final class Shell: @unchecked Sendable {
  static let shared = Result { try Shell() }

  private let lock = NSLock()
  private let process = Process()
  private let input = Pipe()
  private let output = Pipe()

  private init() throws {
    process.executableURL = URL(filePath: "/bin/sh")
    process.standardInput = input
    process.standardOutput = output
    try process.run()
  }

  /// The exit status and a line feed.
  func run(_ command: String) -> String {
    lock.withLock {
      input.fileHandleForWriting.write(Data("(set -e; \(command)) >&2; echo $?\n".utf8))
      return String(decoding: output.fileHandleForReading.availableData, as: UTF8.self)
    }
  }
}

/// Copies of folders on the file system of the tests, made by the tools that people use.
struct CopyTests {
  /// Of where these tests run; others do not tell when a file was made, and nobody can know there.
  private static let isTold: Bool = {
    guard let scratch = try? Scratch(), let folder = try? Folder(scratch.data, create: true),
      (try? folder.noteBirth()) != nil,
      let noted = try? folder.read(FileRead(name: "birth", offset: 0, count: 9))
    else { return false }
    return noted != Array("0\n".utf8)
  }()

  private func run(_ command: String) throws {
    #expect(try Shell.shared.get().run(command) == "0\n", "\(command)")
  }

  private func begin(_ path: String) throws -> Bool {
    let folder = try Folder(path, create: true)
    let isCopy = folder.copySeenAt != nil
    #expect(folder.reader.copySeenAt == folder.copySeenAt)
    try folder.noteBirth()
    return isCopy
  }

  @Test func aFolderIsNoCopyHoweverOftenItIsOpened() throws {
    let scratch = try Scratch()
    for _ in 0..<3 { #expect(try !begin(scratch.data)) }
    // As containers do at each start, and people who move a folder.
    try run("chmod -R u+rwX,g+rX '\(scratch.data)'; touch '\(scratch.data)/birth'")
    try run("mv '\(scratch.data)' '\(scratch.path)/x'; mv '\(scratch.path)/x' '\(scratch.data)'")
    #expect(try !begin(scratch.data))
  }

  @Test(
    .enabled(if: isTold),
    arguments: [
      "rm -r data; cp -a copy data", "cp -a copy/. data/", "rm -r data; mv copy data",
      "rm -r data; mkdir data; tar -C copy -c . | tar -C data -x",
    ])
  func aCopyIsNoticedOnce(command: String) throws {
    let scratch = try Scratch()
    #expect(try !begin(scratch.data))
    defer { try? run("rm -rf '\(scratch.path)/copy'") }
    try run("cd '\(scratch.path)'; cp -a data copy")
    #expect(try !begin(scratch.data))
    try run("cd '\(scratch.path)'; \(command)")
    #expect(try begin(scratch.data))
    #expect(try !begin(scratch.data))
  }

  /// Whoever wrote nonsense there did not make a copy.
  @Test(arguments: ["", "\n", "0\n", "x\n", "-5\n", String(repeating: "9", count: 90)])
  func whatSaysNothingIsNoCopy(text: String) throws {
    let scratch = try Scratch()
    _ = try begin(scratch.data)
    try Data(text.utf8).write(to: URL(filePath: scratch.data + "/birth"))
    #expect(try !begin(scratch.data))
  }
}
