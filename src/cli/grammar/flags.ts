/** The flags that many commands have: for the connection, the output, a plan and config files. */
import { type Command, Option } from 'commander'
import type { CliContext } from '../context.ts'
import { BOOTSTRAP_DEFAULT } from '../profile.ts'
import { collectPair, collectText } from './repetition.ts'

export const CONNECTION_HEADING = 'Connection:'
const OPTIONS_HEADING = 'Options:'

/** A hidden option that sets the same value as `target`. */
class Alias extends Option {
  readonly #attribute: string

  constructor(flags: string, target: Option) {
    super(flags)
    this.#attribute = target.attributeName()
    if (target.parseArg !== undefined) this.argParser(target.parseArg)
    this.hideHelp()
  }

  override attributeName(): string {
    return this.#attribute
  }
}

/** Accepts the spellings of kcat, rpk and Kafka's scripts. `aliases` maps each to an option that `command` has. */
export function withAliases(command: Command, aliases: Readonly<Record<string, string>>): Command {
  for (const [alias, long] of Object.entries(aliases)) {
    const target = command.options.find((option) => option.long === long)
    if (target === undefined) throw new Error(`${command.name()} has no option ${long}`)
    command.addOption(new Alias(target.required ? `${alias} <value>` : alias, target))
  }
  return command
}

export function withConnectionFlags(command: Command, context: CliContext): Command {
  const preset = context.terminal.environment.SLUICE_BOOTSTRAP ?? BOOTSTRAP_DEFAULT
  command
    .optionsGroup(CONNECTION_HEADING)
    .option('--bootstrap <host:port>', `bootstrap brokers, separated by commas (default: ${preset})`)
    .option('--command-config <file>', "Kafka's client properties, for TLS and SASL; repeatable", collectText)
    .option('--profile <name>', 'client properties from ~/.config/sluice/profiles/NAME.properties')
    .optionsGroup(OPTIONS_HEADING)
  return withAliases(command, { '--bootstrap-server': '--bootstrap', '--brokers': '--bootstrap' })
}

/** Adds the connection flags and `-o` to a command. */
export function withClusterFlags(command: Command, context: CliContext): Command {
  return withConnectionFlags(command, context).addOption(outputOption())
}

/** Every command that has a plan takes both flags, so that a script need not know the command's default. */
export function withPlanFlags(command: Command, executeHelp: string): Command {
  return command
    .option('--execute', executeHelp)
    .addOption(new Option('--dry-run', 'only print the plan').conflicts('execute'))
}

export function outputOption(description = 'output format'): Option {
  return new Option('-o, --output <format>', description).choices(['table', 'json', 'jsonl']).default('table')
}

/** The configs of a broker or a service. */
export function withConfigFlags(command: Command, fileHelp: string): Command {
  return command
    .option(
      '--config <file>',
      `${fileHelp}; repeatable, and a later file overrides an earlier one`,
      collectText,
    )
    .option(
      '--set <key=value>',
      'set a config, repeatable; overrides the files and the environment',
      collectPair,
    )
}
