/**
 * `sluice apply`: plans the difference between the files and the cluster, has the brokers validate it, and executes it.
 *
 * Kafka has no transaction over admin calls. So every mistake that can be found is found before the first change, and
 * deletions come last: a run that fails half way has deleted nothing before the rest of the file was in place.
 */

import { withCounter } from '../../admin-tools/impact/record-counter.ts'
import { Admin, type Cluster } from '../../client/internal.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import type { CliContext } from '../context.ts'
import { NotConfirmed } from '../failures.ts'
import { countOf, escapeControls, printRows, warn } from '../output.ts'
import { confirmPlan, dryRunField, printUndo, promptOf } from '../safeguards.ts'
import { readClusterFiles } from './cluster-file.ts'
import { readDeclarations } from './declarations.ts'
import { countChanges, execute, validate } from './execution.ts'
import { findClusterFiles } from './file-paths.ts'
import { Lockout, type Login } from './lockout.ts'
import { Mistakes } from './mistakes.ts'
import { Scope } from './scope.ts'
import type { ApplyFlags, Change, Planning, Step } from './section.ts'
import { sections } from './sections.ts'

const COLUMNS = ['action', 'kind', 'name', 'detail']

/** A file cannot bring back records, versions or a stored secret, so each of these deletions needs its name in a flag. */
const CONFIRMING_FLAGS = new Map<Change['kind'], 'deleteTopic' | 'deleteSubject' | 'deleteConnector'>([
  ['topic', 'deleteTopic'],
  ['subject', 'deleteSubject'],
  ['connector', 'deleteConnector'],
])

function deletionOf({ changes }: Step): Change | undefined {
  return changes.find(({ action }) => action === 'delete')
}

/** What is hardest to undo runs last. */
function phaseOf(step: Step): number {
  const deletion = deletionOf(step)
  if (deletion === undefined) return 0
  return deletion.kind === 'topic' ? 2 : 1
}

async function plan(planning: Omit<Planning, 'prunesUser'>): Promise<Step[]> {
  const { terminal, flags } = planning
  const isPruning = flags.prune === true
  const mistakes = new Mistakes()
  const files = await readClusterFiles(terminal, findClusterFiles(terminal, flags.file, isPruning), mistakes)
  const declarations = readDeclarations(files, flags, (message) => warn(terminal, message))
  mistakes.throwIfAny()

  let steps: Step[] = []
  for (const [name, { entries, users }] of declarations) {
    if (isPruning && users !== null)
      warn(
        terminal,
        `a KafkaUser prunes only what is its own; to delete all other ${name}, add a file with "${name}: []"`,
      )
    const prunesUser = (user: string | null): boolean =>
      isPruning && (users === null || (user !== null && users.has(user)))
    steps = steps.concat(await sections[name].plan(entries, { ...planning, prunesUser }))
  }
  await validate(new Admin(planning.cluster), steps)
  mistakes.throwIfAny()

  return steps.sort((a, b) => phaseOf(a) - phaseOf(b))
}

/** Prints what each step destroys. Returns the steps that destroy something. */
async function reportLosses(terminal: Terminal, cluster: Cluster, steps: readonly Step[]): Promise<Step[]> {
  const losses = await withCounter(cluster, (counter) =>
    Promise.all(steps.map((step) => step.describeLosses?.(counter) ?? [])),
  )
  for (const loss of losses.flat()) warn(terminal, loss)
  return steps.filter((_, index) => losses[index]?.length)
}

/**
 * Has a person type the name of each user that is deleted. A refusal ends the run, because a user who stays must keep
 * its ACLs and quotas too.
 */
async function confirmUserDeletions(
  terminal: Terminal,
  flags: ApplyFlags,
  destroying: readonly Step[],
): Promise<void> {
  for (const step of destroying) {
    const { kind, name } = deletionOf(step) ?? {}
    if (kind === 'user' && name !== undefined && !flags.deleteUser?.includes(name)) {
      const answer = await promptOf(terminal)?.(
        `Type ${escapeControls(name)} to delete this user's password: `,
      )
      if (answer?.trim() !== name)
        throw new NotConfirmed('nothing was changed; --only limits --prune to your own names')
    }
  }
}

/** Leaves out the guarded deletions that neither a flag nor a person confirms. */
async function confirmed(terminal: Terminal, flags: ApplyFlags, steps: readonly Step[]): Promise<Step[]> {
  const ask = flags.execute && flags.output === 'table' ? promptOf(terminal) : undefined
  const mayDelete = async ({ kind, name }: Change): Promise<boolean> => {
    const flag = CONFIRMING_FLAGS.get(kind)
    if (flag === undefined || flags[flag]?.includes(name)) return true
    const object = kind === 'topic' ? 'it' : `this ${kind}`
    if (
      (await ask?.(`Type ${escapeControls(name)} to delete ${object}, or nothing to keep it: `))?.trim() ===
      name
    )
      return true

    const loss = kind === 'topic' ? ' with its records' : ''
    warn(terminal, `${kind} ${name} is kept; to delete it${loss}, add --delete-${kind} ${name}`)
    return false
  }

  const result: Step[] = []
  for (const step of steps) {
    const deletion = deletionOf(step)
    if (deletion === undefined || (await mayDelete(deletion))) result.push(step)
  }
  return result
}

export async function applyFiles(
  context: CliContext,
  cluster: Cluster,
  login: Login,
  flags: ApplyFlags,
): Promise<void> {
  const { terminal } = context
  for (const [kind, flag] of CONFIRMING_FLAGS)
    if (flags[flag] !== undefined && !flags.prune) throw new Error(`--delete-${kind} needs --prune`)
  if (flags.deleteUser !== undefined && !flags.prune) throw new Error('--delete-user needs --prune')

  const steps = await plan({
    ...context,
    cluster,
    flags,
    lockout: new Lockout(terminal, cluster, login),
    scope: new Scope(flags.only),
  })
  const done = new Set<Step>()
  let executes = false
  const print = (): Promise<void> => {
    const rows = steps.flatMap((step) =>
      step.changes.map((change) => ({ ...change, executed: done.has(step), ...dryRunField(executes) })),
    )
    return printRows(terminal, flags.output, rows, COLUMNS)
  }

  // A person sees the plan before it runs. A program receives it afterwards, with what was executed.
  if (flags.output === 'table' && steps.length > 0) await print()
  for (const warning of steps.flatMap(({ warnings }) => warnings ?? [])) warn(terminal, warning)
  const destroying = await reportLosses(terminal, cluster, steps)
  try {
    executes = steps.length > 0 && (await confirmPlan(terminal, flags))
    if (executes && promptOf(terminal) !== undefined) await confirmUserDeletions(terminal, flags, destroying)
    const toRun = await confirmed(terminal, { ...flags, execute: executes }, steps)
    if (executes) await execute(new Admin(cluster), toRun, done)
  } finally {
    if (flags.output !== 'table') await print()
    printUndo(
      terminal,
      flags,
      [...done].reverse().flatMap(({ undo }) => undo ?? []),
    )
  }
  if (steps.length === 0) terminal.writeError('Nothing to change.\n')
  else if (executes) terminal.writeError(`Applied ${countOf(countChanges(done), 'change')}.\n`)
}
