import KVBasics

/// Logins of HTTP clients.
extension Accounts {
  /// Why a client on another machine is refused.
  package static let passwordNeeded: String =
    "this node has no password, so it serves keys only to clients on its own machine: set "
    + "--redis-password-file to serve others"

  /// The login for a value of `Authorization`; `nil`: it is refused.
  /// - Parameter now: milliseconds since 1970.
  package func logIn(_ credentials: (scheme: String, value: [UInt8])?, now: UInt64) -> Login? {
    switch credentials {
    case ("bearer", let token)?: return logIn(nil, token, at: now)
    case ("basic", let encoded)?: return logIn(basic: encoded, now: now)
    default: return nil
    }
  }

  /// The same for `user:password` in Base64.
  package func logIn(basic encoded: [UInt8], now: UInt64) -> Login? {
    guard let pair = Base64.decode(encoded), let colon = pair.firstIndex(of: 0x3A) else {
      return nil
    }
    // Names from an ACL file can have colons themselves.
    for user in users where user.name.count > colon && pair.starts(with: user.name + [0x3A]) {
      if let login = logIn(user.name, Array(pair[(user.name.count + 1)...]), at: now) {
        return login
      }
    }
    let password = Array(pair[(colon + 1)...])
    // The password for Redis clients without a user works with any user name.
    return logIn(Array(pair[..<colon]), password, at: now)
      ?? logIn(nil, password, at: now)
  }
}
