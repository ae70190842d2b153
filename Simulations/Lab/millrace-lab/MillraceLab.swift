import ArgumentParser

/// Measurements, studies and test clients, in a program of their own, so that a server links none of them.
///
/// `millrace bench` and `millrace study` start it, so its help texts call it `millrace`.
@main
struct MillraceLab: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "millrace", abstract: "Measurements and studies.",
        subcommands: [Bench.self, StudyCommand.self, ClientLoad.self, HoldSlots.self])
}
