//! The command-line definition: its help text and its legacy names.

use belfry::cli::Cli;
use clap::CommandFactory as _;

#[test]
fn clap_definition_is_valid() {
    Cli::command().debug_assert();
}

/// Appends the `--help` output of `command` and of all its subcommands.
fn append_help(command: &clap::Command, path: &str, text: &mut String) {
    // The output must depend on neither the terminal nor the environment.
    let mut normalized_command = command.clone().term_width(100).mut_args(|arg| {
        let has_env_var = arg.get_env().is_some();
        arg.hide_env_values(has_env_var)
    });
    text.push_str(&format!("$ {path} --help\n{}\n", normalized_command.render_long_help()));
    for subcommand in command.get_subcommands().filter(|subcommand| subcommand.get_name() != "help") {
        append_help(subcommand, &format!("{path} {}", subcommand.get_name()), text);
    }
}

#[test]
fn help_wording() {
    let mut text = String::new();
    // Skip clap's `Command::build`, so that the global options appear once instead of under every subcommand.
    append_help(&Cli::command(), "belfry", &mut text);
    insta::assert_snapshot!("help_wording", text);
}

#[test]
fn every_argument_has_help_text() {
    let mut commands = vec![Cli::command()];
    while let Some(command) = commands.pop() {
        for argument in command.get_arguments().filter(|argument| !argument.is_hide_set()) {
            assert!(argument.get_help().is_some(), "{} {}", command.get_name(), argument.get_id());
        }
        commands.extend(command.get_subcommands().filter(|subcommand| !subcommand.is_hide_set()).cloned());
    }
}
