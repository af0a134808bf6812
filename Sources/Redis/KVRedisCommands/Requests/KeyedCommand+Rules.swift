import KVRESP

/// A script of a user with rules has them as its last argument, so that they stay with it however
/// requests are divided, joined or forwarded.
extension KeyedCommand {
  /// Marks such a script in its number of keys, above the database. The Redis port refuses so many
  /// keys, so no client can set it.
  static let rulesBit: Int64 = 1 << 40

  var keyCountArgument: Int64 {
    max(0, strictInteger(arguments.bytes, in: arguments.range(2)) ?? 0)
  }

  /// Whether it is such a script. Programs below feature level 7 would run it unchecked.
  package var hasRules: Bool {
    runsScript && arguments.count > 3 + facts.keyPlaces.count
      && keyCountArgument & Self.rulesBit != 0
  }

  /// `nil`: it has none.
  package var attachedRules: [UInt8]? { hasRules ? arguments.last : nil }

  package var argumentsWithoutRules: RESPRequest {
    hasRules ? arguments.part(arguments.positions.dropLast()) : arguments
  }

  /// This script, whose number of keys is valid, with these rules instead of any that it has.
  /// - Parameter rules: `nil`: its user has none.
  package func attaching(rules: [UInt8]?) -> KeyedCommand {
    var words = Array(argumentsWithoutRules)
    if let rules { words.append(rules) }
    let count = rules == nil ? keyCountArgument & ~Self.rulesBit : keyCountArgument | Self.rulesBit
    words[2] = Array(String(count).utf8)
    let request = RESPRequest(words)
    return KeyedCommand(facts.moved(to: request.positions), request)
  }
}
