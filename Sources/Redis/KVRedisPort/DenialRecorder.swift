import KVACL
import KVAccess
import KVBasics
import KVLinks
import KVPorts

/// Records the requests that logins forbid, for ACL LOG, INFO and the audit log.
struct DenialRecorder: Sendable {
  var log = DenialLog()
  private var line = RareLine()

  /// Takes the denials of a client's session, and returns the lines for the audit log.
  mutating func take(from client: RedisClient, _ counters: inout RedisCounters, now: Moment)
    -> [LogEvent]
  {
    let description = client.session.description(client.link(at: now.monotonic)).line
    var events: [LogEvent] = []
    for denial in client.session.denials {
      add(denial, client: description.dropLast(), &counters, now: now)
      // Wrong passwords have their own lines.
      if denial.cause != .auth { events += audit(denial, from: client.from, now: now) }
    }
    client.session.denials = []
    return events
  }

  /// Records a denial for a caller that is no client of this port.
  mutating func add(
    _ denial: Denial, from address: String, _ counters: inout RedisCounters, now: Moment
  ) {
    // Libraries read these fields as numbers, and fail without them.
    let zeros = "age idle db sub psub ssub qbuf qbuf-free argv-mem obl oll omem tot-mem"
      .split(separator: " ").map { "\($0)=0" }.joined(separator: " ")
    let client = "id=0 addr=\(address) \(zeros) multi=-1 user=".utf8 + denial.user
    add(denial, client: client, &counters, now: now)
  }

  private mutating func add(
    _ denial: Denial, client: [UInt8], _ counters: inout RedisCounters, now: Moment
  ) {
    counters.denials[denial.cause, default: 0] += 1
    log.add(denial, client: client, now: now.wall)
  }

  /// The line for the audit log, unless there have been too many lately.
  mutating func audit(_ denial: Denial, from caller: String, now: Moment) -> [LogEvent] {
    guard let omitted = line.admit(at: now.monotonic) else { return [] }
    return [
      LogEvent(.warning, "refused \(caller): \(denial.explanation)\(omitted)", audit: .refusal)
    ]
  }
}
