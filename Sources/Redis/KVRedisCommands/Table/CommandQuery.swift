import KVBasics
import KVCommandList
import KVRESP

/// COMMAND and its subcommands: requests for the command table.
package enum CommandQuery: Equatable, Sendable {
  case all
  case count
  /// Information about these commands; empty: about all.
  case info([[UInt8]])
  case docs([[UInt8]])
  case list(Filter?)
  /// The keys of a request, which begins with its name.
  case keys(of: RESPRequest, withFlags: Bool)

  package enum Filter: Hashable, Sendable {
    /// LIST FILTERBY MODULE; there are no modules.
    case module
    case category([UInt8])
    case pattern([UInt8])

    /// - Parameter arguments: those of COMMAND LIST; `nil`: there are none.
    init?(_ arguments: [[UInt8]]) throws(CommandError) {
      if arguments.isEmpty { return nil }
      guard arguments.count == 3, option(arguments[0]) == "filterby" else { throw .syntax }
      switch option(arguments[1]) {
      case "module": self = .module
      case "aclcat": self = .category(arguments[2])
      case "pattern": self = .pattern(arguments[2])
      default: throw .syntax
      }
    }
  }

  package func reply(_ table: CommandTable) -> RESPReply {
    switch self {
    case .all, .info([]): return .array(table.commands.map(\.infoReply))
    case .count: return .integer(Int64(table.commands.count))
    case .info(let names):
      return .array(names.map { table.command(named: $0)?.infoReply ?? .null })
    case .docs(let names):
      let commands = names.isEmpty ? table.commands : names.compactMap(table.command(named:))
      return .map(commands.map(\.docsReply))
    case .list(let filter): return .array(Self.names(table, filter).map { .bulk($0) })
    case .keys(let request, let withFlags): return Self.keys(table, request, withFlags)
    }
  }

  private static func names(_ table: CommandTable, _ filter: Filter?) -> [String] {
    let all = table.commands.flatMap { [$0] + $0.subcommands }
    switch filter {
    case nil: return all.map(\.name)
    case .module: return []
    case .category(let wanted):
      return all.filter { $0.categories.names.contains(option(wanted)) }.map(\.name)
    case .pattern(let text):
      let pattern = GlobPattern(text.map(asciiLowercased))
      return all.map(\.name).filter { pattern.matches(Array($0.utf8)) }
    }
  }

  private static func keys(_ table: CommandTable, _ request: RESPRequest, _ withFlags: Bool)
    -> RESPReply
  {
    guard let command = table.lookUp(request) else {
      return .error("ERR Invalid command specified")
    }
    guard command.keys.contains(where: { $0.access != .none }) else {
      return .error("ERR The command has no key arguments")
    }
    guard command.accepts(argumentCount: request.count) else {
      return .error("ERR Invalid number of arguments specified for command")
    }
    guard withFlags else { return .array(command.keys(in: request).map { .bulk($0) }) }
    return .array(
      command.keys.flatMap { spec in
        let names = spec.names(in: request).map { RESPReply.simple($0) }
        return spec.rule.places(in: request).map {
          RESPReply.array([.bulk(request[$0]), .set(names)])
        }
      })
  }
}

extension KeySpec {
  fileprivate var reply: RESPReply {
    func map(_ pairs: [(String, RESPReply)]) -> RESPReply {
      .map(pairs.map { RESPReply.Pair(.bulk($0.0), $0.1) })
    }
    func step(_ type: String, _ spec: [(String, Int)], word: [UInt8]? = nil) -> RESPReply {
      let word = word.map { [("keyword", RESPReply.bulk($0))] } ?? []
      let numbers = spec.map { ($0.0, RESPReply.integer(Int64($0.1))) }
      return map([("type", .bulk(type)), ("spec", map(word + numbers))])
    }
    let begin =
      switch rule.begin {
      case _ where isIndescribable: step("unknown", [])
      case .place(let place): step("index", [("index", place)])
      case .word(let word, let from): step("keyword", [("startfrom", from)], word: word)
      }
    let find =
      switch rule.extent {
      case _ where isIndescribable: step("unknown", [])
      case .range(let last, let each):
        step("range", [("lastkey", last), ("keystep", each), ("limit", 0)])
      case .half: step("range", [("lastkey", -1), ("keystep", 1), ("limit", 2)])
      case .counted(let size):
        step("keynum", [("keynumidx", 0), ("firstkey", 1), ("keystep", size)])
      }
    let note = notes.map { [("notes", RESPReply.bulk($0))] } ?? []
    return map(
      note + [
        ("flags", .set(names.map { .simple($0) })), ("begin_search", begin), ("find_keys", find),
      ])
  }
}

extension CommandDescription {
  /// The answer to COMMAND INFO.
  var infoReply: RESPReply {
    .array([
      .bulk(name), .integer(Int64(arity)), .set(flags.names.map { .simple($0) }),
      .integer(Int64(keyRange.first)), .integer(Int64(keyRange.last)),
      .integer(Int64(keyRange.step)), .set(categories.names.map { .simple("@\($0)") }),
      .set(tips.map { .bulk($0.rawValue) }), .set(keys.map(\.reply)),
      .set(subcommands.map(\.infoReply)),
    ])
  }

  fileprivate var docsReply: RESPReply.Pair {
    var pairs = [
      RESPReply.Pair(.bulk("summary"), .bulk(summary)),
      RESPReply.Pair(.bulk("since"), .bulk(since)),
      RESPReply.Pair(.bulk("group"), .bulk(group.rawValue)),
      RESPReply.Pair(.bulk("complexity"), .bulk(complexity)),
    ]
    if deprecation != nil || isInternal {
      let flags = (deprecation == nil ? [] : ["deprecated"]) + (isInternal ? ["syscmd"] : [])
      pairs.append(.init(.bulk("doc_flags"), .set(flags.map { .simple($0) })))
    }
    if let deprecation {
      pairs.append(.init(.bulk("deprecated_since"), .bulk(deprecation.since)))
      pairs.append(.init(.bulk("replaced_by"), .bulk(deprecation.by)))
    }
    if !subcommands.isEmpty {
      pairs.append(.init(.bulk("subcommands"), .map(subcommands.map(\.docsReply))))
    }
    return .init(.bulk(name), .map(pairs))
  }

  /// The answer to HELP of a command with subcommands.
  package var helpReply: RESPReply {
    var lines = ["\(name.uppercased()) <subcommand> [<argument> ...]. Subcommands are:"]
    for subcommand in subcommands {
      lines.append(String(subcommand.name.dropFirst(name.utf8.count + 1)).uppercased())
      lines.append("    \(subcommand.summary)")
    }
    return .array(lines.map { .simple($0) })
  }
}
