import Foundation
import PackagePlugin

/// Gives targets constants that nobody writes by hand: `KVDaemon` the name of the commit that is being
/// built, others the files in their folder `Dashboard` or `CommandList`.
///
/// It runs before every build, whoever starts it, and writes its file only when a constant changed:
/// then that target is compiled anew, and what imports it. For the commit, an option for the compiler
/// would rebuild everything, and what Package.swift finds out by itself is kept for later builds. The
/// package manager's own way to embed files makes arrays of numbers, which take the compiler as long as
/// ten times the code around them.
@main struct MakeConstants: BuildToolPlugin {
  func createBuildCommands(context: PluginContext, target: any Target) -> [Command] {
    let folder = context.pluginWorkDirectoryURL
    let (script, source) =
      target.name == "KVDaemon"
      ? (nameCommit, context.package.directoryURL)
      : (embedFiles, target.directoryURL)
    return [
      .prebuildCommand(
        displayName: "Make constants of \(target.name)", executable: URL(filePath: "/bin/sh"),
        arguments: ["-c", script + write, "sh", source.path, folder.path],
        outputFilesDirectory: folder)
    ]
  }

  /// The name is empty without git, and in a folder that was unpacked inside another repository.
  private let nameCommit = """
    cd "$1" && exec 2>/dev/null || exit
    commit=
    if [ -e .git ]; then
      commit=$(git --no-optional-locks describe --always --dirty --abbrev=12 --exclude '*')
    fi
    text="/// The commit that was built, as git abbreviates it; empty: unknown.
    package let programCommit = \\"$commit\\""

    """

  /// A file `page.js` becomes `EmbeddedFiles.page_js`.
  private let embedFiles = """
    cd "$1/Dashboard" 2>/dev/null || cd "$1/CommandList" || exit
    text="/// The files in a folder of this target.
    enum EmbeddedFiles {"
    for file in *; do
      text="$text
    static let $(echo "$file" | tr . _) = ####\\"\\"\\"
    $(cat "$file")

    \\"\\"\\"####"
    done
    text="$text
    }"

    """

  private let write = """
    file=$2/Constants.swift
    [ "$text" = "$(cat "$file" 2>/dev/null)" ] || printf '%s\\n' "$text" >"$file"
    """
}
