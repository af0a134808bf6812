import KVHTTP

/// The fields that tell backends about a client and this proxy. All requests of a client to one
/// host use the same.
struct ForwardingFields: Sendable {
  /// The address of the client, without its port.
  private let client: String
  /// The protocol of the client: `http` or `https`.
  private let scheme: String
  private var host: [UInt8]?
  private var sendsVia = false
  private var fields = HTTPFields()

  static let via = "1.1 shardkv-proxy"

  init(client: String, scheme: String) {
    self.client = client
    self.scheme = scheme
  }

  /// The fields for a client that is not a trusted proxy.
  ///
  /// - Parameter head: the fields of the client's request.
  mutating func fields(for head: HTTPFields, sendsVia: Bool) throws(HTTPError) -> HTTPFields {
    if let host, self.sendsVia == sendsVia, head.hasFirst(.host, host) { return fields }
    let host = Array(head.firstValue(of: .host) ?? [])
    let text = String(decoding: host, as: UTF8.self)
    fields = HTTPFields()
    try fields.append("X-Forwarded-For", client)
    try fields.append("X-Forwarded-Proto", scheme)
    if !text.isEmpty { try fields.append("X-Forwarded-Host", text) }
    try fields.append("Forwarded", element(host: text))
    if sendsVia { try fields.append("Via", Self.via) }
    self.host = host
    self.sendsVia = sendsVia
    return fields
  }

  /// Extends the fields that a trusted proxy sent. Their scheme and host describe the original
  /// request, and so stay unchanged.
  func add(to fields: inout HTTPFields) throws(HTTPError) {
    let host = fields["Host"] ?? ""
    try add("X-Forwarded-For", client, to: &fields)
    if !fields.contains(.xForwardedProto) {
      try fields.append("X-Forwarded-Proto", fields.reportsHTTPS ? "https" : scheme)
    }
    if !fields.contains(.xForwardedHost), !host.isEmpty {
      try fields.append("X-Forwarded-Host", host)
    }
    try add("Forwarded", element(host: host), to: &fields)
  }

  private func add(
    _ name: String, _ element: String, to fields: inout HTTPFields
  ) throws(HTTPError) {
    try fields.set(name, fields[name].map { "\($0), \(element)" } ?? element)
  }

  private func element(host: String) -> String {
    let node = client.contains(":") ? "\"[\(client)]\"" : client
    return "for=\(node)" + (host.isEmpty ? "" : ";host=\"\(host)\"") + ";proto=\(scheme)"
  }
}

/// A request in the form in which it is written to backends, for every attempt.
struct ForwardedRequest: Sendable {
  /// The head as it arrived, without fields that only a trusted proxy may send.
  let head: HTTPRequestHead
  /// The protocol that the client wants after a response 101; `nil`: none.
  let upgrade: String?
  private let added: HTTPFields
  /// Whether the client is a trusted proxy.
  private let isTrusted: Bool

  init(
    _ head: consuming HTTPRequestHead, from client: inout ForwardingFields, isTrusted: Bool,
    sendsVia: Bool
  ) throws(HTTPError) {
    var added: HTTPFields
    let takesTrailers = head.fields.contains(.te) && head.fields.lists("trailers", in: "TE")
    let upgrade = head.upgrade
    if isTrusted {
      try client.add(to: &head.fields)
      added = HTTPFields()
      if sendsVia { try added.append("Via", ForwardingFields.via) }
    } else {
      added = try client.fields(for: head.fields, sendsVia: sendsVia)
    }
    if takesTrailers { try added.append("TE", "trailers") }
    if let upgrade {
      try added.append("Upgrade", upgrade)
      try added.append("Connection", takesTrailers ? "TE, upgrade" : "upgrade")
    } else if takesTrailers {
      try added.append("Connection", "TE")
    }
    // Last, because an error before would have to undo it.
    self.head = consume head
    self.added = added
    self.upgrade = upgrade
    self.isTrusted = isTrusted
  }

  /// Whether a trusted proxy says that its client uses TLS.
  var isReportedAsHTTPS: Bool { isTrusted && head.fields.reportsHTTPS }

  /// - Parameter host: replaces the `Host` that the client sent; `nil`: keeps it.
  func write(to writer: inout HTTPWriter, host: String?) {
    guard let host else {
      return writer.pass(head, adding: added, keepsForwarding: isTrusted)
    }
    var named = head
    // A host that is not a valid field value cannot name a host, so leave it out.
    try? named.fields.set("Host", host)
    writer.pass(named, adding: added, keepsForwarding: isTrusted)
  }
}
