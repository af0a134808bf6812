/// A field by its meaning. Names are recognized once, while a head is read, so that nobody has to
/// compare them again.
package enum KnownField: UInt8, Sendable {
  /// Any field without a number of its own.
  case other
  case connection, contentLength, date, expect, forwarded, host, keepAlive, proxyConnection, te,
    transferEncoding, upgrade, xForwardedFor, xForwardedHost, xForwardedProto

  /// - Parameter name: a valid name of a field, in upper or lower case.
  init(_ name: UnsafeBufferPointer<UInt8>) {
    // The length rules out most names.
    self =
      switch name.count {
      case 2 where name.isSame("te"): .te
      case 4 where name.isSame("host"): .host
      case 4 where name.isSame("date"): .date
      case 6 where name.isSame("expect"): .expect
      case 7 where name.isSame("upgrade"): .upgrade
      case 9 where name.isSame("forwarded"): .forwarded
      case 10 where name.isSame("connection"): .connection
      case 10 where name.isSame("keep-alive"): .keepAlive
      case 14 where name.isSame("content-length"): .contentLength
      case 15 where name.isSame("x-forwarded-for"): .xForwardedFor
      case 16 where name.isSame("x-forwarded-host"): .xForwardedHost
      case 16 where name.isSame("proxy-connection"): .proxyConnection
      case 17 where name.isSame("transfer-encoding"): .transferEncoding
      case 17 where name.isSame("x-forwarded-proto"): .xForwardedProto
      default: .other
      }
  }
}

/// A set of known fields.
struct KnownFields: OptionSet, Sendable {
  var rawValue: UInt16

  init(rawValue: UInt16) { self.rawValue = rawValue }
  @inline(__always) init(_ field: KnownField) { rawValue = 1 << UInt16(field.rawValue) }

  func contains(_ field: KnownField) -> Bool { rawValue & KnownFields(field).rawValue != 0 }

  /// Those that are meant only for the next party (RFC 9110, section 7.6.1).
  static let ofConnection: KnownFields = [
    KnownFields(.connection), KnownFields(.keepAlive), KnownFields(.proxyConnection),
    KnownFields(.te), KnownFields(.transferEncoding), KnownFields(.upgrade),
  ]
  /// Those that say where the body ends.
  static let framing: KnownFields = [KnownFields(.contentLength), KnownFields(.transferEncoding)]
  /// Those that describe clients before this one (RFC 7239 and its forerunners).
  static let forwarding: KnownFields = [
    KnownFields(.forwarded), KnownFields(.xForwardedFor), KnownFields(.xForwardedHost),
    KnownFields(.xForwardedProto),
  ]
}
