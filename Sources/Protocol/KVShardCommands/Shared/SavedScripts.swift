import KVRedisCommands

/// Scripts and libraries of functions as backups have them.
package enum SavedScripts {
  /// The name of a library in lower case; `nil`: this is a script.
  package static func libraryName(_ text: [UInt8]) -> String? {
    FunctionLibrary(stored: text).map { option($0.name) }
  }

  /// Those that one group keeps if it loads all of these: the libraries, and the last scripts.
  package static func fitting(_ texts: [[UInt8]]) -> [[UInt8]] {
    var group = ScriptTexts()
    for text in texts { group.add(text) }
    return group.texts
  }
}
