import KVBasics
import KVClerk
import KVRESP
import KVShardMap
import KVSimulation
import KVWire
import Testing

/// Three groups with Redis ports, for scenarios about the state that they share.
struct SharedStateLab {
  static let groups: [GroupID] = [GroupID(1), GroupID(2), GroupID(3)]

  let lab: LabCluster
  private let client: LabRedisClient

  /// - Parameter members: how many of the groups have joined.
  init(
    members: Int, replicas: Int = 1, level: FeatureLevel = .newest, redirects: Bool = false,
    seed: UInt64 = 1
  ) throws {
    let joined = Array(Self.groups.prefix(members))
    lab = try LabCluster.with(groups: Self.groups, members: joined, seed: seed) {
      ($0.redis, $0.programLevel, $0.controllers) = (redirects ? .redirect : .proxy, level, 1)
      $0.groups = Self.groups.map { ($0, replicas) }
    }
    client = lab.makeRedisClient()
    try settle()
  }

  func settle() throws { try lab.awaitShards(of: Self.groups) }

  func control(_ command: ControlCommand) throws {
    try lab.control(command)
    try settle()
  }

  /// Loads a library with one function of the same name, which returns `result`.
  static func load(_ name: String, _ result: String, replaces: Bool = true) -> [String] {
    ["FUNCTION", "LOAD"] + (replaces ? ["REPLACE"] : []) + [
      "#!lua name=\(name)\n\(name)\n\(result)"
    ]
  }

  /// Sends a request once, to the first server of a group; groups count from 1.
  func send(_ words: [String], at group: Int) throws -> RESPReply {
    var answer: LabRedisClient.Answer?
    client.address = lab.servers(of: Self.groups[group - 1])[0].member.redis
    client.begin(words: words) { answer = $0 }
    try lab.require("an answer") { answer != nil }
    guard case .reply(let reply)? = answer else { throw LabFailure("the connection has ended") }
    return reply
  }

  /// Sends requests that must succeed.
  func run(_ requests: [String]..., at group: Int = 1) throws {
    for words in requests {
      if case .error(let text, _) = try send(words, at: group) {
        throw LabFailure("\(words.prefix(2)): \(String(decoding: text, as: UTF8.self))")
      }
    }
  }

  /// A key of each shard.
  var keys: [String] {
    let names = (0..<100).map { "k\($0)" }
    return (0..<4).compactMap { shard in
      names.first { lab.settings.layout.shard(of: Array($0.utf8)).index == shard }
    }
  }

  /// The different results of a function in all shards, with `none` where it does not exist.
  func results(of name: String, at group: Int = 1) throws -> Set<String> {
    client.address = lab.servers(of: Self.groups[group - 1])[0].member.redis
    return Set(
      try keys.map { key in
        switch try client.ask("FCALL \(name) 1 \(key)") {
        case .bulk(let text): String(decoding: text, as: UTF8.self)
        case let reply where reply == .error("ERR Function not found"): "none"
        case let other: "\(other)"
        }
      })
  }

  func notifications(at group: Int) throws -> RESPReply? {
    guard
      case .array(let pair) = try send(["CONFIG", "GET", "notify-keyspace-events"], at: group)
    else { return nil }
    return pair.last
  }

  /// Restarts a group with clocks that are an hour ahead.
  func advanceClocks(of group: GroupID) throws {
    lab.stop(group)
    for server in lab.servers(of: group) { server.host.clock.wallOffset += 3_600_000 }
    lab.start(group)
    try lab.run(milliseconds: 4_000)
  }

  /// Gives members the newest program, and confirms its feature level.
  func upgrade(_ groups: [GroupID]) throws {
    for group in groups {
      for server in lab.servers(of: group) { lab.upgrade(server) }
      let raise = ClerkOperation.membership(
        group, try lab.query().groups[group], .raise(to: .newest))
      guard case .reply(.done) = try lab.makeClient().outcome(of: raise) else {
        throw LabFailure("group \(group) was not raised")
      }
    }
  }
}
