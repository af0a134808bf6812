import KVRESP

/// Limits the memory for what the scripts of a stage write and publish, all of which is kept until
/// their entry is applied. Sizes are bytes.
package struct ScriptWriteBudget: Sendable {
  /// An argument is in the copy of the state, in the stage's list of commands, and in the entry.
  private static let copies: Int = 3
  /// About what a decoded command and each of its arguments take besides that, in growing arrays.
  private static let commandBytes: Int = 160
  private static let argumentBytes: Int = 16

  private var limit: Int
  private var used: Int = 0

  package init(limit: Int = .max / 2) { self.limit = limit }

  /// Whether the present script must end.
  package var isExceeded: Bool { used > limit }
  /// Whether further scripts need another stage, so that they do not fail because of earlier ones.
  var isShort: Bool { used > limit / 4 }

  /// Lets a script store its own arguments, for which memory was reserved with its request.
  mutating func allow(_ request: RESPRequest) { limit += Self.copies * request.argumentBytes }

  mutating func add(_ command: RESPRequest) {
    used += Self.commandBytes + Self.argumentBytes * command.count
    used += Self.copies * command.argumentBytes
  }
}
