import KVAdmin

/// The settings of the admin port.
package struct ProxyAdminSettings: Sendable {
  /// The token that allows changes of backends; `nil`: only programs on this machine can change
  /// them.
  package var token: [UInt8]?
  /// Whether operators can change backends; `false`: the servers decide which of them gets
  /// requests.
  package var steersBackends = true
  /// Host names that requests may use, besides `localhost` and all IP addresses.
  package var hosts: [String] = []
  /// Limits for clients, which only apply from the start.
  package var clients: HTTPClientLimits = {
    var limits = HTTPClientLimits()
    limits.table.clientsMax = 100
    limits.table.inputTotalMax = 4 << 20
    limits.message.bodyBytesMax = 1_024
    return limits
  }()

  package init() {}
}
