/**
 * What every command does around a change that destroys: it first says how much, asks a person, and afterwards prints the way back.
 *
 * All of that goes to standard error, and a script is never asked.
 */
import type { Command } from 'commander'
import type { Terminal } from '../runtime/terminal.ts'
import { type CommandWords, commandLine } from './command-line.ts'
import { withPlanFlags } from './grammar/flags.ts'
import { warn } from './output.ts'
import type { ConnectionFlags } from './profile.ts'

export interface PlanFlags {
  readonly dryRun?: boolean
  readonly execute?: boolean
}

/** For a command that acts by default. */
export function withLossFlags(command: Command): Command {
  return withPlanFlags(command, 'do not ask at a terminal')
}

/** Undefined in a script. With its output captured, a command runs in a script, even if that script has a terminal. */
export function promptOf(terminal: Terminal): Terminal['readLine'] {
  return terminal.outputIsTerminal ? terminal.readLine : undefined
}

/** Throws unless a person agrees, or there is none to ask. */
export async function askToContinue(terminal: Terminal, question = 'Continue?'): Promise<void> {
  const answer = await promptOf(terminal)?.(`${question} [y/N] `)
  if (answer !== undefined && !/^y(es)?$/i.test(answer.trim())) throw new Error('nothing was changed')
}

/** Prints the losses, and asks if there are any. Resolves to false in a dry run. */
export async function confirmLosses(
  terminal: Terminal,
  flags: PlanFlags,
  losses: readonly string[],
): Promise<boolean> {
  for (const loss of losses) warn(terminal, loss)
  if (losses.length > 0 && !flags.dryRun && !flags.execute) await askToContinue(terminal)
  return !flags.dryRun
}

/** For a change that a script must demand. Resolves to false in a dry run. `command` is the running one with `--execute`. */
export async function confirmDisaster(
  terminal: Terminal,
  flags: PlanFlags,
  command: string,
): Promise<boolean> {
  if (flags.dryRun || flags.execute) return !flags.dryRun
  if (promptOf(terminal) === undefined) throw new Error(`nothing was changed. To do this, run:\n  ${command}`)
  await askToContinue(terminal)
  return true
}

export function printUndo(
  terminal: Terminal,
  flags: ConnectionFlags,
  commands: readonly CommandWords[],
): void {
  if (commands.length === 0) return
  const lines = commands.map((words) => commandLine(words, flags))
  terminal.writeError(`To undo this:${lines.length === 1 ? ' ' : '\n  '}${lines.join('\n  ')}\n`)
}
