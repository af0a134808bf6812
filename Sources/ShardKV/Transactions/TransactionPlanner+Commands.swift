import KVDataCommands
import KVRESP
import KVRedisCommands
import KVShardMap

/// Commands with keys of several groups, as steps with keys of one.
extension TransactionPlanner {
  /// - Parameter mayWait: whether the client can wait for elements.
  mutating func execute(_ command: KeyedCommand, mayWait: Bool) -> Progress {
    let progress = divide(command)
    // That is how a group answers an XREAD that has found nothing.
    if case .reply(.push) = progress, !mayWait { return .reply(.nullArray) }
    return progress
  }

  private mutating func divide(_ command: KeyedCommand) -> Progress {
    if configuration.hasOneOwner(command), !isMoveForModel(command) {
      return reply(to: command).map { .reply($0) } ?? .asked
    }
    let (keys, name) = (command.keys, command.description.name)
    if keys.isEmpty { return .reply(Self.withoutKeys(command)) }
    if command.keys.isUneven, !command.description.hasMovableKeys {
      return .reply(.error(CommandError.arity(name).text))
    }
    // Each part would notice only its own arguments. Scripts can make ones that no client could.
    if command.size.longest > Limits.valueBytesMax {
      return .reply(.error(CommandError.tooLong.text))
    }
    if let spread = SpreadCommand(command, layout: configuration.layout) {
      let replies = spread.parts.map { self.reply(to: $0) }.compactMap(\.self)
      return replies.count == spread.parts.count ? .reply(spread.join(replies)) : .asked
    }
    if command.popsFirstQueue { return popFirst(command) }
    let found: RESPReply? =
      switch name {
      case "msetnx": setIfAbsent(command)
      case "msetex": setWithExpiry(command)
      case "lmove", "blmove", "rpoplpush", "brpoplpush": moveElement(command)
      case "smove": moveMember(command.arguments[3], from: keys[0], to: keys[1])
      case "xread", "xreadgroup": readStreams(command)
      case "rename", "renamenx", "copy": passOn(command)
      case "sinter", "sintercard", "sinterstore", "sdiff", "sdiffstore", "zinter", "zintercard",
        "zinterstore", "zdiff", "zdiffstore":
        combine(command)
      case "zrangestore": storeRange(command)
      case "geosearchstore", "georadius", "georadiusbymember": storeSearch(command)
      default: carryOutOnCopies(command)
      }
    return found.map { .reply($0) } ?? .waits
  }

  /// A move within a group is divided, too, if the model must follow its element.
  private func isMoveForModel(_ command: KeyedCommand) -> Bool {
    command.facts.keyPlaces.count == 2 && isNewToModel(command)
      && ["lmove", "blmove", "rpoplpush", "brpoplpush"].contains(command.description.name)
      && command.keys[0] != command.keys[1]
  }

  /// The next steps depend on this reply only in a script.
  mutating func reply(to command: KeyedCommand) -> RESPReply? {
    pass.scriptStart == nil ? ask(command) : need(command)
  }

  /// The reply if no key exists, which is an error if the arguments are invalid.
  static func withoutKeys(_ command: KeyedCommand) -> RESPReply {
    var nothing = ScratchStore()
    return nothing.run(command, now: 0)
  }

  /// The replies to the same command on each key; `nil`: one is missing.
  mutating func need(_ name: String, ofEach keys: [[UInt8]]) -> [RESPReply]? {
    let replies = keys.map { need(name, $0) }.compactMap(\.self)
    return replies.count == keys.count ? replies : nil
  }

  private mutating func setIfAbsent(_ command: KeyedCommand) -> RESPReply? {
    guard let found = need("EXISTS", ofEach: Array(command.keys)) else { return nil }
    guard found.allSatisfy({ $0 == .integer(0) }) else {
      return found.first(where: \.isError) ?? .integer(0)
    }
    for place in command.keys.places {
      tell("SET", command.arguments[place], command.arguments[place + 1])
    }
    return .integer(1)
  }

