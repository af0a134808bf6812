import KVAccess

/// What each request needs of a command's row in ``CommandTable``, without a counted reference.
struct CommandBrief: Sendable {
  // The rows of the table are never freed.
  unowned(unsafe) let description: CommandDescription
  /// The position in ``CommandTable/all``.
  let number: Int32
  let flags: CommandDescription.Flags
  let right: Right
  private let arity: Int32
  private let keyRange: (first: Int, last: Int, step: Int)
  /// Whether it is a command on keys without subcommands, whose keys have fixed positions.
  let isSimple: Bool
  /// Whether a client may use such a command without more checks than its right.
  let isDirect: Bool

  init(_ description: CommandDescription, number: Int) {
    self.number = Int32(number)
    self.description = description
    flags = description.flags
    right = description.right
    arity = Int32(description.arity)
    keyRange = description.keyRange
    isSimple =
      description.isOnKeys && description.subcommands.isEmpty && !description.isSubcommand
      && !description.hasMovableKeys
    isDirect =
      isSimple && !description.runsScript && !description.namesDatabase
      && description.right < .administer
  }

  /// Whether a request may have this number of arguments.
  @inline(__always)
  func accepts(argumentCount count: Int) -> Bool {
    arity >= 0 ? count == arity : count >= -Int(arity)
  }

  /// The positions of the keys in a request with so many arguments.
  @inline(__always)
  func keyPlaces(argumentCount count: Int) -> KeyPlaces {
    KeyPlaces(keyRange, of: count)
  }
}
