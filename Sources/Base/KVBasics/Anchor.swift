/// Prevents copies of the large value that contains it while that value is only read.
///
/// Swift copies a struct of known layout to the stack for each call of a function that does not
/// change it. A node has 4 KB, and each turn makes about thirty such calls. The layout of an
/// existential is only known at run time, so a struct that contains one is passed by address
/// instead, without a copy.
package struct Anchor: Sendable {
  private let unknown: (any Sendable)?

  package init() { unknown = nil }
}
