import KVHTTP

/// From which pages requests may come.
///
/// A page of a foreign site can make the browser of somebody send requests to this machine. What
/// tells them is `Host`, since that site's own name may be made to resolve to here, and `Origin`,
/// which a browser adds to requests that change something.
package struct OriginRules: Sendable {
  private let hosts: Set<String>
  private let setting: String

  /// - Parameters:
  ///   - hosts: names by which the server may be called, besides `localhost` and all IP addresses.
  ///   - setting: what people add names to, as they write it.
  package init(hosts: [String], setting: String) {
    self.hosts = Set(
      ["localhost"] + hosts.map { $0.dropLast($0.hasSuffix(".") ? 1 : 0).lowercased() })
    self.setting = setting
  }

  /// Throws 421 for a foreign `Host`, and 403 for a foreign `Origin`.
  package func check(_ head: HTTPRequestHead) throws(HTTPError) {
    let host = head.fields["Host"]?.lowercased() ?? ""
    // Only programs leave it out.
    guard host.isEmpty || isOwn(host) else {
      throw HTTPError(
        status: 421, code: "foreignHost",
        message: "this server does not know the name in Host: use its IP address, or add the name "
          + "to \(setting)")
    }
    guard let origin = head.fields["Origin"]?.lowercased() else { return }
    let authority = origin.firstRange(of: "://").map { String(origin[$0.upperBound...]) } ?? ""
    let changes = head.method != "GET" && head.method != "HEAD"
    guard !authority.isEmpty, changes ? authority == host : isOwn(authority) else {
      throw HTTPError(
        status: 403, code: "foreignOrigin",
        message: "pages of other sites may not use this server: open its own page, or let a proxy "
          + "serve both under one name and add that name to \(setting)")
    }
  }

  /// Whether a host, with or without a port, is this server's name or any IP address: a foreign
  /// site cannot have one of these resolved to here.
  private func isOwn(_ authority: String) -> Bool {
    if authority.hasPrefix("[") { return true }
    var name = authority.prefix { $0 != ":" }
    if name.hasSuffix(".") { name.removeLast() }
    let numbers = name.split(separator: ".", omittingEmptySubsequences: false)
    return hosts.contains(String(name))
      || numbers.count == 4 && numbers.allSatisfy { UInt8($0) != nil }
  }
}

extension HTTPFields {
  /// The scheme of `Authorization` in lower case, and what follows it; `nil` without one.
  package var credentials: (scheme: String, value: [UInt8])? {
    values(of: "Authorization").first.flatMap { Self.credentials(in: $0) }
  }

  /// The same for the value of such a field.
  package static func credentials(in value: ArraySlice<UInt8>) -> (scheme: String, value: [UInt8])?
  {
    guard let blank = value.firstIndex(of: 0x20) else { return nil }
    return (
      String(decoding: value[..<blank], as: UTF8.self).lowercased(),
      Array(value[(blank + 1)...].drop { $0 == 0x20 })
    )
  }
}
