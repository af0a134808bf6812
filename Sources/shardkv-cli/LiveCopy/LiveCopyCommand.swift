import Glibc
import KVArguments
import KVBasics
import KVDaemon
import KVJSON
import KVLiveCopy
import KVRedisSource
import KVTLS

let liveCopyFlags: [Flag] = [
  Flag("follow", help: "With a URL: after the keys, copy all changes until the cut-over."),
  Flag("verify", help: "With a URL: compare all keys of both sides by type, content and deadline."),
  Flag(
    "cut-over", help: "With a URL: stop the source's writes, wait for the last, and end the copy."),
  Flag("restart", help: "With a URL: delete the keys of an unfinished copy, and begin again."),
  Flag("abandon", help: "End an unfinished copy without its source. The keys stay as they are."),
  Flag("source-password-file", value: "FILE", help: "File with the password for the source."),
  Flag(
    "source-cacert", value: "FILE",
    help: "CA certificates that verify the source. Default: the system's."),
  Flag("source-cert", value: "FILE", help: "Client certificate, if the source requires one."),
  Flag(
    "source-key", value: "FILE",
    help: "Private key of --source-cert, if it is in a file of its own."),
  Flag("psync-command", value: "NAME", help: "The source's name for PSYNC, if it has another."),
  Flag(
    "progress", value: "DIR",
    help:
      "Folder for progress and a source's data. Default: shardkv in $XDG_STATE_HOME or "
      + "~/.local/state."
  ),
]

extension Failure {
  /// The exit code and message for what a step of a live copy has thrown.
  init(ofCopy error: any Error) {
    self =
      switch error {
      case let failure as Failure: failure
      case let error as SourceError:
        Failure(error.isPermanent ? .no : .unavailable, "the source \(error.message)")
      case let refusal as CopyTarget.Refusal: Failure(.no, refusal.reason)
      case is CopyTarget.Ended: Failure(.no, "another command has ended the copy")
      default: Failure(.internalError, "\(error)")
      }
  }
}

extension App {
  /// Carries out `import` if it concerns a running server; `nil`: it concerns a file.
  func liveCopy() throws -> ExitCode? {
    let steps: [String] = ["follow", "verify", "cut-over", "abandon"].filter { parsed.isOn($0) }
    guard steps.count < 2 else {
      throw UsageError(
        "--\(steps[0]) and --\(steps[1]) are separate steps: run one after the other")
    }
    let typed: String? = parsed.operands.first.flatMap { SourceURL.isOne($0) ? $0 : nil }
    if typed == nil, let path = parsed.operands.first, SourceURL.mayHavePassword(path),
      access(path, F_OK) != 0
    {
      throw UsageError(
        "there is no such file, and a URL must begin with redis://, rediss:// or redis+sentinel://")
    }
    if parsed.isOn("restart"), typed == nil || steps.contains(where: { $0 != "follow" }) {
      throw UsageError("--restart needs a URL, and goes only with --follow")
    }
    if steps == ["abandon"] { return try abandonCopy() }
    guard let typed else {
      guard let step = steps.first else { return nil }
      throw UsageError("--\(step) needs the URL of a server, such as redis://HOST:PORT")
    }
    guard !parsed.isOn("skip") else {
      throw UsageError("--skip is only for files: a live copy leaves out no key")
    }
    let source: RedisSource = try source(SourceURL(typed))
    clients.catchSignals([SIGINT, SIGTERM])
    do {
      switch steps.first {
      case "verify": return try CopyVerification(self, source).run()
      case "cut-over":
        var cutOver = CutOver(self, source)
        return try cutOver.run()
      default:
        var run: CopyRun = try CopyRun(self, source, follows: !steps.isEmpty)
        return try run.run()
      }
    } catch {
      throw Failure(ofCopy: error)
    }
  }

  private func source(_ url: SourceURL) throws -> RedisSource {
    let environment: [String: String] = processEnvironment()
    func variable(_ name: String) -> [UInt8]? {
      environment[name].flatMap { $0.isEmpty ? nil : Array($0.utf8) }
    }
    let password: [UInt8]? =
      try parsed["source-password-file"].map {
        try Secret.read($0, "password", of: "source-password-file", "shardkv-cli")
      } ?? variable("SHARDKV_SOURCE_PASSWORD")
    guard url.user == nil || url.password ?? password != nil else {
      throw UsageError(
        "the source's user needs a password: give --source-password-file FILE or set "
          + "SHARDKV_SOURCE_PASSWORD"
      )
    }
    let files: TLSSettings = TLSSettings(
      certificate: parsed["source-cert"], key: parsed["source-key"] ?? parsed["source-cert"],
      authorities: parsed["source-cacert"])
    guard url.usesTLS || files.files.isEmpty else {
      throw UsageError("certificates for the source need a URL that begins with rediss")
    }
    var tls: TLSContext?
    do throws(TLSFailure) {
      if url.usesTLS { tls = try TLSContext(.client, files) }
    } catch {
      throw Failure(.configuration, error.description)
    }
    return RedisSource(
      url, tls: tls, password: password, sentinelPassword: variable("SHARDKV_SENTINEL_PASSWORD"))
  }

  private func abandonCopy() throws -> ExitCode {
    let target: CopyTarget = try CopyTarget(self)
    var rest = ""
    do throws(Failure) {
      let record = try target.readRecord()
      if record == nil, try !target.isExpirySuspended() {
        throw Failure(.no, "the cluster has no unfinished copy")
      }
      if record?.isLoaded != true { rest = " Its first load was not complete." }
    } catch {
      guard error.code == .damagedData else { throw error }
    }
    try target.finish()
    return done(
      "The copy is given up: keys expire again.\(rest)", .fields(["abandoned": .bool(true)]))
  }
}
