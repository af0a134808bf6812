import Glibc

/// Undoes a parent's ignoring of SIGCHLD, which this process inherits. The system would otherwise
/// discard children that end, and `waitpid` would never report them.
package func keepExitCodesOfChildren() { signal(SIGCHLD, SIG_DFL) }
