/** Gives every command of a finished tree the behaviour that all share, so that a new command cannot leave it out. */

import { type Command, Option } from 'commander'
import type { Terminal } from '../../runtime/terminal.ts'
import { failureJson, wantsJson } from '../failures.ts'
import { escapeControls, warn } from '../output.ts'
import { COMMANDS_BY_EFFECT } from './effects.ts'
import { EXAMPLES } from './examples.ts'
import { CONNECTION_HEADING } from './flags.ts'
import { reportOverrides } from './repetition.ts'

const PARENT_EXAMPLES_MAX = 3

/** Such as `sluice topic list`. */
export function commandPath(command: Command): string {
  return command.parent === null ? command.name() : `${commandPath(command.parent)} ${command.name()}`
}

/** A command that only groups others shows the first example of some of them. */
export function listExamples(command: Command): string[] {
  const path = commandPath(command)
  const own = EXAMPLES[path.replace(/^sluice ?/, '')]
  if (own !== undefined) return own.map((words) => `${path} ${words}`.trimEnd())
  return command.commands.flatMap((child) => listExamples(child).slice(0, 1)).slice(0, PARENT_EXAMPLES_MAX)
}

/** Makes a usage error name the command that it occurred in, and return instead of ending the process. */
function reportUsageErrors(command: Command, terminal: Terminal): void {
  const path = commandPath(command)
  const isJson = wantsJson(terminal)
  command
    .exitOverride()
    .showHelpAfterError(!isJson && `Usage: ${path} ${command.usage()}\nRun "${path} --help" for details.`)
    .configureOutput({
      writeOut: (text) => void terminal.write(text),
      writeErr: (text) => terminal.writeError(text.replace(/[^\n]+/g, escapeControls)),
      outputError: (text, write) =>
        write(isJson ? failureJson(null, text.replace(/^error: /, '').trim()) : text),
    })
}

/** Connection flags before a command's name are defaults, as in a shell alias. Flags after the name replace them. */
function forwardConnectionFlags(parent: Command | null, command: Command): void {
  if (parent === null) return
  for (const option of parent.options) {
    const name = option.attributeName()
    const value = parent.getOptionValue(name)
    if (value === undefined || option.helpGroupHeading !== CONNECTION_HEADING) continue

    if (!command.options.some((own) => own.attributeName() === name))
      command.error(`error: ${commandPath(command)} does not take ${option.long}`)
    if (command.getOptionValueSource(name) !== 'cli') command.setOptionValueWithSource(name, value, 'cli')
  }
  forwardConnectionFlags(parent.parent, command)
}

function applyToTree(command: Command, terminal: Terminal): void {
  if (command.options.some(({ long }) => long === '--output'))
    command.addOption(new Option('--json', 'the same as -o json').implies({ output: 'json' }))
  reportOverrides(command, (message) => warn(terminal, message))
  reportUsageErrors(command, terminal)
  if (COMMANDS_BY_EFFECT.destroys.includes(commandPath(command).replace(/^sluice /, '')))
    command.addHelpText(
      'after',
      '\nThis command can destroy data. --dry-run shows what, and changes nothing.',
    )
  command.addHelpText('after', () => ['\nExamples:', ...listExamples(command)].join('\n  '))
  for (const child of command.commands) applyToTree(child, terminal)
}

export function applyGrammar(program: Command, terminal: Terminal): void {
  program.hook('preAction', (_program, command) => forwardConnectionFlags(command.parent, command))
  applyToTree(program, terminal)
}
