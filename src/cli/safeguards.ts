/**
 * The one rule for a change that destroys something, or that moves a group or replicas. The command first shows what is at stake. It
 * acts with `--execute`, or after a yes at a terminal. Otherwise it changes nothing, and says so. Afterwards it prints the way back.
 *
 * All of that goes to standard error, and a script is never asked.
 */
import type { Command } from 'commander'
import type { Terminal } from '../runtime/terminal.ts'
import { type CommandWords, commandLine } from './command-line.ts'
import { NotConfirmed } from './failures.ts'
import { withPlanFlags } from './grammar/flags.ts'
import { warn } from './output.ts'
import type { ConnectionFlags } from './profile.ts'

export interface PlanFlags {
  readonly dryRun?: boolean
  readonly execute?: boolean
}

export function withLossFlags(command: Command): Command {
  return withPlanFlags(command, 'act without a question; a script needs it to destroy or move something')
}

/** Undefined in a script. With its output captured, a command runs in a script, even if that script has a terminal. */
export function promptOf(terminal: Terminal): Terminal['readLine'] {
  return terminal.outputIsTerminal ? terminal.readLine : undefined
}

/** Undefined in a script. */
async function ask(terminal: Terminal, question: string): Promise<boolean | undefined> {
  const answer = await promptOf(terminal)?.(`${question} [y/N] `)
  return answer === undefined ? undefined : /^y(es)?$/i.test(answer.trim())
}

/** For a further question after the consent. Throws unless a person agrees, or there is none to ask. */
export async function askToContinue(terminal: Terminal, question = 'Continue?'): Promise<void> {
  if ((await ask(terminal, question)) === false) throw new NotConfirmed('nothing was changed')
}

/**
 * Prints the losses, and requires consent even if there are none, so that a script does not work on some days only. Resolves to false
 * in a dry run. Without consent it throws, because a script would otherwise go on as if the change were made.
 * `command` is the running one with `--execute`.
 */
export async function confirmChange(
  terminal: Terminal,
  flags: PlanFlags,
  losses: readonly string[] = [],
  { question, command }: { readonly question?: string; readonly command?: string } = {},
): Promise<boolean> {
  for (const loss of losses) warn(terminal, loss)
  if (flags.dryRun || flags.execute) return !flags.dryRun
  if (promptOf(terminal) === undefined)
    throw new NotConfirmed(
      `nothing was changed. To do this, ${command === undefined ? 'repeat the command with --execute' : `run:\n  ${command}`}`,
    )
  await askToContinue(terminal, question)
  return true
}

/** Like `confirmChange`, for a command that is mostly harmless, such as a change of configs. It needs consent only for losses. */
export async function confirmLosses(
  terminal: Terminal,
  flags: PlanFlags,
  losses: readonly string[],
): Promise<boolean> {
  return losses.length === 0 ? !flags.dryRun : confirmChange(terminal, flags, losses)
}

/** Like `confirmChange`, for a command that has printed a plan. The plan is a result, so stopping there is no failure. */
export async function confirmPlan(terminal: Terminal, flags: PlanFlags): Promise<boolean> {
  if (flags.execute || (!flags.dryRun && (await ask(terminal, 'Execute this plan?')))) return true
  terminal.writeError('Nothing was changed. To execute this plan, repeat the command with --execute.\n')
  return false
}

/** For a command that plans and acts in one call. `run` resolves to whether its plan changes anything. */
export async function runWithPlan(
  terminal: Terminal,
  flags: PlanFlags,
  run: (execute: boolean) => Promise<boolean>,
): Promise<void> {
  const execute = flags.execute === true
  const hasChanges = await run(execute)
  if (!execute && hasChanges && !flags.dryRun && (await ask(terminal, 'Execute it now?'))) await run(true)
}

/** In JSON, this marks each result that only previews a change. */
export function dryRunField(isExecuted: boolean): { readonly dryRun?: true } {
  return isExecuted ? {} : { dryRun: true }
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
