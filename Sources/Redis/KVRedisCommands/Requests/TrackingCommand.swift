import KVRESP

/// How CLIENT TRACKING tells a client that keys have changed, which it may have cached.
package struct TrackingOptions: Hashable, Sendable {
  /// The client that gets the messages; 0: the same one.
  package fileprivate(set) var redirection: Int64 = 0
  /// Whether the client hears of all keys with these prefixes, and not only of those it has read.
  package fileprivate(set) var isBroadcast = false
  package fileprivate(set) var prefixes: [[UInt8]] = []
  /// Whether only keys count that are read after CLIENT CACHING YES.
  package fileprivate(set) var isOptIn = false
  /// Whether keys do not count that are read after CLIENT CACHING NO.
  package fileprivate(set) var isOptOut = false
  /// Whether the client does not hear of its own changes.
  package fileprivate(set) var ignoresOwn = false
  /// Whether the client of ``redirection`` was found to have left.
  package var isRedirectionBroken = false

  fileprivate init(_ options: Slice<RESPRequest>) throws(CommandError) {
    var rest = options
    while let word = rest.popFirst() {
      switch option(word) {
      case "bcast": isBroadcast = true
      case "optin": isOptIn = true
      case "optout": isOptOut = true
      case "noloop": ignoresOwn = true
      case "prefix" where !rest.isEmpty: prefixes.append(rest.removeFirst())
      case "redirect" where !rest.isEmpty:
        if redirection != 0 {
          throw CommandError("ERR A client can only redirect to a single other client")
        }
        redirection = try integer(rest.removeFirst())
      default: throw .syntax
      }
    }
  }

  /// Checks the options for a client that has `old` ones.
  package func check(after old: TrackingOptions?) throws(CommandError) {
    if !isBroadcast, !prefixes.isEmpty {
      throw CommandError("ERR PREFIX option requires BCAST mode to be enabled")
    }
    if let old, old.isBroadcast != isBroadcast {
      throw CommandError(
        "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and "
          + "then re-enabling it with a different mode.")
    }
    if isBroadcast, isOptIn || isOptOut {
      throw CommandError("ERR OPTIN and OPTOUT are not compatible with BCAST")
    }
    if isOptIn, isOptOut {
      throw CommandError("ERR You can't specify both OPTIN mode and OPTOUT mode")
    }
    if let old, isOptIn && old.isOptOut || isOptOut && old.isOptIn {
      throw CommandError(
        "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and "
          + "then re-enabling it with a different mode.")
    }
    for (place, prefix) in prefixes.enumerated() {
      try Self.check(prefix, against: old?.prefixes[...] ?? [], "an existing")
      try Self.check(prefix, against: prefixes[(place + 1)...], "another provided")
    }
  }

  private static func check(_ prefix: [UInt8], against others: ArraySlice<[UInt8]>, _ kind: String)
    throws(CommandError)
  {
    for other in others where prefix.starts(with: other) || other.starts(with: prefix) {
      throw CommandError("ERR Prefix '", bytes: prefix, "' overlaps with \(kind) prefix '")
        .followed(by: other).followed(
          by: Array("'. Prefixes for a single client must not overlap.".utf8))
    }
  }

  /// Call this after ``check(after:)``. As in Redis, a broadcast that names no prefix adds the
  /// empty one, although that overlaps with all others.
  package mutating func add(prefixesOf old: TrackingOptions?) {
    if isBroadcast, prefixes.isEmpty { prefixes = [[]] }
    prefixes = Set(prefixes + (old?.prefixes ?? [])).sorted { $0.lexicographicallyPrecedes($1) }
  }

  /// The answer to CLIENT TRACKINGINFO.
  package static func reply(_ options: TrackingOptions?, isMarked: Bool) -> RESPReply {
    var flags = [options == nil ? "off" : "on"]
    if let options {
      if options.isBroadcast { flags.append("bcast") }
      if options.isOptIn { flags += ["optin"] + (isMarked ? ["caching-yes"] : []) }
      if options.isOptOut { flags += ["optout"] + (isMarked ? ["caching-no"] : []) }
      if options.ignoresOwn { flags.append("noloop") }
      if options.isRedirectionBroken { flags.append("broken_redirect") }
    }
    let prefixes = options?.prefixes ?? []
    return .map([
      .init(.bulk("flags"), .set(flags.map { .bulk($0) })),
      .init(.bulk("redirect"), .integer(options?.redirection ?? -1)),
      .init(.bulk("prefixes"), .array(prefixes.map { .bulk($0) })),
    ])
  }
}

/// The subcommands of CLIENT about tracking.
package enum TrackingCommand: Hashable, Sendable {
  /// `nil`: tracking ends.
  case track(TrackingOptions?)
  /// CLIENT CACHING: what the next command reads is cached, or is not.
  case caching(Bool)
  case information
  case redirection

  /// CLIENT TRACKING.
  static func track(_ arguments: RESPRequest) throws(CommandError) -> Self {
    let options = try TrackingOptions(arguments[3...])
    switch option(arguments[2]) {
    case "on": return .track(options)
    case "off": return .track(nil)
    default: throw .syntax
    }
  }

  /// CLIENT CACHING.
  static func caching(_ arguments: RESPRequest) throws(CommandError) -> Self {
    switch option(arguments[2]) {
    case "yes": return .caching(true)
    case "no": return .caching(false)
    default: throw .syntax
    }
  }
}
