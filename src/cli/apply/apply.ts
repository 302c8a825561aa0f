/**
 * `sluice apply`: plans the difference between a file and the cluster, has the brokers validate it, and executes it.
 *
 * Kafka has no transaction over admin calls. So every mistake that can be found is found before the first change, and
 * deletions come last: a run that fails half way has deleted nothing before the rest of the file was in place.
 */
import { ClientError } from '../../client/index.ts'
import type { Cluster } from '../../client/internal.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import { type CliContext, describeError } from '../context.ts'
import { countOf, printRows, warn } from '../output.ts'
import { ClusterFile } from './cluster-file.ts'
import { Lockout, type Login } from './lockout.ts'
import { type ApplyFlags, type Planning, SECTION_NAMES, type Step } from './section.ts'
import { sections } from './sections.ts'

const COLUMNS = ['action', 'kind', 'name', 'detail']

function deletedTopicOf({ changes }: Step): string | undefined {
  return changes.find(({ action, kind }) => action === 'delete' && kind === 'topic')?.name
}

/** What is hardest to undo runs last. */
function phaseOf(step: Step): number {
  if (deletedTopicOf(step) !== undefined) return 2
  return step.changes.some(({ action }) => action === 'delete') ? 1 : 0
}

function countChanges(steps: Iterable<Step>): number {
  return [...steps].reduce((count, { changes }) => count + changes.length, 0)
}

async function validate({ validation }: Step): Promise<void> {
  await validation?.run().catch((error: unknown) => {
    if (!(error instanceof ClientError) || error.retriable) throw error
    validation.source.report(describeError(error))
  })
}

async function plan(file: ClusterFile, planning: Planning): Promise<Step[]> {
  const root = file.root()
  const fields = root.attempt(() => root.fields(SECTION_NAMES))
  if (fields !== undefined && Object.keys(fields).length === 0)
    root.report(`the file needs one of ${SECTION_NAMES.join(', ')}`)
  if (fields !== undefined && planning.flags.prune && !file.hasExplicitEnd)
    root.report(
      '--prune needs to know that the file is complete; if it is, end it with a line of three dots: ...',
    )
  file.throwIfMistaken()

  let steps: Step[] = []
  for (const name of SECTION_NAMES) {
    const entries = fields?.[name]
    if (entries !== undefined) steps = steps.concat(await sections[name].plan(entries, planning))
  }
  for (const step of steps) await validate(step)
  file.throwIfMistaken()

  return steps.sort((a, b) => phaseOf(a) - phaseOf(b))
}

/** Leaves out the deletions of the topics that neither a flag nor a person confirms. */
async function confirmed(terminal: Terminal, flags: ApplyFlags, steps: readonly Step[]): Promise<Step[]> {
  // With its output captured, the command runs in a script, even if that script has a terminal.
  const ask =
    flags.execute && flags.output === 'table' && terminal.outputIsTerminal ? terminal.readLine : undefined
  const result: Step[] = []
  for (const step of steps) {
    const topic = deletedTopicOf(step)
    const isConfirmed =
      topic === undefined ||
      flags.deleteTopic?.includes(topic) ||
      (await ask?.(`Type ${topic} to delete it, or nothing to keep it: `))?.trim() === topic
    if (isConfirmed) result.push(step)
    else warn(terminal, `topic ${topic} is kept; to delete it with its records, add --delete-topic ${topic}`)
  }
  return result
}

/** Stops at the first failure. `done` receives the steps that completed. */
async function execute(steps: readonly Step[], done: Set<Step>): Promise<void> {
  for (const step of steps) {
    await step.run().catch((error: unknown) => {
      const progress = `${countChanges(done)} of ${countOf(countChanges(steps), 'change')}`
      const advice = `Stopped after ${progress}. Fix the cause and repeat the command, which continues from there.`
      throw new Error(`${describeError(error)}\n${advice}`, { cause: error })
    })
    done.add(step)
  }
}

function summaryOf(flags: ApplyFlags, steps: readonly Step[], done: ReadonlySet<Step>): string {
  if (steps.length === 0) return 'Nothing to change.'
  if (flags.execute) return `Applied ${countOf(countChanges(done), 'change')}.`
  return 'Nothing was changed. To execute this plan, repeat the command with --execute.'
}

export async function applyFile(
  context: CliContext,
  cluster: Cluster,
  login: Login,
  flags: ApplyFlags,
): Promise<void> {
  const { terminal } = context
  if (flags.deleteTopic !== undefined && !flags.prune) throw new Error('--delete-topic needs --prune')

  const file = await ClusterFile.read(terminal, flags.file)
  const steps = await plan(file, {
    ...context,
    cluster,
    flags,
    lockout: new Lockout(terminal, cluster, login),
  })
  const done = new Set<Step>()
  const print = (): Promise<void> => {
    const rows = steps.flatMap((step) =>
      step.changes.map((change) => ({ ...change, executed: done.has(step) })),
    )
    return printRows(terminal, flags.output, rows, COLUMNS)
  }

  // A person sees the plan before it runs. A program receives it afterwards, with what was executed.
  if (flags.output === 'table' && steps.length > 0) await print()
  for (const warning of steps.flatMap(({ warnings }) => warnings ?? [])) warn(terminal, warning)
  try {
    const toRun = await confirmed(terminal, flags, steps)
    if (flags.execute) await execute(toRun, done)
  } finally {
    if (flags.output !== 'table') await print()
  }
  terminal.writeError(`${summaryOf(flags, steps, done)}\n`)
}
