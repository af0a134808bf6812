/// The memory that the requests at one port may take, by the latest measurement. Sizes are bytes.
package struct RequestAllowance: Hashable, Sendable {
  /// What large requests can still take; negative if even the reserve for them is in use.
  package var spare: Int = .max / 2
  /// What unparsed requests may take before clients that wait for an answer are not read.
  package var inputMax: Int = .max / 2
  /// Whether the process must not grow.
  package var isFull: Bool = false
  /// Whether unsent answers take more than the node's reserve, and have less than that left.
  package var hasExcessOutput = false

  package init() {}

  /// The budget of an ``AdmissionQueue``, which uses up to twice as much for requests that are
  /// copied up to three times.
  package var budget: Int { max(inputMax / 2, spare / 8) }
}
