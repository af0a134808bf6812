import KVBasics
import KVShardCommands

/// The scripts and libraries that a stage knows.
extension ScriptStage {
  var libraries: [FunctionLibrary] { machine.scripts.libraries }

  func function(_ name: [UInt8]) -> (FunctionLibrary, FunctionLibrary.Function)? {
    machine.scripts.function(name)
  }

  func text(of digest: SHA1) -> [UInt8]? { machine.scripts.text(of: digest) }

  /// Lets the group know a script or a library that a client has loaded.
  package mutating func add(_ text: [UInt8]) {
    guard machine.scripts.add(text) else { return }
    texts.append(text)
    writtenBytes += text.count
  }

  /// Lets the group know a script that EVAL has run, for as long as there is room.
  mutating func addEvaluated(_ text: [UInt8]) {
    guard machine.rules.keepsLoadedScripts else { return add(text) }
    guard machine.scripts.add(text, isEvaluated: true) else { return }
    evaluated.append(text)
    writtenBytes += text.count
  }
}
