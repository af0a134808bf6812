import KVProxy

/// The pool of a route, and the timeouts and limits that apply to its requests. This is a class,
/// because each request would copy a value.
final class RouteDestination: Sendable {
  /// The index of the pool in ``HTTPBackends/pools``.
  let pool: Int
  let timeouts: HTTPProxyTimeouts
  let bodyBytesMax: Int
  let cookie: StickyCookie?

  init(_ route: Route, _ pool: PoolSettings, at index: Int, _ settings: HTTPProxySettings) {
    var timeouts = settings.timeouts
    var bodyBytesMax = settings.limits.messages.bodyBytesMax
    for own in [pool.overrides, route.overrides] {
      timeouts.body = own.body ?? timeouts.body
      timeouts.queue = own.queue ?? timeouts.queue
      timeouts.connect = own.connect ?? timeouts.connect
      timeouts.firstByte = own.firstByte ?? timeouts.firstByte
      timeouts.answer = own.answer ?? timeouts.answer
      timeouts.tunnel = own.tunnel ?? timeouts.tunnel
      timeouts.tries = own.tries ?? timeouts.tries
      bodyBytesMax = own.bodyBytesMax ?? bodyBytesMax
    }
    self.pool = index
    cookie = pool.stickyCookie.map { StickyCookie($0, pool.backends) }
    self.timeouts = timeouts
    self.bodyBytesMax = bodyBytesMax
  }
}
