/// The functions that Swift provides for scripts. The prelude calls them by number.
enum LuaFunction: Int, CaseIterable {
  /// Carries out a command. Returns whether it went well, and the answer.
  case send
  // Searches with patterns.
  case find, match, step, replace
  // `cjson`, `cmsgpack`, `struct` and `bit`.
  case encode, decode, configure, packMessages, unpackMessages, pack, unpack, size, bits
  // `redis`, `math` and `os`.
  case digest, log, setVersion, isAllowed, random, seed, clock

  /// The numbers as constants for the prelude, such as `do_send`.
  static var constants: String {
    "local " + allCases.map { "do_\($0)" }.joined(separator: ", ") + " = "
      + allCases.map { "\($0.rawValue)" }.joined(separator: ", ")
  }
}
