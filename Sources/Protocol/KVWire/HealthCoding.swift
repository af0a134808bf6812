import KVBasics
import KVJSON
import KVShardMap

extension FrameWriter {
  mutating func health(_ health: GroupHealth) {
    identity("leader", health.leader)
    wide("term", health.term)
    wide("membership", health.membership)
    array("members", health.members) { writer, member in
      writer.object { writer in
        writer.identity("id", member.id)
        writer.text("peer", member.address.peer)
        writer.flag("voter", member.isVoter)
        writer.flag("healthy", member.isHealthy)
        if let fault = member.fault { writer.text("fault", fault.rawValue) }
        writer.flag("mayLead", member.mayLead)
        writer.number("percent", member.percent)
        writer.wide("position", member.position)
      }
    }
    flag("keepsLeader", health.keepsLeader)
    wide("configuration", health.configuration.rawValue)
    flag("migrating", health.isMigrating)
    number("dataBytes", health.dataBytes)
    if let bytes = health.snapshotBytes { number("snapshotBytes", bytes) }
  }
}

extension GroupHealth {
  init(_ object: JSONObject) throws(JSONError) {
    self.init(
      leader: try object.identity("leader"), term: try object.counter("term"),
      membership: try object.counter("membership"), members: [])
    var list = try object.list("members")
    while let entry = try list.object() {
      let address = ReplicaAddress(id: try entry.identity("id"), peer: try entry.text("peer"))
      var member = Member(address, isVoter: try entry.flag("voter"))
      // Version 0.4 names no fault.
      let fault = try entry.optionalText("fault").flatMap { ReplicaFault(rawValue: $0) }
      member.fault = try entry.flag("healthy") ? nil : fault ?? .silent
      member.mayLead = try entry.flag("mayLead")
      member.percent = min(max(0, try entry.int("percent")), 100)
      member.position = try entry.wide("position")
      members.append(member)
    }
    (keepsLeader, isMigrating) = (try object.flag("keepsLeader"), try object.flag("migrating"))
    configuration = try object.configNumber("configuration")
    dataBytes = min(max(0, try object.int("dataBytes")), 1 << 50)
    guard object.has("snapshotBytes") else { return }
    snapshotBytes = min(max(0, try object.int("snapshotBytes")), 1 << 50)
  }
}