  /// MSETEX.
  private mutating func setWithExpiry(_ command: KeyedCommand) -> RESPReply? {
    let nothing: RESPReply = Self.withoutKeys(command)
    if nothing.isError { return nothing }
    let arguments: RESPRequest = command.arguments
    var options: [[UInt8]] = Array(arguments.dropFirst(2 + 2 * command.keys.count))
    if let condition = options.map(option).first(where: { $0 == "nx" || $0 == "xx" }) {
      guard let found = need("EXISTS", ofEach: Array(command.keys)) else { return nil }
      guard found.allSatisfy({ $0 == .integer(condition == "xx" ? 1 : 0) }) else {
        return found.first(where: \.isError) ?? .integer(0)
      }
      options.removeAll { option($0) == condition }
    }
    for place in command.keys.places {
      tell(
        [Array("MSETEX".utf8), Array("1".utf8), arguments[place], arguments[place + 1]] + options)
    }
    return .integer(1)
  }

  private mutating func moveElement(_ command: KeyedCommand) -> RESPReply? {
    let nothing = Self.withoutKeys(command)
    if nothing.isError { return nothing }
    let arguments = command.arguments
    let (source, target) = (arguments[1], arguments[2])
    let namesEnds = command.description.name.hasSuffix("move")
    let isFromLeft = namesEnds && arguments.isWord("LEFT", at: 3)
    let isToLeft = !namesEnds || arguments.isWord("LEFT", at: 4)
    let (length, pop) = (need("LLEN", target), isFromLeft ? "LPOP" : "RPOP")
    // Pops find the elements of many moves in one round. A move that may be alone looks first,
    // because it then writes nothing if the source is empty.
    let isLater = pass.scriptStart == nil && pass.place > 0 && !command.isBlocking
    if isLater, length == nil { return nil }
    let popsFirst = isLater && length?.isError == false
    let end =
      popsFirst ? need(pop, source) : need("LINDEX", source, Array((isFromLeft ? "0" : "-1").utf8))
    guard let length, let end else { return nil }
    guard case .bulk(let element) = end else { return end.isError ? end : nothing }
    if length.isError { return length }
    if !popsFirst { tell(pop, source) }
    tell(isToLeft ? "LPUSH" : "RPUSH", target, element)
    return end
  }

  private mutating func moveMember(
    _ member: [UInt8], from source: [UInt8], to target: [UInt8]
  ) -> RESPReply? {
    let isMember = need("SISMEMBER", source, member)
    guard let counts = need("SCARD", ofEach: [source, target]), let isMember else { return nil }
    if counts[0] == .integer(0) { return .integer(0) }
    if let error = counts.first(where: \.isError) { return error }
    if isMember == .integer(1) {
      tell("SREM", source, member)
      tell("SADD", target, member)
    }
    return isMember
  }

  /// XREAD and XREADGROUP, stream by stream.
  private mutating func readStreams(_ command: KeyedCommand) -> RESPReply? {
    guard let options = try? StreamReadOptions(command) else { return Self.withoutKeys(command) }
    let (arguments, start) = (command.arguments, cursor)
    let head = Array(arguments[..<options.keys.lowerBound])
    let replies = options.keys.map { place in
      KeyedCommand(head + [arguments[place], arguments[options.id(place)]]).flatMap { need($0) }
    }
    var (found, ids): ([RESPReply.Pair], [RESPReply]) = ([], [])
    guard !replies.contains(nil) else { return nil }
    for case let reply? in replies {
      if case .table(let pairs) = reply { found += pairs }
      if case .push(let after) = reply { ids += after }
      guard reply.isError else { continue }
      undo(from: start)
      return reply
    }
    return !found.isEmpty ? .table(found) : ids.isEmpty ? .nullArray : .push(ids)
  }
}
