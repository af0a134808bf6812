import KVCommandList
import KVRESP
import KVRedisCommands

extension ProxyCommandTable {
  /// Reads a server's answer to COMMAND in RESP2; `nil` if it is not a list of commands. Servers
  /// before 7.0 report neither key specifications nor policies, so these come from ``standard``.
  init?(_ reply: RESPReply) {
    let known = Dictionary(grouping: Self.standard.commands, by: \.container)
    let commands = reply.elements.prefix(Self.commandsMax).flatMap { element -> [ProxyCommand] in
      guard let command = ProxyCommand(element) else { return [] }
      let parts = element.elements
      guard parts.count >= 10 else { return known[command.container] ?? [command] }
      return [command] + parts[9].elements.compactMap { ProxyCommand($0) }
    }
    guard !commands.isEmpty else { return nil }
    self.init(commands)
  }

  private static let commandsMax = 4_096
}

extension ProxyCommand {
  fileprivate init?(_ reply: RESPReply) {
    let parts = reply.elements
    guard parts.count >= 6, let name = parts[0].text?.lowercased(), let arity = parts[1].number
    else { return nil }
    var keys: [KeyRule] = []
    var tips: [CommandDescription.Tip] = []
    if parts.count >= 10 {
      tips = parts[7].elements.compactMap { $0.text.flatMap { .init(rawValue: $0) } }
      keys = parts[8].elements.compactMap { KeyRule($0) }
      // Redis does not report the other keys of SORT. Those of BY and GET are patterns, which a
      // cluster refuses unless they are in the same slot.
      if name == "sort" {
        let word = Array("STORE".utf8)
        keys.append(KeyRule(begin: .word(word, from: 2), extent: .range(last: 0, step: 1)))
      }
    } else if let first = parts[3].number, first > 0, let last = parts[4].number {
      let distance = last < 0 ? last : last - first
      keys = [
        KeyRule(
          begin: .place(first), extent: .range(last: distance, step: parts[5].number ?? 1))
      ]
    }
    self.init(
      name: name, arity: arity, flags: .init(names: parts[2].elements.compactMap(\.text)),
      keys: keys, tips: tips)
  }
}

extension KeyRule {
  fileprivate init?(_ reply: RESPReply) {
    guard let begin = reply["begin_search"], let find = reply["find_keys"],
      let beginning = begin["spec"], let extent = find["spec"]
    else { return nil }
    let start: Begin
    switch begin["type"]?.text {
    case "index": start = .place(beginning["index"]?.number ?? 0)
    case "keyword":
      let word = beginning["keyword"]?.text?.uppercased() ?? ""
      start = .word(Array(word.utf8), from: beginning["startfrom"]?.number ?? 1)
    default: return nil
    }
    switch find["type"]?.text {
    case "range":
      let last = extent["lastkey"]?.number ?? 0
      let isHalf = last == -1 && extent["limit"]?.number == 2
      self.init(
        begin: start,
        extent: isHalf ? .half : .range(last: last, step: extent["keystep"]?.number ?? 1))
    case "keynum":
      self.init(begin: start, extent: .counted(step: max(1, extent["keystep"]?.number ?? 1)))
    default: return nil
    }
  }
}

extension RESPReply {
  fileprivate var elements: [RESPReply] {
    switch self {
    case .array(let elements), .set(let elements): elements
    default: []
    }
  }

  fileprivate var text: String? {
    switch self {
    case .simple(let text), .bulk(let text): String(decoding: text, as: UTF8.self)
    default: nil
    }
  }

  fileprivate var number: Int? {
    if case .integer(let number) = self { Int(Int32(clamping: number)) } else { nil }
  }

  /// The value for a key of a map, in the form that RESP2 uses for maps.
  fileprivate subscript(key: String) -> RESPReply? {
    let elements = elements
    for place in stride(from: 0, to: elements.count - 1, by: 2) where elements[place].text == key {
      return elements[place + 1]
    }
    return nil
  }
}
