import KVAccess
import KVArguments
import KVBasics
import KVShardMap

/// The type of a setting's values.
package enum SettingKind: Hashable, Sendable {
  case toggle
  case count(ClosedRange<Int>)
  /// Milliseconds.
  case duration(ClosedRange<UInt64>)
  case bytes(ClosedRange<Int>)
  /// Bytes per second.
  case rate(ClosedRange<Int>)
  case choice([String])
  /// `HOST:PORT` to listen on. Port 0 chooses a free one.
  case listenAddress
  /// `HOST:PORT[+REDISPORT]` of a replica, for other machines.
  case replicaAddress
  /// A list of `HOST:PORT`.
  case addresses
  /// A list of client addresses or networks.
  case ranges
  case text
  /// A list of texts in the given format, which the code that uses them parses.
  case texts(String)
  case path
  /// The path of a file with a secret in its first line.
  case secretFile
  /// A list of elements with their own settings.
  case tables(SettingTables)
}

/// The settings of each element of a list, such as `[[backends]]`.
package struct SettingTables: Hashable, Sendable {
  /// Their section is the name of the setting that contains the tables.
  package var settings: [Setting]
  /// One or two settings that can be written as a text, `A` or `A=B`, instead of a table. Empty:
  /// there is no such text, and so no flag.
  package var typed: [String]

  package init(_ settings: [Setting], typed: [String] = []) {
    self.settings = settings
    self.typed = typed
  }
}

/// A value of a setting. Values are equal if they mean the same, however they were written.
package enum SettingValue: Equatable, Sendable {
  case isOn(Bool)
  /// A count, milliseconds, bytes, or bytes per second.
  case number(UInt64)
  case text(String)
  case list([String])
  case tables([EffectiveSettings])
}

/// A setting, which can be given by a flag, a variable or in a file.
package struct Setting: Hashable, Sendable {
  /// The flag's name, such as `read-lease`.
  package var name: String
  /// The section in the file, such as `[raft]`.
  package var section: String
  /// The name in that section.
  package var key: String
  package var kind: SettingKind
  /// The value's name in the help, such as `HOST:PORT`.
  package var placeholder: String
  /// The default, in the format of the flag.
  package var fallback: String?
  /// An example for settings without a default.
  package var example: String?
  package var help: String
  /// Whether a reload applies a new value.
  package var isReloadable: Bool
  package var isSecret: Bool
  /// Alternative names in files, in lower case with `-`.
  package var aliases: [String] = []
  /// A duration without a unit is in seconds. In files, the name may end in `-sec` or `-ms`.
  package var isInSeconds = false
  /// `nil`: derived from the flag's name.
  package var variable: String?

  /// - Parameters:
  ///   - key: by default, the name without the section.
  ///   - placeholder: by default, the usual one for the type.
  package init(
    _ name: String, in section: String, key: String? = nil, _ kind: SettingKind,
    value placeholder: String? = nil, default fallback: String? = nil, example: String? = nil,
    isReloadable: Bool = false, isSecret: Bool = false, help: String
  ) {
    self.name = name
    self.section = section
    self.key =
      key ?? (name.hasPrefix(section + "-") ? String(name.dropFirst(section.count + 1)) : name)
    self.kind = kind
    self.placeholder = placeholder ?? kind.placeholder
    self.fallback = fallback
    self.example = example
    self.help = help
    self.isReloadable = isReloadable
    self.isSecret = isSecret || kind == .secretFile
  }

  /// The flag for a ``CommandLineTable``.
  package var flag: Flag {
    let choices = if case .choice(let choices) = kind { choices } else { [String]() }
    var flag = Flag(
      name, value: kind == .toggle ? nil : placeholder, default: fallback, choices: choices,
      variable: variable, help: help)
    flag.isSetting = true
    return flag
  }

  package var hasFlag: Bool {
    if case .tables(let tables) = kind { !tables.typed.isEmpty } else { true }
  }

  /// Parses a value from any origin and checks its range.
  /// - Parameter origin: the position for nested settings.
  package func read(
    _ text: String, from origin: SettingOrigin = .fallback
  ) throws(ValueError) -> SettingValue {
    switch kind {
    case .toggle: return .isOn(try Quantity.isOn(text))
    case .count(let range): return try number(try Quantity.count(text), in: range)
    case .bytes(let range): return try number(try Quantity.bytes(text), in: range)
    case .rate(let range): return try number(try Quantity.bytes(text, isRate: true), in: range)
    case .duration(let range):
      let isBare = isInSeconds && Double(trimmed(text)) != nil
      let time = try Quantity.milliseconds(isBare ? trimmed(text) + "s" : text)
      guard range.contains(time) else { throw ValueError("it is out of range") }
      return .number(time)
    case .choice(let choices):
      let typed = trimmed(text).lowercased()
      guard let choice = choices.first(where: { $0.lowercased() == typed }) else {
        let guess = closest(to: typed, among: choices)
        throw ValueError("it is not allowed" + (guess.map { "; did you mean '\($0)'?" } ?? ""))
      }
      return .text(choice)
    case .listenAddress, .replicaAddress, .addresses: return try address(text)
    case .texts: return .list(Endpoint.items(typed: text))
    case .ranges:
      let items = Endpoint.items(typed: text)
      guard items.allSatisfy({ AddressRange($0) != nil }) else {
        throw ValueError("it is not an address range such as 10.0.0.0/8 or ::1")
      }
      return .list(items)
    case .tables(let tables):
      var items: [EffectiveSettings] = []
      for item in Endpoint.items(typed: text) { items.append(try tables.read(item, from: origin)) }
      return .tables(items)
    case .text, .path, .secretFile:
      guard !text.isEmpty else { throw ValueError("it is empty") }
      guard !text.utf8.contains(0) else { throw ValueError("it contains the character U+0000") }
      return .text(text)
    }
  }

  private func number(_ number: Int, in range: ClosedRange<Int>) throws(ValueError) -> SettingValue
  {
    guard range.contains(number) else { throw ValueError("it is out of range") }
    return .number(UInt64(max(0, number)))
  }

  private func address(_ text: String) throws(ValueError) -> SettingValue {
    do throws(AddressError) {
      switch kind {
      case .addresses: return .list(try Endpoint.list(typed: text))
      case .replicaAddress:
        _ = try ReplicaAddress(ReplicaID(rawValue: 1), typed: text)
        return .text(text)
      default:
        let address = trimmed(text)
        guard Endpoint(address) != nil else { throw AddressError("it is not HOST:PORT") }
        return .text(address)
      }
    } catch {
      throw ValueError(error.description)
    }
  }
}

