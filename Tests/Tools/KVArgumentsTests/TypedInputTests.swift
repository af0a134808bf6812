import Foundation
import KVArguments
import Testing

/// What people type, and what their editors and other programs save.
struct TypedInputTests {
  static let table = CommandLineTable(
    program: "thing", summary: "",
    flags: [
      Flag("heartbeat", value: "DURATION", help: ""), Flag("room", value: "BYTES", help: ""),
      Flag("count", value: "N", help: ""), Flag("colour", value: "NAME", help: ""),
    ], commands: [Command("go", summary: "")])

  func parsed(_ flag: String, _ value: String) throws -> ParsedCommand {
    guard case .run(let parsed) = Self.table.parse(["go", "--\(flag)", value], environment: [:])
    else { throw UsageError("not understood") }
    return parsed
  }

  @Test(arguments: [
    ("250ms", 250), ("5 s", 5_000), ("5S", 5_000), ("1.5s", 1_500), ("2min", 120_000),
    ("0.5 H", 1_800_000), ("5s\r\n", 5_000), ("\"5s\"", 5_000),
  ])
  func durations(_ text: String, _ expected: UInt64) throws {
    #expect(try parsed("heartbeat", text).milliseconds("heartbeat") == expected)
  }

  @Test func bytesMayHaveAUnitThatMeansOneThing() throws {
    for (text, expected) in [
      ("64", 64), ("64B", 64), ("1KiB", 1_024), ("2 gib", 2 << 30), ("1.5 GiB", 3 << 29),
      ("1GB", 1_000_000_000), ("1 gb", 1_000_000_000), ("16_777_216", 1 << 24),
    ] {
      #expect(try parsed("room", text).integer("room") == expected)
    }
    for text in ["1M", "1Mb", "1k", "MiB", "9999999999TiB", "-1KiB", "1.5", "1,5GiB", "1MB/s"] {
      let parsed = try parsed("room", text)
      #expect(throws: UsageError.self, "\(text)") { try parsed.integer("room") }
    }
    let count = try parsed("count", "1KiB")
    #expect(throws: UsageError.self) { try count.integer("count") }
  }

  @Test func aRateIsOfBytesASecond() throws {
    for text in ["50000000", "50MB", "50 MB/s", "50 mb/sec", "0.05GB/second", "'50MB/s'\n"] {
      #expect(try Quantity.bytes(text, isRate: true) == 50_000_000)
    }
    for text in ["50Mb/s", "50Mbit/s", "50Mbps", "50/s/s", "/s"] {
      #expect(throws: ValueError.self, "\(text)") { try Quantity.bytes(text, isRate: true) }
    }
  }

  @Test(arguments: [
    ("5", "the unit is missing, as in 5ms or 5s"), ("1,5s", "comma"), ("-1s", "negative"),
    ("5 days", "'days' is not a unit of time"), ("", "empty"), ("s", "'' is not a number"),
    ("“5s”", "U+201C, a typographic quote: type \""), ("99999999999999999999s", "too large"),
  ])
  func whatIsWrongWithADurationIsSaid(_ text: String, _ reason: String) {
    let error = #expect(throws: ValueError.self) { try Quantity.milliseconds(text) }
    #expect(error?.description.contains(reason) == true, "\(error?.description ?? "")")
  }

  @Test func quantitiesAreWrittenAsTheyAreRead() throws {
    for number in [
      0, 1, 999, 1_000, 1_024, 50_000_000, 16 << 20, 3 << 40, 5_000, 90_000, 7_200_000,
    ] {
      #expect(try Quantity.bytes(Quantity.text(bytes: number)) == number)
      let text = Quantity.text(milliseconds: UInt64(number))
      #expect(try Quantity.milliseconds(text) == UInt64(number))
    }
    #expect(Quantity.text(bytes: 16 << 20) == "16MiB")
    #expect(Quantity.text(milliseconds: 90_000) == "90s")
  }

