import KVBasics
import KVSessions
import KVShardMap

extension ControllerMachine {
  /// A command in the controllers' log, made by ``plan(_:_:)`` and ``planRegistration(_:_:)``.
  package enum Command: Hashable, Sendable {
    /// Stores the configuration that the leader computed as the next one.
    case change(WriteID, Configuration)
    /// Answers a command that changes nothing, provided that the configuration that showed this is
    /// still the newest. It is in the log so that a late repetition cannot change anything after
    /// the client was answered.
    case unchanged(WriteID, ConfigNumber)
    case register(GroupID, GroupRecord)

    // Only controllers at level 2 write the following commands, and goals of configurations.

    /// Changes settings, provided that the configuration for which they were checked is still the
    /// newest.
    case settings(WriteID, ConfigNumber, balancesLoad: Bool, moveRate: UInt64)
    /// Stores a configuration in which shards have targets because of the load. No client waits for
    /// this.
    case rebalance(Configuration)
    /// Creates the configuration in which a shard belongs to its target, provided that this is
    /// still its target, and that the shard has had its owner since the given configuration.
    case arrival(ShardID, at: GroupID, since: ConfigNumber)
    /// The feature level that a group uses.
    case level(GroupID, GroupIdentity, FeatureLevel)
    case finished([FinishedMove])

    // Only controllers at level 5 write the following commands.

    /// Stores the next configuration like `change`, and that the data of these groups was given up.
    case giveUp(WriteID, Configuration, [GroupID])
    /// The group follows a configuration in which it owns shards.
    case served(GroupID, GroupIdentity)
    /// Stores a configuration that the controllers had lost, with the time at which it was created.
    case restore(WriteID, Configuration)
    /// Sets the policy of a database under the condition of `settings`. From level 6 on it also
    /// notes the time.
    case eviction(WriteID, ConfigNumber, database: Int, EvictionPolicy?, isDated: Bool = false)

    // Only controllers at level 6 write the following command.

    /// Removes the policies that a group does not have, if its policies are newer.
    case limitEviction(DatedPolicies)

    // Only controllers at level 7 write the following command.

    /// Stores the next version of the document about machines.
    case machines(MachineDocument)
  }

  /// The result of applying a command.
  package enum Output: Hashable, Sendable {
    /// The command was applied now or earlier; the number of the newest configuration at that time.
    case done(ConfigNumber)
    /// It is no longer known whether the command was applied before, so it was not applied now.
    case expired
    /// Another change came first, and nothing was done: the leader plans and proposes again.
    case stale
    /// The command is not possible; the reason in words.
    case refused(String)
    /// This program does not know the command; nothing was changed.
    case unreadable(String)
  }

  private enum Tag: UInt8 {
    case change = 0
    case unchanged = 1
    case register = 2
    case changeWithGoal = 3
    case settings = 4
    case rebalance = 5
    case arrival = 6
    case level = 7
    case finished = 8
    case giveUp = 9
    case served = 10
    case restore = 11
    case eviction = 12
    case datedEviction = 13
    case limitEviction = 14
    case machines = 15
  }

  private static let version: UInt8 = 2

  package static func encode(_ command: Command) -> [UInt8] {
    var writer = ByteWriter()
    writer.u8(version)
    switch command {
    case .change(let id, let configuration):
      let hasGoal = !configuration.isSettled
      writer.u8(hasGoal ? Tag.changeWithGoal.rawValue : Tag.change.rawValue)
      writer.writeID(id)
      writer.configuration(configuration)
      if hasGoal { writer.changedGoal(configuration.goal) }
    case .unchanged(let id, let number):
      writer.u8(Tag.unchanged.rawValue)
      writer.writeID(id)
      writer.configNumber(number)
    case .register(let group, let record):
      writer.u8(Tag.register.rawValue)
      writer.groupID(group)
      writer.groupRecord(record)
    case .settings, .rebalance, .arrival, .level, .finished, .giveUp, .served, .restore, .eviction,
      .limitEviction, .machines:
      write(command, into: &writer)
    }
    return writer.bytes
  }