extension SettingKind {
  /// The allowed values for messages and manuals: `10ms to 1m`, `redirect or proxy`.
  package var allowed: String {
    switch self {
    case .toggle: "true or false"
    case .count(let range): "\(range.lowerBound) to \(range.upperBound)"
    case .duration(let range):
      "\(Quantity.text(milliseconds: range.lowerBound)) to "
        + Quantity.text(milliseconds: range.upperBound)
    case .bytes(let range):
      "\(Quantity.text(bytes: range.lowerBound)) to \(Quantity.text(bytes: range.upperBound))"
    case .rate(let range): SettingKind.bytes(range).allowed + " a second"
    case .choice(let choices):
      choices.count == 1
        ? choices[0] : choices.dropLast().joined(separator: ", ") + " or " + (choices.last ?? "")
    case .listenAddress: "HOST:PORT"
    case .replicaAddress: "HOST:PORT or HOST:PORT+REDISPORT"
    case .addresses: "a list of HOST:PORT"
    case .ranges: "one ADDRESS[/BITS] or a list of them"
    case .text: "a text"
    case .texts(let form): "one \(form) or a list of them"
    case .tables(let tables):
      tables.typed.isEmpty
        ? "tables" : "tables, or a list of \(tables.typedForm.joined(separator: " or "))"
    case .path, .secretFile: "the path of a file or folder"
    }
  }

  fileprivate var placeholder: String {
    switch self {
    case .toggle, .text: "TEXT"
    case .count: "N"
    case .duration: "DURATION"
    case .bytes, .rate: "BYTES"
    case .choice: "NAME"
    case .listenAddress: "HOST:PORT"
    case .replicaAddress: "HOST:PORT[+REDISPORT]"
    case .addresses: "HOST:PORT,…"
    case .path, .secretFile: "FILE"
    case .ranges: "ADDRESS[/BITS],…"
    case .texts(let form): "\(form),…"
    case .tables(let tables): "\(tables.typedForm.last ?? "TABLES"),…"
    }
  }
}
