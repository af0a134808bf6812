import KVKeyspace
import KVRESP
import KVRedisCommands

extension CommandFunction {
  /// Commands that wait for elements. Here they try once, as in a transaction; the front of the
  /// client's node repeats them.
  static let blocking = [
    CommandFunction("blpop", "brpop") { call in
      try call.checkTimeout(call.count - 1)
      for key in call.keys where try call.elementCount(key, .list) > 0 {
        let isLeft = call.description.name == "blpop"
        let elements = try call.pop(1, from: key, isLeft ? .left : .right)
        let reply = RESPReply.array([.bulk(call.name(key))] + elements.parts)
        return elements.isExcessive ? call.refuseElement(instead: reply) : reply
      }
      return .nullArray
    },
    CommandFunction("blmove", "brpoplpush") { call in
      let (from, to) = try call.endsOfMove()
      try call.checkTimeout(call.count - 1)
      return try call.moveElement(from, to)
    },
    CommandFunction("blmpop") { call in
      try call.checkTimeout(1)
      return try call.popElements(MultiPop(call, sides: ["left", "right"], first: 2))
    },
    CommandFunction("bzpopmin", "bzpopmax") { call in
      try call.checkTimeout(call.count - 1)
      for key in call.keys where try call.elementCount(key, .sortedSet) > 0 {
        let isHighest = call.description.name == "bzpopmax"
        let members = try call.pop(1, from: key, isHighest: isHighest)
        let reply = RESPReply.array([.bulk(call.name(key))] + members.parts)
        return members.isExcessive ? call.refuseElement(instead: reply) : reply
      }
      return .nullArray
    },
    CommandFunction("bzmpop") { call in
      try call.checkTimeout(1)
      return try call.popMembers(MultiPop(call, sides: ["min", "max"], first: 2))
    },
  ]
}

extension CommandCall {
  fileprivate func checkTimeout(_ place: Int) throws(CommandError) {
    _ = try BlockingTimeout(Array(self[place]))
  }
}
