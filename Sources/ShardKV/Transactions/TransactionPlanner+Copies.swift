import KVDataCommands
import KVRESP
import KVRedisCommands

/// Commands for which whole values travel between groups, as the payloads of DUMP.
extension TransactionPlanner {
  /// With more bytes of payloads, a command is carried out beside the event loop.
  private static var loopBytesMax: Int { 64 << 10 }

  /// RENAME, RENAMENX, COPY and MOVE, which pass the payload on without reading it.
  mutating func passOn(_ command: KeyedCommand) -> RESPReply? {
    let (arguments, name) = (command.arguments, command.description.name)
    let (source, target) = (arguments[1], arguments[2])
    let nothing = Self.withoutKeys(command)
    let isCopy = name == "copy" && arguments.last != CommandDescription.moveOption
    if isCopy, nothing.isError { return nothing }
    let replaces =
      name == "rename"
      || isCopy && (3..<arguments.count).contains { arguments.isWord("REPLACE", at: $0) }
    let exists = replaces ? .integer(0) : need("EXISTS", target)
    let deadline = need("PEXPIRETIME", source)
    guard let payload = need("DUMP", source), let deadline, let exists else { return nil }
    guard case .bulk(let bytes) = payload else { return payload.isError ? payload : nothing }
    guard exists == .integer(0) else { return .integer(0) }
    tell("RESTORE", target, Self.text(deadline), bytes, Self.options[0], Self.options[1])
    if !isCopy { tell("DEL", source) }
    return name == "rename" ? .ok : .integer(1)
  }

  /// Any other command: fetches its keys, carries it out here, and sends back what has changed.
  mutating func carryOutOnCopies(_ command: KeyedCommand) -> RESPReply? {
    var seen: Set<[UInt8]> = []
    let keys = command.keys.filter { seen.insert($0).inserted }
    let target = command.replacedKey
    let sources = keys.filter { $0 != target }
    let deadlines = need("PEXPIRETIME", ofEach: sources)
    guard let payloads = need("DUMP", ofEach: sources), let deadlines else { return nil }
    let size = payloads.reduce(0) { $0 + ReplyBudget.bytes(of: $1) }
    guard size <= Self.loopBytesMax || pass.isBesideLoop && !pass.isGuessing else {
      exhaust()
      return nil
    }
    // The groups have decided which keys exist, so none may expire here.
    let now: UInt64 = 1
    var store = ScratchStore(hasAllKeys: false)
    func run(_ words: [[UInt8]]) -> RESPReply {
      KeyedCommand(words).map { store.run($0, now: now) } ?? .null
    }
    for (key, (payload, deadline)) in zip(sources, zip(payloads, deadlines)) {
      if payload.isError { return payload }
      guard case .bulk(let bytes) = payload else { continue }
      let restored = run([Array("RESTORE".utf8), key, Self.text(deadline), bytes] + Self.options)
      if restored.isError { return restored }
    }
    let before = keys.map { store.revision(of: $0, now: now) }
    let (reply, start) = (store.run(command, now: now), cursor)
    guard command.isWrite else { return reply }
    for (key, revision) in zip(keys, before)
    where store.revision(of: key, now: now) != revision || key == target && !reply.isError {
      switch run([Array("DUMP".utf8), key]) {
      case .bulk(let bytes):
        let deadline = Self.text(run([Array("PEXPIRETIME".utf8), key]))
        tell("RESTORE", key, deadline, bytes, Self.options[0], Self.options[1])
      case .error(let text, _):
        undo(from: start)
        return .error(text)
      default: tell("DEL", key)
      }
    }
    return reply
  }

  static var options: [[UInt8]] { ["REPLACE", "ABSTTL"].map { Array($0.utf8) } }

  /// The reply of PEXPIRETIME as an argument of RESTORE.
  private static func text(_ deadline: RESPReply) -> [UInt8] {
    guard case .integer(let time) = deadline, time > 0 else { return [UInt8(ascii: "0")] }
    return Array(String(time).utf8)
  }
}

extension KeyedCommand {
  /// The target of ZUNIONSTORE and its like, whose old value does not matter unless it is a source.
  fileprivate var replacedKey: [UInt8]? {
    guard description.name.hasSuffix("store"), case let target = keys[0] else { return nil }
    return keys.dropFirst().contains(target) ? nil : target
  }
}
