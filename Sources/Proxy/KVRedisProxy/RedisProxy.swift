import KVAccess
import KVBasics
import KVLinks
import KVPorts
import KVProxy
import KVRESP
import KVRedisSessions

/// One worker of a proxy in front of a Redis Cluster, for clients without cluster support.
package struct RedisProxy: ProxyWorker {
  var settings: RedisProxySettings
  /// The number of this worker, and the number of all workers, so that clients of different workers
  /// have different ids.
  let worker: (number: Int, count: Int)
  var clients = ProxyClientTable()
  var upstreams = UpstreamTable()
  var cluster: RedisCluster
  var held = HeldCalls()
  var now = Moment(monotonic: 0, wall: 0)
  var effects = WorkerEffects()
  /// Bytes of all requests that nodes have not answered.
  var pendingBytes = 0
  /// Until this time nodes are expected to refuse some commands.
  var cautiousUntil: UInt64 = 0
  /// Clients that wait until ``pendingBytes`` is lower.
  var crowded: [ProxyClient] = []
  /// When connections are checked that may have failed silently; `.max`: none is open.
  var checkAt = UInt64.max
  /// The ``SlotMap/slotsVersion`` for which subscriptions were last arranged.
  var arrangedSlots = 0
  /// Pending CLIENT UNBLOCK commands, by the number of their question to other workers.
  var unblockings: [UInt64: Unblocking] = [:]
  var isDraining = false
  /// Whether the process ends very soon.
  var isHurried = false
  /// While draining: when clients are checked next.
  var leaveAt = UInt64.max
  var counters = RedisProxyCounters()
  var addressCounts = ClientCounts()
  var wrongPassword = RareLine()
  var lostLine = RareLine()
  private var dirtyClients: [ProxyClient] = []
  private var dirtyUpstreams: [Upstream] = []
  private let anchor = Anchor()

  /// - Parameters:
  ///   - worker: the number of this worker among `workers`, from 0.
  ///   - seed: decides which nodes are asked about the cluster.
  package init(_ settings: RedisProxySettings, worker: Int, of workers: Int, seed: UInt64) {
    self.settings = settings
    self.worker = (worker, max(1, workers))
    cluster = RedisCluster(seed: seed)
  }

  package var deadline: UInt64 {
    min(min(cluster.deadline, held.deadline), min(checkAt, leaveAt))
  }

  package mutating func turn(
    _ now: Moment, _ inputs: [WorkerInput<RedisProxySettings>]
  ) -> WorkerEffects {
    self.now = now
    for input in inputs {
      switch input {
      case .link(let input): receive(input)
      case .settings(let settings): adopt(settings)
      case .report: effects.report = report()
      case .drain:
        isDraining = true
        leaveAt = now.monotonic
      case .hurry: isHurried = true
      case .order(.blocked(let client)): take(client)
      // A worker without commands for a node would not notice the change, and send publishers to
      // the wrong one.
      case .order(.failed): cluster.doubt(now: now.monotonic)
      // The cluster decides which node has which keys.
      case .order: break
      }
    }
    let (owners, masters) = (cluster.map.ownersVersion, cluster.map.masters)
    if let gone = cluster.advance(
      settings, now: now.monotonic, &effects.links, &effects.events)
    {
      // The old owners will refuse the active commands, perhaps after the new ones have accepted
      // later ones.
      if cluster.map.ownersVersion != owners {
        beCautious()
        for node in masters where !cluster.map.masters.contains(node) {
          if let address = nodeAddress(node) { effects.orders.append(.failed(address)) }
        }
      }
      for node in gone { retire(node) }
      leaveFailedNodes()
      arrangeSubscriptions()
    }
    while let held = held.takeDue(now: now.monotonic) { resume(held) }
    if checkAt <= now.monotonic { check() }
    finishTurn()
    defer { effects = WorkerEffects() }
    return effects
  }

  private mutating func adopt(_ settings: RedisProxySettings) {
    if settings.nodes != self.settings.nodes { cluster.forget(now: now.monotonic) }
    let isOther = settings.accounts != self.settings.accounts
    let isEncryptionOther = settings.nodesUseTLS != self.settings.nodesUseTLS
    self.settings = settings
    if isEncryptionOther {
      // Shared connections would otherwise stay as they are for as long as their nodes run.
      for upstream in upstreams.everyone {
        lose(upstream, .closed, "TLS was switched \(settings.nodesUseTLS ? "on" : "off")")
      }
    }
    for case let client? in clients.clients where client.session.isAuthenticated {
      client.parser.limits = settings.limits.request
    }
    guard isOther else { return }
    for client in clients.clients.compactMap(\.self)
    where !client.follow(settings.accounts) { end(client) }
  }

  private mutating func receive(_ input: LinkInput) {
    let connection = input.connection
    if connection.portKind.isForBackends {
      guard let upstream = upstreams[connection] else { return }
      receive(input, from: upstream)
    } else if connection.portKind.isForChecks {
      cluster.receive(input, now: now.monotonic, &effects.links)
    } else if case .accepted(_, let from) = input {
      accept(connection, from: from)
    } else if let client = clients[connection] {
      receive(input, from: client)
    }
  }

  /// Lets clients continue whose answers have arrived, and sends everything that was collected.
  private mutating func finishTurn() {
    if !crowded.isEmpty, pendingBytes <= settings.limits.pendingBytesMax / 2 {
      for client in crowded {
        client.isCrowded = false
        clients.mark(client)
      }
      crowded = []
    }
    clients.takeDirty(into: &dirtyClients)
    while !dirtyClients.isEmpty {
      for client in dirtyClients { finishTurn(client) }
      clients.takeDirty(into: &dirtyClients)
    }
    upstreams.takeDirty(into: &dirtyUpstreams)
    for upstream in dirtyUpstreams { flush(upstream) }
    dirtyUpstreams.removeAll(keepingCapacity: true)
    if isDraining {
      closeUnused()
      effects.isDrained = clients.count == 0
    }
  }

  private mutating func finishTurn(_ client: ProxyClient) {
    if client.isGone { return }
    if !client.refused.isEmpty { resumeRefused(client) }
    // The answers allow more requests to start.
    if client.subscriptions != nil { confirmSubscriptions(client) }
    if client.isStalled { serve(client) }
    if !client.answers.output.isEmpty {
      effects.links.append(.send(client.connection, client.answers.output))
      client.answers.output = []
      client.lastAnswerAt = now.monotonic
    }
    if client.answers.parkedBytes > settings.limits.parkedBytesMax {
      effects.events.append(
        LogEvent(
          .warning,
          "closed Redis client \(client.from): more than the allowed bytes of answers "
            + "(waiting-bytes) wait for an earlier one"))
      end(client)
    } else if client.answers.isEmpty, client.isClosing || client.isFinished && !client.isStalled {
      end(client)
    }
  }

  /// Gives the loop the bytes for a connection, if it accepts more.
  private mutating func flush(_ upstream: Upstream) {
    guard case .ready = upstream.phase, upstream.hasUnsent, !upstream.isCongested,
      !upstream.isSilent(now: now.monotonic)
    else { return }
    effects.links.append(.send(upstream.connection, upstream.takeUnsent()))
  }
}
