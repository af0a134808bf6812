import KVACL
import KVAccess
import KVPorts

/// Refused requests, for ACL LOG, INFO and the audit log.
extension RedisPort {
  mutating func noteDenials(of client: RedisClient) {
    let line = client.session.description(client.link(at: now.monotonic)).line
    for denial in client.session.denials {
      record(denial, client: line.dropLast())
      // Wrong passwords have their own lines.
      if denial.cause != .auth { audit(denial, from: client.from) }
    }
    client.session.denials = []
  }

  /// Takes a call that a script was not allowed. Its client may be at another node.
  package mutating func note(scriptDenial denial: Denial) {
    record(denial, from: "script:0")
    audit(denial, from: "a script")
  }

  /// Takes a denial at another port of this node, which is in the audit log already.
  package mutating func record(_ denial: Denial, from address: String) {
    // Libraries read these fields as numbers, and fail without them.
    let zeros = "age idle db sub psub ssub qbuf qbuf-free argv-mem obl oll omem tot-mem"
      .split(separator: " ").map { "\($0)=0" }.joined(separator: " ")
    record(denial, client: "id=0 addr=\(address) \(zeros) multi=-1 user=".utf8 + denial.user)
  }

  private mutating func record(_ denial: Denial, client: [UInt8]) {
    counters.denials[denial.cause, default: 0] += 1
    denials.add(denial, client: client, now: now.wall)
  }

  private mutating func audit(_ denial: Denial, from: String) {
    guard let omitted = denialLine.admit(at: now.monotonic) else { return }
    events.append(
      LogEvent(.warning, "refused \(from): \(denial.explanation)\(omitted)", audit: .refusal))
  }
}
