import KVBasics

/// The source of a live copy as an operator writes it: `redis://user:password@host:port`, with
/// `rediss` for TLS, or `redis+sentinel://host:port,host:port/name`.
package struct SourceURL: Equatable, Sendable {
  /// The server, or the sentinels, each as `host:port`.
  package let addresses: [String]
  /// The name under which the sentinels know the master; `nil`: there are none.
  package let masterName: String?
  package let usesTLS: Bool
  package let user: [UInt8]?
  package let password: [UInt8]?

  /// The source without its login.
  package var name: String {
    addresses.joined(separator: ",") + (masterName.map { "/\($0)" } ?? "")
  }

  /// Whether an operand is meant as a URL, and not as a file.
  package static func isOne(_ text: String) -> Bool { text.contains("://") }

  /// Whether an operand that names no file may be a mistyped URL, which no message must repeat.
  package static func mayHavePassword(_ text: String) -> Bool {
    text.contains { ":@=".contains($0) }
  }

  /// Throws a usage error, which never repeats the password.
  package init(_ typed: String) throws(Failure) {
    let parts: [Substring] = typed.drop(while: \.isWhitespace).split(
      separator: "://", maxSplits: 1, omittingEmptySubsequences: false)
    let scheme: [Substring] = parts[0].lowercased().split { $0 == "+" || $0 == "-" }
    let hasSentinels: Bool = scheme.dropFirst() == ["sentinel"]
    guard parts.count == 2, let kind = scheme.first,
      ["redis", "rediss", "valkey", "valkeys"].contains(kind),
      scheme.count == 1 || hasSentinels
    else { throw Self.mistake("it must begin with redis://, rediss:// or redis+sentinel://") }
    usesTLS = kind == "rediss" || kind == "valkeys"
    var rest: Substring = parts[1]
    while rest.last?.isWhitespace == true { rest.removeLast() }
    var login: [Substring] = []
    if let end = rest.lastIndex(of: "@") {
      login = rest[..<end].split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
      rest = rest[end...].dropFirst()
    }
    user = login.first.flatMap { $0.isEmpty ? nil : Self.decoded($0) }
    password = login.count == 2 && !login[1].isEmpty ? Self.decoded(login[1]) : nil
    guard !rest.contains("?") else { throw Self.mistake("options after ? are not supported") }
    let path: Substring = rest.drop { $0 != "/" }.dropFirst()
    addresses = try Self.addresses(rest.prefix { $0 != "/" }, port: hasSentinels ? 26_379 : 6_379)
    masterName = hasSentinels ? String(path.prefix { $0 != "/" }) : nil
    if masterName == "" {
      throw Self.mistake("name the master, as in redis+sentinel://host:26379/mymaster")
    }
    let database: Substring = hasSentinels ? path.drop { $0 != "/" }.dropFirst() : path
    guard database.isEmpty || database == "0" else {
      throw Self.mistake("all databases are copied, so leave out what follows the address")
    }
  }

  private static func addresses(_ text: Substring, port: Int) throws(Failure) -> [String] {
    let all: [String] = text.split(separator: ",").map { host in
      host.hasSuffix("]") || !host.contains(":") ? "\(host):\(port)" : String(host)
    }
    guard !all.isEmpty, all.allSatisfy(isAddress) else {
      throw mistake("write the address as HOST:PORT")
    }
    return all
  }

  /// Addresses are printed and stored, so a login that lacks its `@` must not pass for one.
  private static func isAddress(_ text: String) -> Bool {
    guard let host = Endpoint(text)?.host else { return false }
    let isNumeric = host.prefix { $0 != "%" }.allSatisfy { $0.isHexDigit || ":.".contains($0) }
    if isNumeric, host.count(where: { $0 == ":" }) > 1 { return true }
    // The resolver would take a plain number for an IPv4 address.
    return !host.allSatisfy(\.isNumber)
      && host.allSatisfy { $0.isLetter || $0.isNumber || ".-_".contains($0) }
  }

  /// The bytes of a text with escapes such as `%40`. Other percent signs stay.
  private static func decoded(_ text: Substring) -> [UInt8] {
    var (rest, bytes): (ArraySlice<UInt8>, [UInt8]) = (ArraySlice(text.utf8), [])
    while let byte = rest.popFirst() {
      let digits: String = String(decoding: rest.prefix(2), as: UTF8.self)
      if byte == UInt8(ascii: "%"), digits.count == 2, digits.allSatisfy(\.isHexDigit),
        let code = UInt8(digits, radix: 16)
      {
        bytes.append(code)
        rest = rest.dropFirst(2)
      } else {
        bytes.append(byte)
      }
    }
    return bytes
  }

  private static func mistake(_ text: String) -> Failure {
    Failure(.usage, "the URL of the source: \(text)")
  }
}
