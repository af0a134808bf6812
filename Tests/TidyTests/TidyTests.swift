import Testing

/// What the compiler does not check about the files of this repository.
struct TidyTests {
  private let walls: Walls
  private let pureSources: [SourceFile]

  init() throws {
    let declared = Rules.declaredTargets(try Repository.file("Package.swift"))
    let walls = Walls(
      table: try Repository.file("docs/internals/architecture.md").text,
      imports: Dictionary(uniqueKeysWithValues: declared.map { ($0.name, Set($0.uses)) }))
    self.walls = walls
    pureSources = Repository.sources.filter { walls.isPure($0.target) }
  }

  @Test func theFilesAreHere() {
    #expect(Repository.sources.count > 50)
    #expect(Repository.tests.count > 20)
    #expect(pureSources.count > 50)
  }

  @Test func everyImportIsAllowed() {
    expectNone(Repository.sources.flatMap { Rules.imports($0, walls: walls) })
  }

  @Test func theManifestDeclaresOnlyWhatIsImported() throws {
    let declared = Rules.declaredTargets(try Repository.file("Package.swift"))
    #expect(declared.count > 10)
    for target in declared {
      #expect(walls.allowed(target.name) != nil, "\(target.name) is not in the architecture")
      // Otherwise its effects could reach the system through the other target.
      let acting = target.uses.filter { walls.isPure(target.name) && walls.acting[$0] != nil }
      #expect(acting.isEmpty, "\(target.name) is pure, and must not depend on \(acting)")
      let imported = Repository.sources.filter { $0.target == target.name }
        .flatMap { $0.code.compactMap(Rules.importedModule) }
      let unused = Set(target.uses).subtracting(imported).sorted()
      #expect(unused.isEmpty, "\(target.name) imports nothing of \(unused)")
    }
    let folders = Set(Repository.sources.map(\.target))
    #expect(folders.subtracting(declared.map(\.name)).isEmpty)
  }

  /// A reader sees the architecture at a glance.
  @Test func theTopOfTheTreeIsShort() {
    let top = Set(Repository.sources.compactMap { $0.path.split(separator: "/").dropFirst().first })
    #expect(
      Set(top.map(String.init)).subtracting(SourceFile.folders) == [
        "Raft", "ShardCtrler", "ShardKV", "KVClient", "shardkv-server", "shardkv-cli",
        "shardkv-proxy", "shardkv-sim",
      ])
  }

  /// An application cannot have a target with the name of one of ours.
  @Test func librariesInFoldersHaveThePrefix() {
    let others = walls.layers.keys.filter { !$0.contains(#/^C?KV|^shardkv-|-fuzz$/#) }
    #expect(others.sorted() == ["Raft", "ShardCtrler", "ShardKV"])
  }

  @Test func targetsImportNothingFromHigherLayers() throws {
    for target in Rules.declaredTargets(try Repository.file("Package.swift")) {
      let own = try #require(walls.layers[target.name], "\(target.name) has no layer")
      let highest = ["KVClient": 2, "shardkv-cli": 4][target.name] ?? own
      let above = target.uses.filter { walls.layers[$0] ?? .max > highest }
      #expect(above.isEmpty, "\(target.name) uses \(above)")
    }
  }

  @Test func testsAreInTheFolderOfTheirSubject() {
    let inFolders = Set(
      Repository.tests.compactMap { $0.path.prefixMatch(of: #/Tests(/\w+/KV\w+)Tests//#)?.1 })
    #expect(inFolders.count > 20)
    #expect(inFolders.filter { !Repository.exists("Sources\($0)") } == [])
  }

  @Test func everyTypeHasANameOfItsOwn() {
    expectNone(Rules.repeatedTypes(Repository.sources))
  }

  @Test func pureTargetsAreDeterministic() {
    expectNone(pureSources.flatMap(Rules.forbiddenWords))
    expectNone(pureSources.flatMap(Rules.unsortedLoops))
  }

  @Test func nothingIsForced() {
    expectNone(Repository.sources.flatMap(Rules.forcing))
  }

  @Test func filesFunctionsAndLinesAreShort() {
    let files = Repository.sources + Repository.tests
    expectNone(files.flatMap(Rules.longLines))
    expectNone(files.flatMap(Rules.longFile))
    expectNone(files.flatMap(Rules.longFunctions))
  }

  @Test func nothingIsLeftOver() throws {
    let files = try Repository.sources + Repository.tests + Repository.texts
    expectNone(files.flatMap(Rules.leftovers))
  }

  @Test func testsUseSimulatedTimeAndOneFramework() {
    expectNone(Repository.tests.flatMap(Rules.sleeps))
    expectNone(Repository.tests.flatMap(Rules.needlessSuites))
    for file in Repository.tests {
      #expect(!file.code.contains { Rules.importedModule($0) == "XCTest" }, "\(file.path)")
    }
  }

  @Test func noTestPassesOnAnUnexpectedValue() {
    expectNone(Repository.tests.flatMap(Rules.silentExits))
  }

  private func expectNone(_ findings: [String], at location: SourceLocation = #_sourceLocation) {
    guard !findings.isEmpty else { return }
    Issue.record("\(findings.joined(separator: "\n"))", sourceLocation: location)
  }
}