  @Test func choicesAreReadAsTyped() throws {
    #expect(try parsed("colour", " Red\r").choice("colour", of: ["red", "blue"]) == "red")
  }

  @Test func savedTextIsTheSameInEveryEncoding() {
    let saved: [[UInt8]] = [
      Array("gehéim".utf8), Array("gehéim\r\nmore".utf8),
      [0xEF, 0xBB, 0xBF] + Array("gehéim\n".utf8),
      [0xFF, 0xFE] + "gehéim\r\n".utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] },
      [0xFE, 0xFF] + "gehéim\n".utf16.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] },
    ]
    for bytes in saved { #expect(firstLine(ofSaved: bytes) == Array("gehéim".utf8)) }
    #expect(firstLine(ofSaved: [0xFF, 0xFE]) == [])
    #expect(firstLine(ofSaved: [0x80, 0x20, 0x0A]) == [0x80, 0x20])
    #expect(trimmed("\u{FEFF} 'a b'\r\n") == "a b")
    #expect(trimmed(" \n") == "")
  }

  @Test func aMisspeltVariableIsNamedWithWhatItMayMean() {
    func warnings(_ environment: [String: String]) -> [String] {
      Self.table.warnings(environment: environment)
    }
    #expect(
      warnings(["SHARDKV_HEARTBEET": "1s", "SHARDKV_HEARTBEAT": "1s", "HOME": "/"]) == [
        "warning: the unknown variable SHARDKV_HEARTBEET is ignored: did you mean 'SHARDKV_HEARTBEAT'?"
      ])
    #expect(
      warnings(["SHARDKV_WHATEVER_THIS_IS": ""]) == [
        "warning: the unknown variable SHARDKV_WHATEVER_THIS_IS is ignored"
      ])
    #expect(warnings(["shardkv_timeout": "1s"]).first?.contains("'SHARDKV_TIMEOUT'") == true)
    #expect(
      warnings([
        "SHARDKV_SERVICE_HOST": "10.0.0.1", "SHARDKV_SERVICE_PORT_PEER": "7101",
        "SHARDKV_PORT": "tcp://10.0.0.1:7101", "SHARDKV_PORT_7101_TCP": "tcp://10.0.0.1:7101",
        "SHARDKV_PORT_7101_TCP_PROTO": "tcp", "SHARDKV_CONTROLLERS_SERVICE_HOST": "10.0.0.1",
      ]) == [])
  }

  /// Whoever adds a flag or a variable of a script adds it to the list of those that are known.
  @Test func everyVariableOfTheProjectIsKnown() throws {
    let root = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
      .deletingLastPathComponent().deletingLastPathComponent()
    var names: Set<String> = []
    for folder in [
      "Sources/shardkv-cli", "Sources/shardkv-server", "Sources/shardkv-proxy",
      "Sources/Tools/KVLocalCluster", "Sources/Tools/KVSettings", "scripts", "bench", ".ci",
      "Tests/System",
    ] {
      let start = root.appending(path: folder)
      for path in try FileManager.default.subpathsOfDirectory(atPath: start.path) {
        guard let text = try? String(contentsOf: start.appending(path: path), encoding: .utf8)
        else { continue }
        names.formUnion(text.matches(of: #/SHARDKV_[A-Z][A-Z_]*[A-Z]/#).map { String($0.0) })
        // Those of the proxy name their variables themselves.
        if folder == "Sources/shardkv-proxy" { continue }
        // A flag without a variable reads none, nor does a setting of a user: the warning is right.
        names.formUnion(
          text.matches(of: #/(?:Flag|Setting)\(\s*"([a-z-]+)"(?!.*variable: ""|, in: "users")/#).map
          {
            Flag(String($0.1), help: "").environmentName
          })
      }
    }
    #expect(names.count > 60)
    #expect(
      Self.table.warnings(environment: Dictionary(uniqueKeysWithValues: names.map { ($0, "1") }))
        == [])
  }
}
