/** How listings and deletions treat the topics and groups of the services. */

import type { Terminal } from '../runtime/terminal.ts'
import { NotConfirmed } from './failures.ts'
import { countOf, escapeControls, type OutputFormat, warn } from './output.ts'
import { confirmChange, confirmPlan, type PlanFlags, promptOf } from './safeguards.ts'

interface Flags {
  readonly output: OutputFormat
  readonly internal?: boolean
}

type Noun = 'topic' | 'group'

/** JSON keeps every row, for the programs that read it. */
export function shownRows<Row>(
  terminal: Terminal,
  flags: Flags,
  noun: Noun,
  rows: readonly Row[],
  isHidden: (row: Row) => boolean,
): readonly Row[] {
  if (flags.internal || flags.output !== 'table') return rows

  const shown = rows.filter((row) => !isHidden(row))
  if (shown.length < rows.length && terminal.errorIsTerminal)
    terminal.writeError(
      `--internal also shows ${countOf(rows.length - shown.length, noun)} of the services.\n`,
    )
  return shown
}

/** Like `confirmChange`, but a person must type the name of each candidate that belongs to a service. A pattern's matches are a plan. */
export async function confirmDeletion(
  terminal: Terminal,
  flags: Flags & PlanFlags & { readonly regex?: boolean },
  noun: Noun,
  candidates: readonly { readonly name: string; readonly service: string | null }[],
  losses: readonly string[],
  verb: 'delete' | 'empty' = 'delete',
): Promise<boolean> {
  const guarded = flags.internal ? [] : candidates.filter(({ service }) => service !== null)
  const ask = flags.execute ? undefined : promptOf(terminal)
  const names = candidates.map(({ name }) => name)
  for (const loss of losses) warn(terminal, loss)
  for (const { name, service } of guarded) warn(terminal, `${noun} ${name} holds the state of ${service}`)

  if (flags.regex && ask === undefined) return confirmPlan(terminal, flags)
  const needsNoYes = ask !== undefined && guarded.length === candidates.length
  const question = `${verb === 'empty' ? 'Empty' : 'Delete'} ${names.length === 1 ? noun : `the ${noun}s`} ${escapeControls(names.join(', '))}?`
  if (!(await confirmChange(terminal, needsNoYes ? { ...flags, execute: true } : flags, [], { question })))
    return false

  for (const { name } of guarded)
    if (ask !== undefined && (await ask(`Type ${escapeControls(name)} to ${verb} it: `)).trim() !== name)
      throw new NotConfirmed('nothing was deleted')
  return true
}
