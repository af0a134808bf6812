import KVJournal
import ShardCtrler
import ShardKV

extension ControllerMachine.Capture: SnapshotCapture {}
extension ControllerMachine.Restorer: SnapshotRestorer {}
extension ControllerMachine.Pieces: DigestCapture {
  /// The controllers' state is always compared as a whole.
  package var rest: [UInt8] { [] }
}

extension ShardGroupMachine.Capture: SnapshotCapture {}
extension ShardGroupMachine.Restorer: SnapshotRestorer {}
extension ShardGroupMachine.Pieces: DigestCapture {}

/// Replaces a state machine by what its restorer has made, and returns the old one.
package func exchange<Machine: Sendable>(
  _ machine: inout Machine, for restored: any Sendable
) -> any Sendable {
  guard var other = restored as? Machine else {
    fatalError("invariant broken: the snapshot contains another kind of state")
  }
  swap(&machine, &other)
  return other
}
