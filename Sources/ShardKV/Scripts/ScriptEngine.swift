import KVBasics
import KVRESP
import KVRedisCommands

/// A script with its arguments.
package struct ScriptCall: Sendable {
  package let text: [UInt8]
  package let digest: SHA1
  /// Has the keys, by their stored names, and then the other arguments.
  private let request: RESPRequest
  private let keyPlaces: Range<Int>
  package var part = Part.whole

  /// What is wanted of the text.
  package enum Part: Hashable, Sendable {
    /// The result of the whole script.
    case whole
    /// A list of the functions that it registers: name, description and flags of each.
    case functions
    /// The result of the function with this name.
    case function([UInt8])
  }

  package init(
    text: [UInt8], digest: SHA1, keys: ArraySlice<[UInt8]>, arguments: ArraySlice<[UInt8]>
  ) {
    (self.text, self.digest) = (text, digest)
    (request, keyPlaces) = (RESPRequest(keys + arguments), 0..<keys.count)
  }

  /// The call of EVAL or one of its variants.
  init(text: [UInt8], digest: SHA1, _ command: KeyedCommand) {
    (self.text, self.digest) = (text, digest)
    (request, keyPlaces) = (command.argumentsWithoutRules, 3..<3 + command.facts.keyPlaces.count)
  }

  package var keys: ArraySlice<[UInt8]> { keyPlaces.map { Array(bytes[range(ofKey: $0)]) }[...] }
  package var arguments: ArraySlice<[UInt8]> { Array(request[keyPlaces.upperBound...])[...] }

  package var keyCount: Int { keyPlaces.count }
  package var argumentCount: Int { request.count - keyPlaces.upperBound }

  /// Reads a key, or an argument, without copying it. Both are counted from 0.
  package func withBytes(at place: Int, isKey: Bool, _ body: (UnsafeRawBufferPointer) -> Void) {
    let range =
      isKey
      ? range(ofKey: keyPlaces.lowerBound + place) : request.range(keyPlaces.upperBound + place)
    bytes.withUnsafeBytes { body(UnsafeRawBufferPointer(rebasing: $0[range])) }
  }

  private var bytes: [UInt8] { request.bytes }

  /// Without the prefix of its database.
  private func range(ofKey place: Int) -> Range<Int> {
    let range = request.range(place)
    guard !range.isEmpty, bytes[range.lowerBound] == 0 else { return range }
    return range.suffix(DatabaseNames.split(request[place]).name.count)
  }
}

/// How a script ended.
package enum ScriptEnd: Hashable, Sendable {
  /// It returned this, or failed with this error. What it wrote counts.
  case finished(RESPReply)
  /// It was ended from outside, for this reason. What it wrote does not count.
  case ended(CommandError)
  /// It is no valid script, and should not be remembered.
  case invalid(CommandError)
}

/// Runs scripts, one at a time. A value belongs to one thread.
package protocol ScriptEngine {
  /// Runs a script, which calls commands with ``ScriptStage/call(_:)``.
  mutating func run(_ call: ScriptCall, on stage: inout ScriptStage) -> ScriptEnd
  /// The error if the text is no valid script.
  mutating func check(_ text: [UInt8]) -> CommandError?

  /// Whether others wait, so that the present batch should end. While a script runs, the engine
  /// passes this to ``ScriptStage/mustEnd(isAskedToYield:)``.
  var isAskedToYield: Bool { get }
}

extension ScriptEngine {
  package var isAskedToYield: Bool { false }
}

extension CommandError {
  /// The answer of a script that was ended from outside.
  package static let scriptKilled = CommandError(
    "ERR Script killed by user with SCRIPT KILL, or because it ran for too long. Nothing was "
      + "changed")
}
