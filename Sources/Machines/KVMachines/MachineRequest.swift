import KVJSON

/// A request about machines to the controllers' leader.
package enum MachineRequest: Hashable, Sendable {
  case report(MachineReport)
  /// Asks what a command would do. The answer is ``MachineReply/plan(_:)``.
  case preview(MachineCommand)
  /// Carries a command out. Repeating it has no further effect.
  case command(MachineCommand)

  /// Whether the document can only be read as ``preview(_:)``, since its first field decides that.
  package static func isPreview(_ document: [UInt8]) -> Bool {
    document.starts(with: "{\"preview\":".utf8)
  }
}

/// A command of `shardkv-cli machines`.
package enum MachineCommand: Hashable, Sendable {
  /// Moves all replicas off the machines with these hosts, addresses or ids, and forgets them.
  case remove([String])
  /// Keeps machines that are being removed.
  case keep([String])
  /// No change begins for so many seconds; 0 ends a pause.
  case pause(seconds: Int)
  /// Takes over all groups with the members that they have now.
  case manage
  /// `nil`: as many as the machines can use.
  case setGroups(Int?)
  /// Gives each group so many voters.
  case setReplicas(Int)
  case setReplicaMemory(bytes: Int)
  case setReplaceAfter(seconds: Int)
  case setSpreadsLeaders(Bool)
}

package enum MachineReply: Hashable, Sendable {
  case assignment(Assignment)
  /// The machine cannot be a member, for this reason.
  case dismissal(String, Recoveries)
  /// What a command would do, as sentences.
  case plan([String])
}

extension MachineRequest: JSONCoded {
  package var json: JSON {
    switch self {
    case .report(let report): .fields(["report": report.json])
    case .preview(let command): .fields(["preview": command.json])
    case .command(let command): .fields(["command": command.json])
    }
  }

  package init(json: JSON) throws(DocumentError) {
    switch json.firstName {
    case "report": self = .report(try json.read("report"))
    case "preview": self = .preview(try json.read("preview"))
    case "command": self = .command(try json.read("command"))
    case let name: throw DocumentError("the request '\(name)' is unknown")
    }
  }
}

extension MachineCommand: JSONCoded {
  package var json: JSON {
    switch self {
    case .remove(let names): .fields(["remove": names.json])
    case .keep(let names): .fields(["keep": names.json])
    case .pause(let seconds): .fields(["pause": seconds.json])
    case .manage: .fields(["manage": .null])
    case .setGroups(let count): .fields(["groups": count.json])
    case .setReplicas(let count): .fields(["replicas": count.json])
    case .setReplicaMemory(let bytes): .fields(["replicaMemory": bytes.json])
    case .setReplaceAfter(let seconds): .fields(["replaceAfter": seconds.json])
    case .setSpreadsLeaders(let isOn): .fields(["spreadsLeaders": isOn.json])
    }
  }

  package init(json: JSON) throws(DocumentError) {
    let name = json.firstName
    switch name {
    case "remove": self = .remove(try json.read(name))
    case "keep": self = .keep(try json.read(name))
    case "pause": self = .pause(seconds: try json.read(name))
    case "manage": self = .manage
    case "groups": self = .setGroups(try json.read(name))
    case "replicas": self = .setReplicas(try json.read(name))
    case "replicaMemory": self = .setReplicaMemory(bytes: try json.read(name))
    case "replaceAfter": self = .setReplaceAfter(seconds: try json.read(name))
    case "spreadsLeaders": self = .setSpreadsLeaders(try json.read(name))
    default: throw DocumentError("the command '\(name)' is unknown")
    }
  }
}

extension MachineReply: JSONCoded {
  package var json: JSON {
    switch self {
    case .assignment(let assignment): .fields(["assignment": assignment.json])
    case .dismissal(let reason, let recoveries):
      .fields(["dismissal": reason.json, "recoveries": recoveries.json])
    case .plan(let sentences): .fields(["plan": sentences.json])
    }
  }

  package init(json: JSON) throws(DocumentError) {
    switch json.firstName {
    case "assignment": self = .assignment(try json.read("assignment"))
    case "dismissal":
      self = try .dismissal(
        json.read("dismissal"), json.read("recoveries", otherwise: Recoveries()))
    case "plan": self = .plan(try json.read("plan"))
    case let name: throw DocumentError("the answer '\(name)' is unknown")
    }
  }
}

extension JSON {
  /// The name of an object's first field, which tells the case of an enumeration.
  fileprivate var firstName: String {
    if case .object(let fields) = self { fields.first?.name ?? "" } else { "" }
  }
}
