import Glibc
import KVArguments
import KVBalancing
import KVBasics
import KVDaemon
import KVJSON
import KVProxyOptions

/// Commands for a running proxy, sent to its admin port.
let adminCommands = [
  Command(
    "status", summary: "Shows the status of a running proxy and its backends.",
    flags: adminFlags + [jsonFlag]),
  Command(
    "weight", operands: "BACKEND N", count: 2...2,
    summary: "Changes a backend's share of the requests; 0: it gets no new ones.",
    flags: adminFlags,
    details: "    The weight applies until the proxy reads its settings again or restarts."),
  Command(
    "drain", operands: "BACKEND", count: 1...1,
    summary: "Sends a backend no new requests; it finishes its active ones.", flags: adminFlags),
  Command(
    "enable", operands: "BACKEND", count: 1...1,
    summary: "Sends requests to a drained backend again.",
    flags: adminFlags),
]

private let jsonFlag = {
  var flag = Flag("json", help: "Print a JSON document instead of text.")
  flag.environmentName = ""
  return flag
}()

private let adminFlags = {
  var address = Flag(
    "admin", value: "HOST:PORT", default: "127.0.0.1:7900",
    help: "Address of the proxy's admin port.")
  address.environmentName = "SHARDKV_PROXY_ADMIN"
  var token = Flag(
    "token-file", value: "FILE",
    help: "File whose first line is the token, if the proxy has --admin-token-file.")
  token.environmentName = "SHARDKV_PROXY_ADMIN_TOKEN_FILE"
  return [address, token]
}()

func administer(_ command: ParsedCommand) throws -> ExitCode {
  let address = trimmed(try command.required("admin"))
  guard let endpoint = Endpoint(UInt16(address) == nil ? address : "127.0.0.1:\(address)") else {
    throw UsageError("--admin '\(address)': write HOST:PORT")
  }
  let host = endpoint.host.contains(":") ? "[\(endpoint.host)]" : endpoint.host
  let token = try command["token-file"].map { file in
    try Secret.read(file, "token", of: "token-file", options.program)
  }
  let client = AdminClient(address: "\(host):\(endpoint.port)", token: token)
  guard command.command != "status" else {
    let answer = try client.ask("GET", command.isOn("json") ? "/status?pretty" : "/status")
    EventLog.put(
      command.isOn("json") ? String(decoding: answer, as: UTF8.self) : text(ofStatus: answer),
      on: STDOUT_FILENO)
    return .done
  }
  let backend = command.operands[0]
  let path: String
  do throws(ValueError) {
    path = "/backends/\(try BackendAddress(typed: backend))/\(command.command)"
  } catch {
    throw UsageError("backend '\(backend)': \(error)")
  }
  let weight = command.operands.dropFirst().first
  if let weight, UInt16(weight) == nil {
    throw UsageError("weight '\(weight)': write a number from 0 to 65535")
  }
  let answer = try client.ask("POST", path, weight ?? "")
  EventLog.put(table(of: JSON(parsing: answer)?["backends"]?.values ?? []), on: STDOUT_FILENO)
  return .done
}

private func text(ofStatus answer: [UInt8]) -> String {
  let status = JSON(parsing: answer) ?? .null
  func text(_ name: String) -> String { status[name]?.scalarText ?? "?" }
  let uptime = lasting(seconds: status["uptimeSeconds"]?.double.map { Int($0) } ?? 0)
  var lines = [
    "shardkv-proxy \(text("version")) for \(text("mode")), up for \(uptime)"
      + (text("draining") == "true" ? ", stopping when all requests are done" : ""),
    "threads: \(text("workers")), clients: \(text("clients")), active requests: "
      + text("requests") + (status["queued"]?.double ?? 0 > 0 ? ", queued: \(text("queued"))" : ""),
  ]
  lines += (status["problems"]?.values ?? []).compactMap { $0.scalarText.map { "problem: \($0)" } }
  if case .string(let reason)? = status["settings"]?["problem"] {
    lines.append("problem: the newest settings were refused: \(reason)")
  }
  lines += (status["notices"]?.values ?? []).compactMap { $0.scalarText.map { "note: \($0)" } }
  return lines.joined(separator: "\n") + "\n" + table(of: status["backends"]?.values ?? [])
}

/// One line for each backend, in columns.
private func table(of backends: [JSON]) -> String {
  let head = ["BACKEND", "POOL", "STATE", "WEIGHT", "NOW", "ANSWERS", "FAILURES", "MEAN", ""]
  let rows = [head] + backends.map { row(of: $0) }
  let widths = head.indices.map { column in rows.map { $0[column].count }.max() ?? 0 }
  return rows.map { line(of: $0, widths: widths) }.joined()
}

private func row(of backend: JSON) -> [String] {
  let texts = ["address", "pool", "state", "weight", "requests"].map {
    backend[$0]?.scalarText ?? "?"
  }
  let sums = ["responses", "failures"].map {
    grouped(Int(backend[$0]?.values.compactMap(\.double).reduce(0, +) ?? 0))
  }
  let mean = backend["responseMilliseconds"]?.double.map { "\(fixed($0, 1)) ms" } ?? "-"
  return texts + sums + [mean, backend["reason"]?.scalarText ?? ""]
}

private func line(of cells: [String], widths: [Int]) -> String {
  var line = ""
  for (cell, width) in zip(cells, widths) {
    line += cell + String(repeating: " ", count: max(0, width - cell.count) + 2)
  }
  while line.last == " " { line.removeLast() }
  return line + "\n"
}
