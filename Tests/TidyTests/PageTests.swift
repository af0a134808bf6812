import Foundation
import Testing

/// What the pages name must exist.
struct PageTests {
  private let pages: [SourceFile]

  init() throws { pages = try Repository.texts.filter { $0.path.hasSuffix(".md") } }

  @Test func linksLeadToFilesAndSections() {
    let broken = pages.flatMap { page in
      Pages.brokenLinks(page) { path in
        pages.first { $0.path == path }?.text ?? (Repository.exists(path) ? "" : nil)
      }
    }
    #expect(broken.isEmpty, "\(broken.joined(separator: "\n"))")
  }

  @Test func theIndexNamesEveryPage() throws {
    let index = try Repository.file("docs/README.md").text
    let missing = pages.map(\.path).filter {
      $0.hasPrefix("docs/") && $0 != "docs/README.md" && !index.contains("(\($0.dropFirst(5)))")
    }
    #expect(missing == [])
  }

  /// Messages, help texts, alerts and comments send people to pages.
  @Test func pagesThatOtherFilesNameExist() throws {
    let files =
      try Repository.sources + Repository.texts
      + Repository.files(under: "Sources", endings: ["html"])
      + Repository.files(under: "Packaging", endings: ["yml", "yaml"])
    let named = files.flatMap(\.lines).filter { strstr($0, "docs/") != nil }
      .flatMap { $0.matches(of: #/(?:^|[^/\w])(docs/[\w/-]+\.md)/#).map { String($0.1) } }
    #expect(named.count > 30)
    #expect(Set(named).filter { !Repository.exists($0) } == [])
  }

  @Test func scriptsThatPagesNameExist() {
    let files = pages.flatMap { $0.text.matches(of: #/(?:scripts|Tests/System)/[\w/-]+\.\w+/#) }
    #expect(files.count > 30)
    #expect(Set(files.map { String($0.0) }).filter { !Repository.exists($0) } == [])
    let tests = pages.flatMap { $0.text.matches(of: #/Tests/System/run [^`#\n]*?(\w+/\w+\.py)/#) }
    #expect(!tests.isEmpty)
    #expect(tests.map(\.1).filter { !Repository.exists("Tests/System/\($0)") } == [])
  }

  private static let declared = {
    var types: Set<String> = []
    var members: Set<String> = []
    for line in (Repository.sources + Repository.tests).flatMap(\.code) {
      let words = Rules.words(line)
      for (keyword, name) in zip(words, words.dropFirst()) {
        if ["struct", "class", "enum"].contains(keyword) { types.insert(name) }
        if ["func", "var", "case"].contains(keyword) { members.insert(name) }
      }
    }
    return (types, members)
  }()

  /// Readers search the source for these names: steps of a path, and tests of a guarantee.
  @Test(arguments: [
    ("docs/internals/architecture.md", 40),
    ("docs/reference/guarantees.md", 20), ("docs/reference/compatibility.md", 1),
  ])
  func namedDeclarationsExist(page: String, least: Int) throws {
    let (types, members) = Self.declared
    let names = try Repository.file(page).text.matches(of: #/`([A-Z]\w+)\.(\w+)`/#)
      .filter { $0.2 != "swift" }
    #expect(names.count > least)
    for name in names {
      #expect(types.contains(String(name.1)) && members.contains(String(name.2)), "\(name.0)")
    }
  }

  @Test(arguments: ["key2shard", "ErrWrongGroup", "ErrWrongLeader", "canServe"])
  func theNamesOfTheClassicDesignAreInTheSource(name: String) {
    #expect(Repository.sources.contains { $0.text.contains(name) })
  }
}
