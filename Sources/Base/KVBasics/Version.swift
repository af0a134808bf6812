/// The version of all programs of the project. It is defined only here: `--version`, the status of
/// a node, metrics and package names use it. Change it in the commit that is released.
package let programVersion = "0.5.0"
