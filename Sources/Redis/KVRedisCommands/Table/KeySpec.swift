import KVCommandList
import KVRESP

/// The positions of keys among the arguments of a command, and how the command uses them.
package struct KeySpec: Hashable, Sendable {
  package enum Access: String, Hashable, Sendable {
    case readsOnly = "RO"
    case readsAndWrites = "RW"
    case overwrites = "OW"
    case removes = "RM"
    /// The argument is not a key, but decides which node gets the command.
    case none = "not_key"
  }

  /// The flags in the order in which COMMAND lists them.
  package struct Use: OptionSet, Hashable, Sendable {
    package let rawValue: UInt8
    package init(rawValue: UInt8) { self.rawValue = rawValue }

    /// The value is returned to the client or copied.
    package static let access = Use(rawValue: 1 << 0)
    package static let update = Use(rawValue: 1 << 1)
    package static let insert = Use(rawValue: 1 << 2)
    package static let delete = Use(rawValue: 1 << 3)
    /// The use depends on the other arguments.
    package static let variable = Use(rawValue: 1 << 4)

    static let names = ["access", "update", "insert", "delete", "variable_flags"]
    package var names: [String] {
      Self.names.indices.filter { rawValue >> UInt8($0) & 1 == 1 }.map { Self.names[$0] }
    }
  }

  package let access: Access
  package let use: Use
  package let rule: KeyRule
  /// Why the flags list more than the command's name suggests.
  package var notes: String?
  /// Whether Redis says that it cannot describe the positions.
  var isIndescribable = false

  /// The names of the flags, as COMMAND lists them.
  package var names: [String] { [access.rawValue] + use.names }

  func names(in request: RESPRequest) -> [String] {
    let (access, use) = flags(in: request)
    return [access.rawValue] + use.names
  }

  /// The flags for one request: SET and DELEX read the key only with GET or a condition, and
  /// BITFIELD writes it only if it has other operations than GET.
  package func flags(in request: RESPRequest) -> (access: Access, use: Use) {
    guard use.contains(.variable) else { return (access, use) }
    if option(request[0]) == "bitfield" {
      return Self.onlyGets(request)
        ? (.readsOnly, [.access]) : (.readsAndWrites, [.access, .update])
    }
    if option(request[0]) == "delex" {
      return request.count > 2 ? (.readsAndWrites, [.delete]) : (.removes, [.delete])
    }
    let reads = request.dropFirst(3).contains {
      ["get", "ifeq", "ifne", "ifdeq", "ifdne"].contains(option($0))
    }
    return reads ? (.readsAndWrites, [.access, .update]) : (.overwrites, [.update])
  }

  /// Whether a BITFIELD has only complete GETs and OVERFLOWs.
  private static func onlyGets(_ request: RESPRequest) -> Bool {
    var index = 2
    while index < request.count {
      switch option(request[index]) {
      case "get": index += 3
      case "overflow": index += 2
      default: return false
      }
    }
    return index == max(2, request.count)
  }
}

extension KeySpec {
  /// Reads a word such as `1:RW,access,update`, as `commands.txt` explains it; `nil`: it is none.
  init?(_ text: String) {
    let parts = text.split(separator: ":")
    guard parts.count == 2, case let flags = parts[1].split(separator: ",").map(String.init),
      let access = Access(rawValue: flags[0]),
      let rule = KeyRule(parts[0].drop { $0 == "?" })
    else { return nil }
    self.access = access
    use = Use.names.indices.reduce(into: []) { use, index in
      if flags.contains(Use.names[index]) { use.insert(Use(rawValue: 1 << UInt8(index))) }
    }
    self.rule = rule
    isIndescribable = text.hasPrefix("?")
  }
}

extension CommandDescription {
  /// The first key, the last key and the step for all specs with a range together, for clients that
  /// do not know key specs; 0, 0, 0 without such keys. A negative last key counts from the end,
  /// where -1 is the last argument.
  static func keyRange(_ keys: [KeySpec]) -> (first: Int, last: Int, step: Int) {
    let ranges = keys.filter { !$0.isIndescribable }.compactMap(\.rule.range)
    guard let first = ranges.first, let last = ranges.last else { return (0, 0, 0) }
    return (first.first, last.last < 0 ? last.last : last.first + last.last, first.step)
  }
}
