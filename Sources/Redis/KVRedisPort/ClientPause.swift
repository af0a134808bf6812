import KVBasics
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVShardCommands

/// A CLIENT PAUSE, and what it holds back.
struct ClientPause: Sendable {
  /// Its end, in monotonic nanoseconds.
  var until: UInt64
  var writesOnly: Bool
  /// The scripts that the group knows, whose flags say whether they can write.
  var scripts = ScriptTexts()

  /// Whether a request must wait before the session gets it. Unlike in Redis, CLIENT UNPAUSE also
  /// ends a pause of all commands.
  func holds(_ request: RESPRequest, of session: RedisSession) -> Bool {
    if writesOnly { return request.isWord("EXEC", at: 0) && session.hasQueuedMessages }
    // The client that sends it may have to log in first.
    return session.isAuthenticated
      && !(request.isWord("CLIENT", at: 0) && request.isWord("UNPAUSE", at: 1))
  }

  /// Whether the requests before this one are answered first, because it may have to wait.
  func beginsPipeline(with request: RESPRequest, of session: RedisSession) -> Bool {
    if holds(request, of: session) { return true }
    guard writesOnly, let command = CommandTable.standard.lookUp(request) else { return false }
    return command.runsScript || Self.isWrite(command)
  }

  /// Whether the next stage of a pipeline must wait.
  func holds(_ pipeline: Pipeline) -> Bool { !writesOnly || mayWrite(pipeline) }

  /// As in Redis, PUBLISH and PFCOUNT count as writes, and SCRIPT LOAD does not.
  func mayWrite(_ pipeline: Pipeline) -> Bool {
    switch (pipeline.stage, pipeline.tail) {
    case (.commands, _): pipeline.run.contains { mayWrite(pipeline.commands[$0]) }
    case (.tail, .commit(let transaction)): transaction.commands.contains(where: mayWrite)
    case (.tail, .messages(.publish, _)): true
    case (.tail, .keyspace(.scripts(.load), _)), (.tail, .keyspace(.scripts(.flush), _)): false
    default: pipeline.isWrite
    }
  }

  private static func isWrite(_ command: CommandDescription) -> Bool {
    command.flags.contains(.write) || command.name == "pfcount"
  }

  private func mayWrite(_ command: KeyedCommand) -> Bool {
    guard command.runsScript else { return command.isWrite || Self.isWrite(command.description) }
    let script = command.arguments[1]
    let text: [UInt8]?
    switch command.description.name {
    case "fcall": return scripts.function(script)?.1.isReadOnly != true
    case "evalsha": text = SHA1(digits: script).flatMap(scripts.text(of:))
    case "eval": text = script
    default: return false
    }
    return text.flatMap { try? ScriptFlags(of: $0) }?.isReadOnly != true
  }
}
