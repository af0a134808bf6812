import KVRedisCommands

extension Pipeline {
  /// Whether CLIENT PAUSE WRITE holds the next stage back. As in Redis, that includes PUBLISH, but
  /// not scripts whose request shows that they cannot write.
  var waitsForWritePause: Bool {
    switch (stage, tail) {
    case (.commands, _): run.contains { commands[$0].mayWrite }
    case (.tail, .commit(let transaction)): transaction.commands.contains(where: \.mayWrite)
    case (.tail, .messages(.publish, _)): true
    default: isWrite
    }
  }
}

extension KeyedCommand {
  fileprivate var mayWrite: Bool {
    guard runsScript else { return isWrite }
    if description.flags.contains(.readOnly) { return false }
    guard description.name == "eval", case let text = arguments[1], text.starts(with: "#!".utf8)
    else { return true }
    let options = String(decoding: text.prefix { $0 != 0x0A }, as: UTF8.self)
      .split(separator: " ").dropFirst()
    return !options.allSatisfy { $0.hasPrefix("flags=") }
      || !options.contains { $0.dropFirst(6).split(separator: ",").contains("no-writes") }
  }
}
