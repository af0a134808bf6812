import KVBasics
import KVRedisCommands

/// What a group lacks for some commands.
enum Shortfall: Sendable {
  /// Disk or memory. With `growthOnly`, commands that do not make the data grow are accepted.
  case room(growthOnly: Bool)
  /// A feature level above this one.
  case level(FeatureLevel)
  /// The limits of feature level 5.
  case limits

  /// What is refused of a pipeline's next stage.
  enum Part: Equatable, Sendable {
    case commands([Int])
    case transaction, sweep
  }

  var error: CommandError {
    switch self {
    case .room: PortError.noRoom
    case .level: .needsUpgrade
    case .limits: .needsHigherLimits
    }
  }

  /// `nil`: the whole stage can be carried out.
  func part(of pipeline: Pipeline) -> Part? {
    if case .limits = self, pipeline.request?.needsHigherLimits != true { return nil }
    switch (pipeline.stage, pipeline.tail, self) {
    case (.commands, _, _):
      let places = pipeline.run.filter { concerns(pipeline.commands[$0]) }
      return places.isEmpty ? nil : .commands(places)
    case (.tail, .commit, .limits): return .transaction
    case (.tail, .commit(let transaction), _):
      return transaction.commands.contains(where: concerns) ? .transaction : nil
    case (.tail, .keyspace(let command, _), .room(growthOnly: false)):
      return command.isWrite ? .sweep : nil
    case (.tail, .keyspace, .level(let level)):
      return pipeline.request.map { $0.isWrite && $0.level > level } == true ? .sweep : nil
    default: return nil
    }
  }

  private func concerns(_ command: KeyedCommand) -> Bool {
    switch self {
    case .room(growthOnly: true): command.growsData
    // Such a command may need space in the log.
    case .room: command.isWrite && !command.description.flags.contains(.readOnly)
    case .level(let level): command.level > level
    case .limits: command.size.needsLargeValues
    }
  }
}
