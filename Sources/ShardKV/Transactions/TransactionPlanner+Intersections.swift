import KVDataCommands
import KVRESP
import KVRedisCommands

extension TransactionPlanner {
  /// With more members in the smallest set, all sets are copied, and intersected beside the loop.
  private static var probedMax: Int64 { 10_000 }

  /// SINTER and its variants. Only the smallest set travels, and the others are asked for its
  /// members.
  mutating func intersect(_ command: KeyedCommand) -> RESPReply? {
    let nothing = Self.withoutKeys(command)
    if nothing.isError { return nothing }
    let sources = Array(command.keys.dropFirst(command.isWrite ? 1 : 0))
    guard let replies = need("SCARD", ofEach: sources) else { return nil }
    var smallest = (count: Int64.max, key: [UInt8]())
    for (key, reply) in zip(sources, replies) {
      guard case .integer(let count) = reply else { return reply }
      if count < smallest.count { smallest = (count, key) }
    }
    guard smallest.count <= Self.probedMax else { return carryOutOnCopies(command) }
    let found = smallest.count == 0 ? .set([]) : need("SMEMBERS", smallest.key)
    guard case .set(let elements)? = found else { return found }
    let members = elements.compactMap { if case .bulk(let name) = $0 { name } else { nil } }
    let probes = sources.filter { $0 != smallest.key && !members.isEmpty }.map { key in
      KeyedCommand([Array("SMISMEMBER".utf8), key] + members).flatMap { need($0) }
    }
    var isCommon = members.map { _ in true }
    for probe in probes {
      guard case .array(let flags)? = probe else { return probe }
      isCommon = zip(isCommon, flags).map { $0 && $1 == .integer(1) }
    }
    return finish(command, common: zip(members, isCommon).filter(\.1).map(\.0))
  }

  /// Carries the command out with one key for all, which has the common members.
  private mutating func finish(_ command: KeyedCommand, common: [[UInt8]]) -> RESPReply {
    var store = ScratchStore()
    func run(_ words: [[UInt8]]) -> RESPReply {
      KeyedCommand(words).map { store.run($0, now: 1) } ?? .null
    }
    var (words, key) = (Array(command.arguments), command.keys[0])
    for place in command.keys.places { words[place] = key }
    if !common.isEmpty { _ = run([Array("SADD".utf8), key] + common) }
    guard command.isWrite else { return run(words) }
    switch run([Array("DUMP".utf8), key]) {
    case .bulk(let bytes):
      tell([Array("RESTORE".utf8), key, Array("0".utf8), bytes] + Self.options)
    case .null: tell("DEL", key)
    case let error: return error
    }
    return .integer(Int64(common.count))
  }
}
