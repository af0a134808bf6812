import KVHTTP

/// Finds the route of a request.
///
/// Hosts are compared without port, case and a dot at the end. A slash at the end of a route's path
/// has no meaning: `/api/` equals `/api`, which matches `/api/x` but not `/apis`.
package struct RouteTable: Sendable {
  private struct Entry: Sendable {
    let host: HostPattern
    /// The path without a slash at the end; empty if all paths match.
    let path: [UInt8]
    let route: Int
  }

  /// The index of the route that all requests take; `nil`: it depends on host and path, or there is
  /// no route.
  package let only: Int?
  /// The routes in order of precedence: the first match counts.
  private let entries: [Entry]
  private let readsPath: Bool

  package init(_ routes: [Route]) {
    let unsorted = routes.enumerated().map { index, route in
      let path = Array(route.path.utf8)
      let end = path.lastIndex { $0 != UInt8(ascii: "/") }.map { $0 + 1 } ?? 0
      return Entry(host: HostPattern(route.host), path: Array(path[..<end]), route: index)
    }
    // Of two routes with the same host and path the first counts.
    let order = unsorted.indices.sorted { left, right in
      let (one, other) = (unsorted[left], unsorted[right])
      return (other.host.length, other.path.count, left) < (one.host.length, one.path.count, right)
    }
    entries = order.map { unsorted[$0] }
    readsPath = entries.contains { !$0.path.isEmpty }
    only = entries.first.flatMap { $0.host.length == 0 && $0.path.isEmpty ? $0.route : nil }
  }

  /// The index of the route; `nil` if none matches.
  ///
  /// - Parameters:
  ///   - host: from the field `Host` or the target, with or without a port.
  ///   - path: decoded, without dot segments: ``HTTPTarget/route()``.
  package func route(host: String, path: String) -> Int? {
    if let only { return only }
    let host = HostPattern.name(Array(host.utf8)[...])
    let path = Array(path.utf8)
    return entries.first { $0.host.fits(host) && Self.isBelow($0.path, path) }?.route
  }

  /// The route of a request, whose host and path are only decoded if a route needs them. Throws 400
  /// if the path is needed and contains an invalid escape or an encoded NUL.
  package func route(for head: HTTPRequestHead) throws(HTTPError) -> Int? {
    if let only { return only }
    let path = readsPath ? try head.target.route() : ""
    return route(host: head.fields["Host"] ?? "", path: path)
  }

  private static func isBelow(_ prefix: [UInt8], _ path: [UInt8]) -> Bool {
    path.starts(with: prefix)
      && (prefix.isEmpty || path.count == prefix.count || path[prefix.count] == UInt8(ascii: "/"))
  }
}

/// The host of a route: one name, all names below one, or (empty) any.
private struct HostPattern: Sendable {
  /// In lower case; with a leading dot if it matches all names below.
  private let name: [UInt8]

  init(_ host: String) {
    name = Self.name(Array(host.utf8)[...].dropFirst(host.hasPrefix("*.") ? 1 : 0))
  }

  /// How specific the pattern is, to order the routes that match.
  var length: Int { name.count }

  func fits(_ host: [UInt8]) -> Bool {
    guard name.first == UInt8(ascii: ".") else { return name.isEmpty || host == name }
    return host.count > name.count && host.suffix(name.count) == name[...]
  }

  /// The host in lower case, without port and without a dot at the end.
  static func name(_ host: ArraySlice<UInt8>) -> [UInt8] {
    // The colons of an IPv6 address are inside brackets.
    let bracket = host.lastIndex(of: UInt8(ascii: "]")) ?? host.startIndex
    var name = host[..<(host[bracket...].firstIndex(of: UInt8(ascii: ":")) ?? host.endIndex)]
    if name.last == UInt8(ascii: ".") { name.removeLast() }
    return name.map { (0x41...0x5A) ~= $0 ? $0 | 0x20 : $0 }
  }
}
