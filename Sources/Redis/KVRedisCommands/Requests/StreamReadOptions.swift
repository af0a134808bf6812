import KVRESP

/// The arguments of XREAD and XREADGROUP.
package struct StreamReadOptions {
  package private(set) var group: (name: [UInt8], consumer: [UInt8])?
  /// The most entries of each stream; 0: all.
  package private(set) var most = 0
  /// How long the client waits if there are no entries; `nil`: it does not.
  package private(set) var timeout: BlockingTimeout?
  /// Whether deliveries need no acknowledgement.
  package private(set) var isForgotten = false
  /// The positions of the keys.
  package private(set) var keys = 0..<0

  /// The position of the ID that belongs to a key.
  package func id(_ key: Int) -> Int { key + keys.count }

  package init(_ command: KeyedCommand) throws(CommandError) {
    let arguments = command.arguments
    try self.init(isForGroup: command.description.name == "xreadgroup", arguments.count) {
      arguments[$0]
    }
  }

  /// - Parameter argument: returns one of the `count` arguments; the first is the name.
  package init(
    isForGroup: Bool, _ count: Int, _ argument: (Int) -> [UInt8]
  ) throws(CommandError) {
    func onlyForGroups(_ option: String) throws(CommandError) {
      guard isForGroup else {
        throw CommandError(
          "ERR The \(option) option is only supported by XREADGROUP. You called XREAD instead.")
      }
    }
    var place = 1
    while place < count, keys.isEmpty {
      let left = count - place - 1
      switch option(argument(place)) {
      case "block" where left > 0:
        timeout = try BlockingTimeout(milliseconds: argument(place + 1))
        place += 1
      case "count" where left > 0:
        guard let number = strictInteger(argument(place + 1)) else { throw .notAnInteger }
        most = Int(max(0, number))
        place += 1
      case "streams" where left > 0:
        guard left % 2 == 0 else {
          throw CommandError(
            "ERR Unbalanced '\(isForGroup ? "xreadgroup" : "xread")' list of streams: for each "
              + "stream key an ID or '\(isForGroup ? ">" : "$")' must be specified.")
        }
        keys = place + 1..<place + 1 + left / 2
      case "group" where left > 1:
        try onlyForGroups("GROUP")
        group = (argument(place + 1), argument(place + 2))
        place += 2
      case "noack":
        try onlyForGroups("NOACK")
        isForgotten = true
      default: throw .syntax
      }
      place += 1
    }
    if keys.isEmpty { throw .syntax }
    if isForGroup, group == nil { throw CommandError("ERR Missing GROUP option for XREADGROUP") }
  }
}
