/// The channels on which Redis Sentinel announces events. Libraries follow the addresses in such
/// messages and log in there, so only the node itself may send them.
extension Subscription {
  /// Whether this is the name of one of Sentinel's events.
  package var isSentinelChannel: Bool { Self.sentinelChannels.contains(name) }

  /// Those of Redis 7.0, and the other spellings that libraries listen for. Other names may begin
  /// with a sign, too: applications use telephone numbers and negative IDs as channels.
  fileprivate static let sentinelChannels = Set(
    """
    __sentinel__:hello +switch-master +redirect-to-master +reset-master +monitor -monitor +set \
    +slave +replica +sentinel -dup-sentinel +sentinel-address-switch +sentinel-address-update \
    +sentinel-invalid-addr +config-update-from +new-epoch +sdown -sdown +odown -odown +reboot \
    +role-change -role-change +tilt -tilt +try-failover +vote-for-leader +elected-leader \
    +selected-slave +promoted-slave +convert-to-slave +fix-slave-config +slave-reconf-sent \
    +slave-reconf-sent-be -slave-reconf-sent-timeout +slave-reconf-inprog +slave-reconf-done \
    +replica-reconf-done +failover-detected +failover-state-select-slave \
    +failover-state-send-slaveof-noone +failover-state-wait-promotion \
    +failover-state-reconf-slaves +failover-end +failover-end-for-timeout \
    -failover-abort-not-elected -failover-abort-no-good-slave -failover-abort-slave-timeout \
    +script-child -script-child -script-error -script-timeout -cmd-link-reconnection \
    -pubsub-link-reconnection failover-end failover-end-for-timeout fix-slave-config
    """.split(separator: " ").map { Array($0.utf8) })
}

extension SubscriptionSet {
  /// Whether one of the channels is Sentinel's.
  package var hasSentinelChannel: Bool {
    Subscription.sentinelChannels.contains { contains(Subscription(kind: .channel, name: $0)) }
  }
}
