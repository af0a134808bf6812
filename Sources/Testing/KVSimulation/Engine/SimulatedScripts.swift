import KVBasics
import KVNode
import KVRESP
import KVRedisCommands
import KVScripts
import ShardKV

/// An engine for scripts of a few words, in place of Lua. Commands are separated by `;` and their
/// words by `,`. The last command gives the answer. `k1` is the first key and `a1` the first
/// argument. `if k1 a1` ends the script with 0 unless the key contains the argument, and
/// `unless k1` if the key is missing. `each,del,k1` calls a command for each member of a set.
/// `work,500` takes 500 ms.
///
/// A library has one function: its second line is the name, and its third the text that it returns.
package struct PlainEngine: ScriptEngine {
  /// The time that its scripts have taken, in nanoseconds.
  private(set) var elapsed: UInt64 = 0
  /// When it gets an order to stop or yield, in nanoseconds since the beginning.
  var (stopAt, yieldAt) = (UInt64.max, UInt64.max)

  package init() {}

  package var isAskedToYield: Bool { elapsed >= yieldAt }

  package func check(_ text: [UInt8]) -> CommandError? {
    text.isEmpty ? CommandError("ERR the script is empty") : nil
  }

  package mutating func run(_ call: ScriptCall, on stage: inout ScriptStage) -> ScriptEnd {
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
      if words.first == Array("work".utf8), words.count == 2 {
        if let end = work(
          milliseconds: UInt64(String(decoding: words[1], as: UTF8.self)) ?? 0, &stage)
        {
          return end
        }
      } else if words.first == Array("if".utf8), words.count == 3 {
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
        let isLast = statement.endIndex == call.text.endIndex
        reply = stage.call(request: RESPRequest(words), usesReply: isLast)
        if reply.isError { break }
      }
    }
    return .finished(reply)
  }

  /// - Returns: how the script ends, if it is interrupted.
  private mutating func work(milliseconds: UInt64, _ stage: inout ScriptStage) -> ScriptEnd? {
    let end = elapsed + milliseconds * nanosecondsPerMillisecond
    if stage.mustEnd(isAskedToYield: yieldAt < min(end, stopAt)) {
      if yieldAt < end { elapsed = max(elapsed, yieldAt) }
      return .finished(.null)
    }
    elapsed = max(elapsed, min(end, stopAt))
    return stopAt < end ? .ended(.scriptKilled) : nil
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

/// A batch that a simulated thread has.
struct SimulatedBatch {
  let batch: ScriptBatch
  /// When the thread begins, in simulated nanoseconds.
  let begin: UInt64
  var engine = PlainEngine()
}

extension Simulator {
  /// The threads for scripts take some time for a batch.
  func order(_ scripts: [ScriptOrder], of host: SimulatedHost) {
    for order in scripts {
      switch order {
      case .run(let batch):
        let delay = UInt64(host.background.generator.next(in: timing.background))
        host.scripts[batch.number] = SimulatedBatch(batch: batch, begin: now + delay)
        finish(batch.number, of: host, after: delay)
      case .stop(let number), .yield(let number):
        guard let begin = host.scripts[number]?.begin else { continue }
        let elapsed = now - min(now, begin)
        if case .stop = order {
          host.scripts[number]?.engine.stopAt = elapsed
        } else {
          host.scripts[number]?.engine.yieldAt = elapsed
        }
        if now >= begin { finish(number, of: host, after: 0) }
      }
    }
  }

  /// Runs a batch from its beginning with the orders so far, and reports it if it has ended by now.
  private func finish(_ number: UInt64, of host: SimulatedHost, after delay: UInt64) {
    let incarnation = host.incarnation
    after(delay) { [unowned self] in
      guard host.isUp, host.incarnation == incarnation, var running = host.scripts[number] else {
        return
      }
      let results = running.batch.run(&running.engine)
      let end = running.begin + running.engine.elapsed
      guard now >= end else { return finish(number, of: host, after: end - now) }
      host.scripts[number] = nil
      host.inbox.append(.scripts(results))
      scheduleTurn(host)
    }
  }
}