  private static func write(_ command: Command, into writer: inout ByteWriter) {
    switch command {
    case .settings(let id, let number, let balancesLoad, let moveRate):
      writer.u8(Tag.settings.rawValue)
      writer.writeID(id)
      writer.configNumber(number)
      writer.u8(balancesLoad ? 1 : 0)
      writer.varint(moveRate)
    case .rebalance(let configuration):
      writer.u8(Tag.rebalance.rawValue)
      writer.configuration(configuration)
      writer.changedGoal(configuration.goal)
    case .arrival(let shard, let group, let since):
      writer.u8(Tag.arrival.rawValue)
      writer.shardID(shard)
      writer.groupID(group)
      writer.configNumber(since)
    case .level(let group, let identity, let level):
      writer.u8(Tag.level.rawValue)
      writer.groupID(group)
      writer.u64(identity.rawValue)
      writer.u8(level.rawValue)
    case .finished(let moves):
      writer.u8(Tag.finished.rawValue)
      writer.varint(moves.count)
      for move in moves { writer.finishedMove(move) }
    case .giveUp(let id, let configuration, let groups):
      writer.u8(Tag.giveUp.rawValue)
      writer.planned(id, configuration)
      writer.varint(groups.count)
      for group in groups { writer.groupID(group) }
    case .served(let group, let identity):
      writer.u8(Tag.served.rawValue)
      writer.groupID(group)
      writer.u64(identity.rawValue)
    case .restore(let id, let configuration):
      writer.u8(Tag.restore.rawValue)
      writer.planned(id, configuration)
    case .eviction(let id, let number, let database, let policy, let isDated):
      writer.u8(isDated ? Tag.datedEviction.rawValue : Tag.eviction.rawValue)
      writer.writeID(id)
      writer.configNumber(number)
      writer.eviction(database, policy)
    case .limitEviction(let dated):
      writer.u8(Tag.limitEviction.rawValue)
      writer.evictionPolicies(dated.policies)
      writer.varint(dated.changedAt)
    case .machines(let document):
      writer.u8(Tag.machines.rawValue)
      writer.machineDocument(document)
    case .change, .unchanged, .register: break
    }
  }

  package static func decode(_ payload: [UInt8]) throws(ByteError) -> Command {
    var reader = ByteReader(payload)
    guard try reader.u8("version of a command") == version,
      let tag = Tag(rawValue: try reader.u8("kind of command"))
    else { throw .malformed(field: "kind of command", offset: reader.offset) }
    let command: Command
    switch tag {
    case .change: command = .change(try reader.writeID(), try reader.configuration())
    case .changeWithGoal:
      command = .change(try reader.writeID(), try reader.configurationWithGoal())
    case .unchanged:
      command = .unchanged(try reader.writeID(), try reader.configNumber("number"))
    case .register:
      command = .register(try reader.groupID("group"), try reader.groupRecord())
    case .settings:
      command = .settings(
        try reader.writeID(), try reader.configNumber("number"),
        balancesLoad: try reader.flag("balancing by load"),
        moveRate: try reader.varint("rate of moves"))
    case .rebalance: command = .rebalance(try reader.configurationWithGoal())
    case .arrival:
      command = .arrival(
        try reader.shardID("shard"), at: try reader.groupID("group"),
        since: try reader.configNumber("first configuration of an owner"))
    case .level:
      command = .level(
        try reader.groupID("group"), GroupIdentity(rawValue: try reader.u64("group identity")),
        FeatureLevel(rawValue: try reader.u8("level")))
    case .finished:
      var moves: [FinishedMove] = []
      for _ in 0..<(try reader.count("number of moves", limit: reader.remaining)) {
        moves.append(try reader.finishedMove())
      }
      command = .finished(moves)
    case .giveUp:
      let (id, configuration) = (try reader.writeID(), try reader.configurationWithGoal())
      var groups: [GroupID] = []
      for _ in 0..<(try reader.count("number of groups", limit: reader.remaining)) {
        groups.append(try reader.groupID("group"))
      }
      command = .giveUp(id, configuration, groups)
    case .served:
      command = .served(
        try reader.groupID("group"), GroupIdentity(rawValue: try reader.u64("group identity")))
    case .restore:
      command = .restore(try reader.writeID(), try reader.configurationWithGoal())
    case .machines: command = .machines(try reader.machineDocument())
    case .limitEviction:
      command = .limitEviction(
        DatedPolicies(try reader.evictionPolicies(), changedAt: try reader.varint("time")))
    case .eviction, .datedEviction:
      let (id, number) = (try reader.writeID(), try reader.configNumber("number"))
      let (database, policy) = try reader.eviction()
      command = .eviction(id, number, database: database, policy, isDated: tag == .datedEviction)
    }
    try reader.finish("command")
    return command
  }
}

extension ByteWriter {
  fileprivate mutating func planned(_ id: WriteID, _ configuration: Configuration) {
    writeID(id)
    self.configuration(configuration)
    changedGoal(configuration.goal)
  }
}

extension ByteReader {
  fileprivate mutating func configurationWithGoal() throws(ByteError) -> Configuration {
    var configuration = try configuration()
    configuration.goal = try changedGoal()
    return configuration
  }
}
