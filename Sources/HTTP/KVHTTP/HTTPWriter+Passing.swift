// Heads that a proxy passes on are written from where they stand: this is done for every message.
extension HTTPWriter {
  /// Begins a request that came from somebody else: without what was about the connection
  /// (``HTTPFields/removeConnectionFields()``), and with `added` after the other fields.
  ///
  /// - Parameter keepsForwarding: what it says of clients before this one is passed on, too.
  package mutating func pass(
    _ head: HTTPRequestHead, adding added: HTTPFields, keepsForwarding: Bool
  ) {
    begin(
      head, fields: head.fields.toPass,
      without: keepsForwarding ? .ofConnection : KnownFields.ofConnection.union(.forwarding),
      adding: added)
  }

  /// Begins a response that came from somebody else, likewise.
  ///
  /// - Parameter framing: how the body is sent; `nil`: as it came.
  package mutating func pass(
    _ head: HTTPResponseHead, adding added: HTTPFields, framing: HTTPFraming? = nil,
    isForHEAD: Bool = false
  ) {
    begin(
      head, isForHEAD: isForHEAD, framing: framing ?? head.framing, fields: head.fields.toPass,
      without: .ofConnection, adding: added)
  }
}

extension HTTPFields {
  /// Without the fields that `Connection` names. Mostly it names none.
  fileprivate var toPass: HTTPFields {
    guard connectionOptions.contains(.others) else { return self }
    var fields = self
    fields.removeConnectionFields()
    return fields
  }
}
