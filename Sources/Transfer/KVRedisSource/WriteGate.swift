import KVBasics
import KVLiveCopy
import KVRESP

/// Stops and resumes the writes of one master for a cut-over, and knows in which state it is.
package final class WriteGate {
  /// How long the writers are paused while the last changes are copied. If the command dies, this
  /// pause ends by itself.
  package static let briefMilliseconds: UInt64 = 10_000
  private static let dayMilliseconds: UInt64 = 86_400_000

  package let connection: RedisConnection
  private let master: SourceMaster
  /// `nil`: the server does not let this user read and change its settings.
  private let fence: WriteFence?
  /// Before Redis 7, scripts write regardless of the fence.
  private let fencesScripts: Bool
  /// What is in force at the server. A command counts from when it is sent until it is refused.
  private var isFenced: Bool
  private var pauseMilliseconds: UInt64 = 0
  private var hasUnpaused = false

  /// Finds out what the server allows, and changes nothing. Throws if it is no master.
  package init(_ master: SourceMaster, of source: RedisSource) throws(SourceError) {
    (self.master, connection) = (master, try source.connect(to: master))
    guard try connection.information("replication")["role"] == "master" else {
      throw SourceError(
        "\(master.address) is a replica: the cut-over needs the URL of its master",
        isPermanent: true)
    }
    let version = try connection.information("server")["redis_version"] ?? ""
    fencesScripts = Int(version.prefix { $0 != "." }) ?? 0 >= 7
    if let replicas = try Self.changeable(WriteFence.replicasName, at: connection),
      let lag = try Self.changeable(WriteFence.lagName, at: connection)
    {
      fence = WriteFence(replicas: replicas, lag: lag)
    } else {
      fence = nil
    }
    isFenced = fence?.wasRaised ?? false
  }

  /// The value of a setting; `nil`: it cannot be read, or not be set to that same value.
  private static func changeable(_ name: String, at server: RedisConnection) throws(SourceError)
    -> Int?
  {
    guard case .array(let pair) = try server.attempt(["CONFIG", "GET", name]),
      case .bulk(let digits)? = pair.last, let value = Int(String(decoding: digits, as: UTF8.self))
    else { return nil }
    return try server.attempt(["CONFIG", "SET", name, "\(value)"]).isError ? nil : value
  }

  /// Why ``close()`` must keep the writers paused; `nil`: the server can refuse all writes.
  package var reasonForLongPause: String? {
    if fence == nil { return "The source does not allow CONFIG GET and SET" }
    return fencesScripts ? nil : "Redis 6 cannot refuse the writes of scripts"
  }

  /// The number of keys in all databases, from lines such as `db0:keys=7,expires=0`.
  package func keyCount() throws(SourceError) -> Int {
    try connection.information("keyspace").values.reduce(0) { sum, line in
      sum &+ (line.hasPrefix("keys=") ? Int(line.dropFirst(5).prefix { $0 != "," }) ?? 0 : 0)
    }
  }

  /// Holds up the writers. A time of 0 only checks that the server allows it.
  package func pause(milliseconds: UInt64) throws(SourceError) {
    let before = pauseMilliseconds
    pauseMilliseconds = milliseconds
    let reply = try connection.attempt(["CLIENT", "PAUSE", "\(milliseconds)", "WRITE"])
    if reply.isError { pauseMilliseconds = before }
    _ = try connection.checked(reply, to: "CLIENT PAUSE")
  }

  /// Keeps the server from taking writes after the brief pause. A long pause is the last resort,
  /// because it also holds up the messages of sentinels, which then replace the master.
  package func close() throws(SourceError) {
    for command in fence?.raising ?? [] {
      isFenced = true
      _ = try connection.checked(try connection.attempt(command), to: "CONFIG SET")
    }
    if reasonForLongPause != nil { try pause(milliseconds: Self.dayMilliseconds) }
  }

  /// After ``close()``, lets the writers that wait get their errors now.
  package func endBriefPause() {
    if pauseMilliseconds == Self.briefMilliseconds { unpause(by: connection) }
  }

  /// Lets the writers go on, with the operator's settings; ``state`` says what has failed. It uses
  /// a new connection, because the old one may be what has failed.
  package func reopen(_ source: RedisSource) {
    guard isFenced || pauseMilliseconds > 0, let server = try? source.connect(to: master) else {
      return
    }
    if isFenced, let fence {
      isFenced = !fence.lowering.allSatisfy { (try? server.attempt($0)) == .ok }
    }
    if pauseMilliseconds > 0 { unpause(by: server) }
  }

  private func unpause(by server: RedisConnection) {
    if (try? server.attempt(["CLIENT", "UNPAUSE"])) == .ok {
      (pauseMilliseconds, hasUnpaused) = (0, true)
    }
  }

  /// What happens to writes, and which commands end that, in sentences.
  package var state: String {
    var parts: [String] = []
    if isFenced, let fence {
      let commands = fence.lowering.map { "'\($0.joined(separator: " "))'" }
      parts.append(
        "refuses writes until it restarts, or gets \(commands.joined(separator: " and "))")
    }
    if pauseMilliseconds > 0 {
      let time =
        pauseMilliseconds == Self.dayMilliseconds
        ? "a day" : lasting(milliseconds: pauseMilliseconds)
      parts.append("keeps its writers paused for \(time), or until 'CLIENT UNPAUSE'")
    }
    if parts.isEmpty, reasonForLongPause != nil, !hasUnpaused {
      // Servers do not tell whether they are paused.
      parts = ["was not changed. If an earlier cut-over has paused it, 'CLIENT UNPAUSE' ends that"]
    }
    if parts.isEmpty { parts = ["has its own settings, and takes writes as before"] }
    return "The source \(master.address) \(parts.joined(separator: ". It "))."
  }
}
