import KVBasics
import KVMachines
import KVPorts

/// What `shardkv-server start` was told, and has found out about its machine.
package struct SupervisorOptions: Sendable {
  package var founding: FoundingOptions
  /// Without replicas. Its address is that of `--advertise`; empty: none was given.
  package var machine: Machine
  /// The address at which the supervisor listens.
  package var listen: String
  /// The only cluster that the machine may join; it then founds none.
  package var cluster: ClusterID?
  package var bugs: MachineBugs = []

  package init(founding: FoundingOptions, machine: Machine, listen: String) {
    (self.founding, self.machine, self.listen) = (founding, machine, listen)
  }
}

/// A fact that a ``MachineSupervisor`` is told.
package enum SupervisorInput: Sendable {
  /// Another supervisor has sent a greeting.
  case greeted(by: Introduction)
  /// The results of ``SupervisorAction/greet(_:)``. `isDenied`: the login was refused.
  case answered(address: String, Introduction)
  case unreachable(address: String, reason: String, isDenied: Bool)
  /// The results of ``SupervisorAction/report(_:)``.
  case reported(MachineReply)
  case notReported(reason: String)
  /// The file is durable. If it could not be written, nothing is told.
  case saved(MachineFile)
  /// The results of ``SupervisorAction/create(_:folder:_:)``. The folder is durable.
  case created(NewReplica, folder: String)
  case notCreated(ReplicaID, reason: String)
  /// A replica's process has ended, or could not be started. `code` is its exit code; `nil`: a
  /// signal has ended it.
  case ended(ReplicaID, code: Int32?)
  /// Once a second for each process: a number that changes whenever its event loop has run.
  case examined(ReplicaID, activity: UInt64)
  /// The folder of a retired replica is gone.
  case deleted(ReplicaID)
  /// Once a second: the version, the disk, and the warnings about settings and files.
  case measured(MachineCondition)
  /// The settings were read again, and are valid.
  case settingsChanged
  /// SIGHUP.
  case reload
  /// SIGTERM or SIGINT.
  case stop
}

/// What must be done for a ``MachineSupervisor``, in the order given.
package enum SupervisorAction: Sendable {
  package enum Signal: Sendable { case reload, stop, kill }

  /// Send ``MachineSupervisor/introduction`` there, unless the last one is still unanswered.
  case greet(String)
  /// Send this to the controllers' leader, unless the last one is still unanswered.
  case report(MachineReport)
  case save(MachineFile)
  /// Create a replica's folder. One of that name has never been used, and is replaced.
  case create(NewReplica, folder: String, KnownCluster)
  case start(LocalReplica)
  case signal(ReplicaID, Signal)
  /// Rename the folder to ``RetiredReplica/keptFolder``, unless that is done.
  case setAside(RetiredReplica)
  case delete(RetiredReplica)
  case log(LogEvent)
  /// All replicas have ended. `refusal` says why the machine cannot run; `nil`: it was told to
  /// stop.
  case exit(refusal: String?)
}

let second: UInt64 = 1_000 * nanosecondsPerMillisecond
