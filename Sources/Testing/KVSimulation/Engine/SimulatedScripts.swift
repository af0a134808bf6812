import KVNode
import KVRESP
import KVRedisCommands
import KVScripts
import ShardKV

/// An engine for scripts of a few words, in place of Lua. Commands are separated by `;` and their
/// words by `,`. The last command gives the answer. `k1` is the first key and `a1` the first
/// argument. `if k1 a1` ends the script with 0 unless the key contains the argument, and
/// `unless k1` if the key is missing. `each,del,k1` calls a command for each member of a set.
///
/// A library has one function: its second line is the name, and its third the text that it returns.
package struct PlainEngine: ScriptEngine {
  package init() {}

  package func check(_ text: [UInt8]) -> CommandError? {
    text.isEmpty ? CommandError("ERR the script is empty") : nil
  }

  package func run(_ call: ScriptCall, on stage: inout ScriptStage) -> ScriptEnd {
    if let error = check(call.text) { return .invalid(error) }
    if call.part != .whole {
      let lines = call.text.split(separator: UInt8(ascii: "\n")).map { RESPReply.bulk(Array($0)) }
      guard lines.count == 3 else { return .invalid(CommandError("ERR a library has three lines")) }
      return .finished(
        call.part == .functions ? .array([.array([lines[1], .null, .array([])])]) : lines[2])
    }
    var reply = RESPReply.null
    for statement in call.text.split(separator: UInt8(ascii: ";")) {
      var words = statement.split(separator: UInt8(ascii: ",")).map { word in
        Self.value(of: Array(word), call)
      }
      if words.first == Array("if".utf8), words.count == 3 {
        let expected = words[2]
        words = [Array("get".utf8), words[1]]
        guard stage.call(words) == .bulk(expected) else { return .finished(.integer(0)) }
      } else if words.first == Array("unless".utf8), words.count == 2 {
        if stage.call([Array("get".utf8), words[1]]) == .null { return .finished(.integer(0)) }
      } else if words.first == Array("each".utf8), words.count == 3 {
        reply = stage.call([Array("smembers".utf8), words[2]])
        guard case .set(let members) = reply else { break }
        reply = .array(members.map { stage.call([words[1], $0.bulkBytes ?? []]) })
      } else {
        reply = stage.call(words)
        if reply.isError { break }
      }
    }
    return .finished(reply)
  }

  private static func value(of word: [UInt8], _ call: ScriptCall) -> [UInt8] {
    guard word.count == 2, 0x31...0x39 ~= word[1] else { return word }
    let place = Int(word[1] - 0x31)
    switch word[0] {
    case UInt8(ascii: "k"): return call.keys.dropFirst(place).first ?? []
    case UInt8(ascii: "a"): return call.arguments.dropFirst(place).first ?? []
    default: return word
    }
  }
}

extension Simulator {
  /// The thread for scripts takes some time for a batch.
  func order(_ scripts: [ScriptOrder], of host: SimulatedHost) {
    for case .run(let batch) in scripts {
      let incarnation = host.incarnation
      after(UInt64(host.background.generator.next(in: timing.background))) { [unowned self] in
        guard host.isUp, host.incarnation == incarnation else { return }
        var engine = PlainEngine()
        host.inbox.append(.scripts(batch.run(&engine)))
        scheduleTurn(host)
      }
    }
  }
}
